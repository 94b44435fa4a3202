import { describe, expect, it } from 'vitest';
import { type MissingListContext, withMissingListNotice } from '#agent/observe/pods/list-guards.ts';
import type { CachedPods, NodeReader } from '#agent/ports.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const TREES = {
  'a Guaranteed pod': 'kubepods/poda/memory.min',
  'a Burstable pod': 'kubepods/burstable/podb/memory.min',
  'a BestEffort pod': 'kubepods/besteffort/podc/memory.min',
};
const NOBODY = 'kubepods/burstable/memory.min';

const NO_EYES: Omit<NodeReader, 'pods'> = {
  signals: () => ({ readings: new Map(), layout: 'single', unavailableReasons: [] }),
  usage: () => new Map(),
  placeOf: () => undefined,
  isRunning: () => false,
};

/** What is said of a look at a node whose tree has this file. */
function noticeFor(
  look: CachedPods,
  file: string,
  source: MissingListContext['source'] = 'auto',
): string | undefined {
  const eyes: NodeReader = { ...NO_EYES, pods: () => look };
  const tree = new LiteralTree({ [file]: '0\n' });
  const seen = withMissingListNotice(eyes, { tree, layout: cgroupLayout('cgroupfs', '/'), source }).pods(0);
  const { notice, ...rest } = seen;
  expect(rest).toEqual(look);
  return notice;
}

describe('the notice about a missing pod source', () => {
  it.each(Object.entries(TREES))('names the remedy if the tree has %s', (_what, file) => {
    expect(noticeFor({ pods: undefined, ageMs: 0 }, file)).toBe(
      'no pod source was found, while pods run below kubepods: no pod can be evicted, and no limit is written; name a source (api, kubelet:URL or cri:SOCKET), a list that is kept fresh (file:PATH) or a directory of static pods (dir:PATH) in pods.source of nodeqos.yaml',
    );
    expect(noticeFor({ pods: [], ageMs: 0 }, file)).toBe(
      'there is no manifest of a static pod, while pods run below kubepods: none of them can be evicted or given limits; name a source (api, kubelet:URL or cri:SOCKET), a list that is kept fresh (file:PATH) or a directory of static pods (dir:PATH) in pods.source of nodeqos.yaml',
    );
    expect(noticeFor({ pods: [], ageMs: 0 }, file, 'named')).toBe(
      'the pod list is empty, while pods run below kubepods: none of them can be evicted or given limits; check that the list is complete and from this node',
    );
  });

  it('blames the manifests for an empty list only if auto has read them', () => {
    const look = { pods: [], ageMs: 0, from: 'kubelet:http://127.0.0.1:10255' };
    expect(noticeFor(look, TREES['a Burstable pod'])).toMatch(/^the pod list is empty/);
  });

  it('is given even if no pod runs, unless there is a source and its list is empty', () => {
    for (const file of [NOBODY, 'memory.stat']) {
      expect(noticeFor({ pods: undefined, ageMs: 0 }, file)).toBe(
        'no pod source was found: no pod can be evicted, and no limit is written; name a source (api, kubelet:URL or cri:SOCKET), a list that is kept fresh (file:PATH) or a directory of static pods (dir:PATH) in pods.source of nodeqos.yaml',
      );
      expect(noticeFor({ pods: [], ageMs: 0 }, file)).toBeUndefined();
    }
  });

  it('is appended to an earlier notice about the list', () => {
    const look = { pods: [], ageMs: 0, notice: 'no pod is on node shelf-1' };
    const eyes = { ...NO_EYES, pods: () => look };
    const tree = new LiteralTree({ [TREES['a Burstable pod']]: '0\n' });
    const unnamed = { tree, layout: cgroupLayout('cgroupfs', '/'), source: 'named' } as const;
    expect(withMissingListNotice(eyes, unnamed).pods(0).notice).toBe(
      'no pod is on node shelf-1; the pod list is empty, while pods run below kubepods: none of them can be evicted or given limits; check that the list is complete and from this node',
    );
  });

  it('is not given for a list with pods, or for a source that is unavailable', () => {
    const file = TREES['a Burstable pod'];
    expect(noticeFor({ pods: [podOf()], ageMs: 0 }, file)).toBeUndefined();
    expect(noticeFor({ pods: undefined, ageMs: 5, whyUnavailable: 'gone' }, file)).toBeUndefined();
    expect(noticeFor({ pods: [], ageMs: 5, whyUnavailable: 'gone' }, file)).toBeUndefined();
  });
});
