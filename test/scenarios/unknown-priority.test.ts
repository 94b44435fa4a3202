/** report/trace/pod-document.ts, observe/pods/podspec.ts: a pod that the agent spares is spared in its traces and captures. */

import { describe, expect, it } from 'vitest';
import type { Pod } from '#agent/model/pod.ts';
import { readPodDocuments } from '#agent/observe/pods/pod-documents.ts';
import { podListText } from '#agent/report/trace/pod-document.ts';
import { traceLine } from '#agent/report/trace/trace-line.ts';
import { Replay } from '#agent/tools/capture/replay/replay.rules.ts';
import { TraceReader } from '#agent/tools/capture/replay/trace-reader.ts';
import { podOf } from '../fakes/cluster/pods.ts';
import { amount, hard, readingsOf } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { memoryPod, namesOf, rankOf } from '../fakes/eviction/ranking.ts';

const LARGE = podOf({ name: 'large', metadata: { uid: 'u1' } });
const SMALL = podOf({ name: 'small', metadata: { uid: 'u2' } });
const FROM_RUNTIME: Pod = { ...LARGE, mayBeCritical: true };

function victimInReplay(pods: readonly Pod[]): string | undefined {
  const readings = readingsOf({ 'memory.available': { available: amount('10Mi') } });
  const usage = new Map([
    ['u1', { memoryWorkingSetBytes: amount('900Mi') }],
    ['u2', { memoryWorkingSetBytes: amount('200Mi') }],
  ]);
  const { text } = traceLine({ atMs: 1, readings, pods, usage, layout: 'single' }, undefined);
  const read = new TraceReader('trace', { warn: () => undefined }).read(text, 1);
  if (!read.ok) throw new Error(read.message);
  return new Replay(policyOf([hard('memory.available', '100Mi')])).tick(read.value).evict?.name;
}

describe('a pod from the runtime that may be critical', () => {
  it('is skipped in the replay of a trace', () => {
    expect(victimInReplay([FROM_RUNTIME, SMALL])).toBe('small');
  });

  it('is an ordinary pod in a trace from an older version, which lacks that mark', () => {
    expect(victimInReplay([LARGE, SMALL])).toBe('large');
  });

  it('keeps its mark in the pod list of a capture', () => {
    const read = readPodDocuments({ file: 'pods.json', text: podListText([FROM_RUNTIME, SMALL]) });
    expect(read.ok && read.value.pods.map(({ mayBeCritical }) => mayBeCritical)).toEqual([true, undefined]);
  });
});

it.each([
  ['declares priority 0', {}, ['member', 'high']],
  ['lacks its class too', { missingClass: 'gold' }, ['high', 'member']],
])('a pod whose class is missing ranks by a group that %s', (_, ofGroup, order) => {
  const group = { name: 'default/g', root: 'default/g', priority: 0, ...ofGroup };
  const pods = [
    memoryPod('high', 900, { priority: 1000 }),
    memoryPod('member', 100, { group, spec: { priorityClassName: 'gold' } }),
  ];
  expect(namesOf(rankOf(pods, 'memory.available', { groups: 'count' }))).toEqual(order);
});
