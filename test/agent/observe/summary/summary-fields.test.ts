import { describe, expect, it } from 'vitest';
import type { Pod } from '#agent/model/pod.ts';
import { readSummary } from '#agent/observe/summary/summary.ts';
import type { PlainValue } from '#config/text/plain-value.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

function doubts(summary: PlainValue, pods: readonly Pod[] = []): readonly string[] {
  const read = readSummary(summary, pods);
  if (!read.ok) throw new Error(read.message);
  return read.value.caveats;
}

describe('a value of the wrong type in a summary', () => {
  it.each<[string, PlainValue, string]>([
    ['a text for pods', { node: {}, pods: 'y' }, 'pods is a string, not a list'],
    [
      'a text for a number',
      { node: { memory: { availableBytes: 'x', workingSetBytes: 1 } } },
      'node.memory.availableBytes is a string, not an integer',
    ],
    ['a fraction', { node: { rlimit: { maxpid: 1.5 } } }, 'node.rlimit.maxpid is a fractional number'],
    ['a list for a map', { node: { fs: [] } }, 'node.fs is a list, not a map'],
    ['a number for a time', { node: { memory: { time: 7 } } }, 'node.memory.time is a number, not a string'],
    ['a number for a pod', { node: {}, pods: [{}, 5] }, 'pods[1] is a number, not a map'],
    [
      "a boolean for a container's usedBytes",
      { node: {}, pods: [{ containers: [{ rootfs: { usedBytes: true } }] }] },
      'pods[0].containers[0].rootfs.usedBytes is a boolean, not an integer',
    ],
  ])('%s is reported', (_what, summary, sentence) => {
    expect(doubts(summary)).toEqual([`${sentence}, so it is ignored; check who writes this summary`]);
  });

  it('is reported once, with a count of the other such values', () => {
    expect(doubts({ node: { fs: 1, memory: 2 }, pods: 3 })).toEqual([
      'node.memory is a number, not a map, so it is ignored (and 2 more); check who writes this summary',
    ]);
  });

  it('is not reported for null, or for numbers that wrapped around', () => {
    expect(doubts({ node: { memory: null, fs: { inodes: null } }, pods: null })).toEqual([]);
    expect(doubts({ node: { memory: { availableBytes: 18446744073709551615n } } })).toEqual([]);
  });
});

describe('a summary without any pod', () => {
  const pod = (uid: string, phase: string): Pod =>
    podOf({ name: uid, metadata: { name: uid, uid }, status: { phase } });

  it('gives a warning if the pod list has running pods', () => {
    const rest = 'no pod is measured; check that it is complete and from this node';
    expect(doubts({ node: {}, pods: [] }, [pod('a', 'Running')])).toEqual([
      `the summary has statistics of no pod, while 1 pod is in the list: ${rest}`,
    ]);
    expect(doubts({ node: {} }, [pod('a', 'Running'), pod('b', 'Running')])).toEqual([
      `the summary has statistics of no pod, while 2 pods are in the list: ${rest}`,
    ]);
  });

  it('gives no warning if no pod runs, and neither does a summary with one pod', () => {
    expect(doubts({ node: {} }, [pod('a', 'Pending'), pod('b', 'Failed')])).toEqual([]);
    expect(doubts({ node: {}, pods: [{ podRef: { uid: 'a' } }] }, [pod('b', 'Running')])).toEqual([]);
  });
});
