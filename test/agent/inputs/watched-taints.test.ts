import { rmSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Failure } from '#agent/exit.ts';
import { WatchedTaints } from '#agent/inputs/watched-taints.ts';
import { type NodeRoot, openRoot } from '#agent/observe/node/root.ts';
import type { TaintSettings } from '#config/nodeqos/settings.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';

const FILE = 'etc/nodeqos/node.json';
const A = { key: 'a', value: '1', effect: 'NoExecute' };
const B = { key: 'b', value: '', effect: 'NoSchedule' };
const OWN = { key: 'own', value: '', effect: 'NoExecute' };

let node: NodeFolder;
let root: NodeRoot;
beforeEach(async () => {
  node = new NodeFolder();
  root = await openRoot({ root: node.root });
});
afterEach(() => {
  node.remove();
});

function nodeText(taints: readonly object[], name = 'n1'): string {
  return JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata: { name }, spec: { taints } });
}

function watched(more: Partial<TaintSettings> = {}, nodeName?: string): WatchedTaints {
  return new WatchedTaints({ evict: true, node: `/${FILE}`, extra: [], ...more }, { root, nodeName });
}

/** The Node that the file is about, unless it is called otherwise. */
function whose(): object {
  return { name: 'n1', file: node.path(FILE) };
}

/** What a look throws, as status and sentence. */
function refusal(taints: WatchedTaints): unknown {
  try {
    taints.first(0);
  } catch (error) {
    if (error instanceof Failure) return [error.status, error.message];
  }
  return undefined;
}

describe('the taints of the node', () => {
  it('are those of the Node file, followed by taints.extra, which override the same key and effect', () => {
    node.write({ [FILE]: nodeText([A, B]) });
    expect(watched({ extra: [OWN] }).read(5)).toEqual({ taints: [A, B, OWN], ageMs: 0, node: whose() });
    expect(watched({ extra: [{ ...A, value: '2' }] }).read(5).taints).toEqual([B, { ...A, value: '2' }]);
    expect(watched().paths).toEqual([node.path(FILE)]);
  });

  it('give a warning if both the file and taints.extra have them', () => {
    node.write({ [FILE]: nodeText([A, B]) });
    const taints = watched({ extra: [{ ...A, value: '2' }, OWN] });
    expect(taints.warnings()).toEqual([]);
    taints.first(0);
    expect(taints.warnings().map(({ code, message }) => [code, message])).toEqual([
      [
        'taint-stated-twice',
        `${node.path(FILE)} and taints.extra both state a:NoExecute; taints.extra takes precedence`,
      ],
    ]);
    const others = watched({ extra: [OWN] });
    others.first(0);
    expect(others.warnings()).toEqual([]);
  });

  it('are those of taints.extra if no Node file is named', () => {
    const taints = new WatchedTaints({ evict: true, extra: [OWN] }, { root, nodeName: undefined });
    taints.first(0);
    expect([taints.read(5), taints.paths]).toEqual([{ taints: [OWN], ageMs: 0 }, []]);
  });

  it('are not read if taints.evict is false', () => {
    const taints = watched({ evict: false });
    taints.first(0);
    expect([taints.read(0), taints.paths]).toEqual([{ taints: [], ageMs: 0 }, []]);
  });

  it('are reread when the file changes, and the last valid ones stay while it is invalid', () => {
    node.write({ [FILE]: nodeText([A]) });
    const taints = watched();
    taints.first(0);
    node.write({ [FILE]: nodeText([B]) });
    expect(taints.read(1000)).toEqual({ taints: [B], ageMs: 0, node: whose() });
    node.write({ [FILE]: '{"kind": "Pod"}' });
    const whyUnavailable = `${node.path(FILE)}: expected a v1 Node, but this is a Pod`;
    expect(taints.read(3000)).toEqual({ taints: [B], ageMs: 2000, whyUnavailable, node: whose() });
    rmSync(node.path(FILE));
    const gone = `${node.path(FILE)}: there is no such file; check the path`;
    expect(taints.read(4000)).toEqual({ taints: [B], ageMs: 3000, whyUnavailable: gone, node: whose() });
    node.write({ [FILE]: nodeText([A]) });
    expect(taints.read(5000)).toEqual({ taints: [A], ageMs: 0, node: whose() });
  });

  it('that cannot be read at startup are an error', () => {
    expect(refusal(watched())).toEqual([66, `${node.path(FILE)}: there is no such file; check the path`]);
    node.write({ [FILE]: '[]' });
    expect(refusal(watched())).toEqual([
      65,
      `${node.path(FILE)}: expected a v1 Node, but this is something without a kind`,
    ]);
    node.write({ [`${FILE}/x`.replace('node.json', 'folder')]: '' });
    expect(refusal(watched({ node: '/etc/nodeqos/folder' }))).toEqual([
      66,
      `${node.path('etc/nodeqos/folder')}: this is a directory; taints.node names the file of a v1 Node`,
    ]);
  });

  it('are rejected if the file describes another Node', () => {
    node.write({ [FILE]: nodeText([A]) });
    expect(refusal(watched({}, 'n2'))).toEqual([
      65,
      `${node.path(FILE)}: it is the Node n1, and this one is n2; taints.node names the file of this node`,
    ]);
    expect(watched({}, 'n1').read(0).taints).toEqual([A]);
  });

  it('are unknown while the file describes another Node, and return once it describes this one', () => {
    node.write({ [FILE]: nodeText([A]) });
    const taints = watched({}, 'n1');
    taints.first(0);
    node.write({ [FILE]: nodeText([B], 'other') });
    const whyUnavailable = `${node.path(FILE)}: it is the Node other, and this one is n1; taints.node names the file of this node`;
    expect(taints.read(1000)).toMatchObject({ taints: undefined, ageMs: 0, whyUnavailable });
    rmSync(node.path(FILE));
    const gone = `${node.path(FILE)}: there is no such file; check the path`;
    expect(taints.read(2000)).toMatchObject({ taints: undefined, ageMs: 1000, whyUnavailable: gone });
    node.write({ [FILE]: nodeText([B]) });
    expect(taints.read(3000)).toEqual({ taints: [B], ageMs: 0, node: whose() });
  });

  it('are carried over a reload only for the same file', () => {
    node.write({ [FILE]: nodeText([A]) });
    const before = watched();
    before.first(0);
    node.write({ [FILE]: 'broken', 'etc/nodeqos/other.json': 'broken' });
    const [after, other] = [watched(), watched({ node: '/etc/nodeqos/other.json' })];
    after.adopt(before);
    other.adopt(before);
    expect(after.read(700)).toMatchObject({ taints: [A], ageMs: 700 });
    expect(other.read(700)).toMatchObject({ taints: undefined, ageMs: 0 });
  });
});
