import { describe, expect, it } from 'vitest';
import type { Pod } from '#agent/model/pod.ts';
import { NodeCheckedPodCache } from '#agent/observe/pods/list-guards.ts';
import type { CachedPods, LastGoodPods, PodCache } from '#agent/ports.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const pod = (uid: string, phase?: string): Pod =>
  podOf({ name: uid, metadata: { name: uid, uid }, ...(phase === undefined ? {} : { status: { phase } }) });

/** A tree with the cgroups of these pods, with or without processes. */
function treeOf(uids: readonly string[], populated = 1): LiteralTree {
  const files: Record<string, string> = { 'kubepods/memory.min': '0\n' };
  for (const uid of uids)
    files[`kubepods/besteffort/pod${uid}/cgroup.events`] = `populated ${populated}\nfrozen 0\n`;
  return new LiteralTree(files);
}

/** A source whose answer is set, seen on a tree that is. */
class Scene implements PodCache {
  answer: CachedPods = { pods: undefined, ageMs: 0 };
  adopted: LastGoodPods | undefined;
  readonly own: NodeCheckedPodCache;
  #tree: LiteralTree;

  constructor(...running: readonly string[]) {
    this.#tree = treeOf(running);
    const tree = {
      readFile: (path: string) => this.#tree.readFile(path),
      readDirectory: (path: string) => this.#tree.readDirectory(path),
      inodeOf: (path: string) => this.#tree.inodeOf(path),
    };
    this.own = new NodeCheckedPodCache(this, { tree, layout: cgroupLayout('cgroupfs', '/') });
  }

  runs(tree: LiteralTree): void {
    this.#tree = tree;
  }

  tells(...pods: readonly Pod[]): void {
    this.answer = { pods, ageMs: 0, from: 'kubelet:here' };
  }

  read(): CachedPods {
    return this.answer;
  }

  get lastGood(): LastGoodPods | undefined {
    return this.answer.pods === undefined ? undefined : { pods: this.answer.pods, atMs: 7 };
  }

  adopt(before: LastGoodPods): void {
    this.adopted = before;
  }
}

const FOREIGN =
  "the list names 2 pods, none of which runs here, while 1 other does: it is another node's; check the URL, --node-name or the file";

describe('a list of pods', () => {
  it('is rejected if it has none of the pods that run on this node', () => {
    const scene = new Scene('a');
    scene.tells(pod('x'), pod('y', 'Running'));
    expect(scene.own.read(5)).toEqual({
      pods: undefined,
      ageMs: 0,
      whyUnavailable: FOREIGN,
      from: 'kubelet:here',
    });
    expect(scene.own.lastGood).toBeUndefined();
    scene.tells(pod('x'));
    scene.runs(treeOf(['a', 'b']));
    expect(scene.own.read(6).whyUnavailable).toBe(
      "the list names 1 pod, which does not run here, while 2 others do: it is another node's; check the URL, --node-name or the file",
    );
    // Why its source does not answer says more.
    scene.answer = { ...scene.answer, whyUnavailable: 'away' };
    expect(scene.own.read(6).whyUnavailable).toBe('away');
  });

  it('is accepted if one of its pods has a cgroup here, in any QoS class, with or without processes', () => {
    const scene = new Scene('a', 'b');
    scene.tells(pod('x'), pod('a'));
    expect(scene.own.read(5)).toBe(scene.answer);
    expect(scene.own.lastGood).toEqual({ pods: scene.answer.pods, atMs: 7 });
    const other = new Scene('b');
    other.runs(new LiteralTree({ 'kubepods/podx/memory.min': '0\n', 'kubepods/podb/memory.min': '0\n' }));
    other.tells(pod('x'));
    expect(other.own.read(5)).toBe(other.answer);
  });

  it.each<[string, readonly Pod[]]>([
    ['is empty', []],
    ['has only pending pods', [pod('x', 'Pending')]],
    ['has only finished pods', [pod('x', 'Succeeded'), pod('y', 'Failed')]],
    ['has only pods without a UID', [podOf({ name: 'x', metadata: { name: 'x' } })]],
  ])('is accepted unchecked if it %s', (_what, pods) => {
    const scene = new Scene('a');
    scene.tells(...pods);
    expect(scene.own.read(5)).toBe(scene.answer);
  });

  it('is accepted while nothing runs here, and rejected once only other pods do', () => {
    const scene = new Scene();
    scene.tells(pod('x'), pod('y'));
    expect(scene.own.read(5)).toBe(scene.answer);
    scene.runs(treeOf(['a'], 0));
    expect(scene.own.read(6)).toBe(scene.answer);
    scene.runs(treeOf(['a']));
    expect(scene.own.read(7)).toMatchObject({ pods: undefined, whyUnavailable: FOREIGN });
    scene.runs(treeOf(['a', 'x']));
    expect(scene.own.read(8)).toBe(scene.answer);
  });

  it('is replaced by the last accepted list, which ages, while the source reports another node’s pods', () => {
    const scene = new Scene('a');
    const good = [pod('a')];
    scene.answer = { pods: good, ageMs: 0 };
    scene.own.read(100);
    scene.tells(pod('x'), pod('y'));
    expect(scene.own.read(350)).toMatchObject({ pods: good, ageMs: 250, whyUnavailable: FOREIGN });
    expect(scene.own.lastGood).toEqual({ pods: good, atMs: 100 });
  });

  it('stays accepted after all its pods have gone, as does a list that shares a pod with it', () => {
    const scene = new Scene('a', 'b');
    scene.tells(pod('a'), pod('x'));
    scene.own.read(5);
    scene.runs(treeOf(['b']));
    expect(scene.own.read(6)).toBe(scene.answer);
    scene.tells(pod('x'));
    expect(scene.own.read(7)).toBe(scene.answer);
    scene.tells(pod('y'));
    expect(scene.own.read(8).pods).not.toBe(scene.answer.pods);
  });

  it('from before a reload is used only if one of its pods runs on this node', () => {
    const scene = new Scene('a');
    const before = { pods: [pod('a')], atMs: 40 };
    scene.own.adopt(before);
    expect(scene.adopted).toBe(before);
    scene.tells(pod('x'), pod('y'));
    expect(scene.own.read(50)).toMatchObject({ pods: before.pods, ageMs: 10, whyUnavailable: FOREIGN });
    const other = new Scene('b');
    other.own.adopt(before);
    other.tells(pod('x'), pod('y'));
    expect(other.own.read(50)).toMatchObject({ pods: undefined, ageMs: 0 });
  });
});
