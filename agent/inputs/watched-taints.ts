import { rootRelative } from '#cgroup/tree/file-tree.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { TaintSettings } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import { isSameTaint, taintText } from '../decide/taints/taint.ts';
import { EXIT, Failure } from '../exit.ts';
import type { Taint, TaintedNode } from '../model/node.ts';
import { readInputFile } from '../observe/files/input-file.ts';
import { LastGood } from '../observe/files/last-good.ts';
import { readNodeText } from '../observe/manifests/node-object.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import type { TaintReading } from '../ports.ts';
import { hostPath } from './root.ts';

/** The node whose taints are read. */
interface ThisNode {
  readonly root: NodeRoot;
  /** undefined if unknown. */
  readonly nodeName: string | undefined;
}

/** Taints and the Node that they came from. */
interface KnownTaints {
  readonly taints: readonly Taint[];
  readonly node?: TaintedNode;
  /** The Node's taints that `taints.extra` overrides. */
  readonly replaced: readonly Taint[];
}

/** The taints of `taints.node` and `taints.extra`, reread on change. No file is read unless `taints.evict` is set. */
export class WatchedTaints {
  /** The path of the Node file on this machine, to watch for changes. */
  readonly paths: readonly string[];
  readonly #last: LastGood<KnownTaints>;
  readonly #nodeName: string | undefined;
  #known: KnownTaints | undefined;

  constructor({ evict, node: file, extra }: TaintSettings, node: ThisNode) {
    const named = evict ? file : undefined;
    this.#nodeName = node.nodeName;
    this.paths = named === undefined ? [] : [hostPath(node.root, named)];
    const read = (): KnownTaints => {
      if (named === undefined) return { taints: extra, replaced: [] };
      const listed = nodeTaints(named, node.root);
      const isReplaced = (taint: Taint): boolean => extra.some((own) => isSameTaint(own, taint));
      return {
        node: listed.node,
        taints: [...listed.taints.filter((taint) => !isReplaced(taint)), ...extra],
        replaced: listed.taints.filter(isReplaced),
      };
    };
    this.#last = new LastGood({ paths: this.paths, read });
  }

  /** The current taints, which are unknown while the file describes another node. File errors are returned, not thrown. */
  read(nowMs: number): TaintReading {
    const { value, ...status } = this.#last.read(nowMs);
    this.#known = value;
    const foreign = this.#foreign;
    return {
      ...defined({ whyUnavailable: foreign && foreign.message }),
      taints: foreign === undefined ? value?.taints : undefined,
      ...status,
      ...defined({ node: value?.node && value.node }),
    };
  }

  /**
   * The first read. Throws Failure 65, 66 and 77 for an invalid, missing or unreadable Node file. Later reads keep the last valid
   * taints instead.
   */
  first(nowMs: number): void {
    this.read(nowMs);
    const failure = this.#last.failure ?? this.#foreign;
    if (failure !== undefined) throw failure;
  }

  /** A Failure if the Node that was read last is not this node. */
  get #foreign(): Failure | undefined {
    const node = this.#known?.node;
    if (node === undefined || this.#nodeName === undefined || node.name === this.#nodeName) return undefined;
    return new Failure(
      EXIT.badData,
      `${node.file}: it is the Node ${node.name}, and this one is ${this.#nodeName}; taints.node names the file of this node`,
    );
  }

  /** Warns about taints that are in both the Node file and `taints.extra`. */
  warnings(): readonly Warning[] {
    const { node, replaced = [] } = this.#known ?? {};
    if (node === undefined || replaced.length === 0) return [];
    const names = replaced.map((taint) => taintText({ ...taint, value: '' })).join(', ');
    const message = `${node.file} and taints.extra both state ${names}; taints.extra takes precedence`;
    return [warning('taint-stated-twice', message)];
  }

  /** Takes over the last valid taints after a reload, if the file is the same. */
  adopt(before: WatchedTaints): void {
    const { lastGood } = before.#last;
    if (lastGood !== undefined && before.paths.join('\n') === this.paths.join('\n'))
      this.#last.adopt(lastGood);
  }
}

/** Throws Failure. */
function nodeTaints(
  file: string,
  root: NodeRoot,
): { readonly taints: readonly Taint[]; readonly node: TaintedNode } {
  const text = readInputFile(rootRelative(file), root.files, 'taints.node names the file of a v1 Node');
  const { name, taints } = readNodeText(text);
  return { taints, node: { name, file: text.file } };
}
