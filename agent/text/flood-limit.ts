// The text that the log, `status`, `explain` and the web page show for a pod that has a flood limit.

import type { LimitedPod } from '../model/agent-state.ts';
import type { FloodLimitEnd, FloodLimitEvent } from '../model/flood-limit.ts';
import { counted, humanBytes, humanDuration } from './human.ts';

const ENDS: Readonly<Record<FloodLimitEnd, string>> = {
  allocating: 'the pod was allocating memory',
  writing: 'the pod was writing files',
  rereading: 'the pod had begun to reread its files',
  'enough-free': 'enough memory was free',
  'not-needed': 'the pod no longer had to give up page cache',
  swap: 'one of its containers could swap',
  'other-containers': 'its other containers could have lost their page cache',
  'pod-changed': 'one of its containers had started, ended or been resized',
  plan: "the pod's planned values no longer allowed it",
  reset: 'its memory.high was overwritten',
  shortage: 'available memory was below an eviction threshold',
  evicting: 'the pod was about to be evicted',
  unreadable: 'the pod had ended, or could not be read',
  'write-failed': 'the limit could not be recorded or written',
  stopped: 'the agent stopped keeping memory free, or reloaded its settings',
};

export function floodLimitEventText(event: FloodLimitEvent): string {
  if (event.state === 'started')
    return `${event.pod} is flooding the page cache; its memory.high is now ${humanBytes(event.highBytes)}, about its present usage, so that it replaces its own cache`;
  const limits = counted(BigInt(event.limits), 'limit', 'limits');
  return `${event.pod} is no longer limited, after ${limits} in ${humanDuration(event.tookMs)}; the last was lifted because ${ENDS[event.because]}`;
}

/** For example "a memory.high of 1.2Gi for the last 40 s". */
export function floodLimitText({ highBytes, forMs }: LimitedPod): string {
  return `a memory.high of ${humanBytes(highBytes)} for the last ${humanDuration(Math.max(forMs, 1000))}`;
}

export function limitedPodsText(pods: readonly LimitedPod[]): string {
  return pods.map((one) => `${one.pod} has had ${floodLimitText(one)}`).join('; ');
}
