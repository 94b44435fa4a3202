import type { ReportedMakeRoomTaint } from '../model/make-room.ts';

/** Says that the Node is tainted, until when, and why. */
export function makeRoomTaintText({ pod, cause, until }: ReportedMakeRoomTaint): string {
  const time = until.replace(/\.\d+Z$/, 'Z');
  const forWhom = cause === pod ? '' : ` for ${cause}`;
  return `the Node is tainted with nodeqos.dev/memory-pressure:NoSchedule until ${time}, so that no new pod takes the room that evicting ${pod} makes${forWhom}`;
}
