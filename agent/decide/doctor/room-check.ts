import { type MemoryRoom, roomRemedy, roomText } from '../memory-room.ts';
import { amiss, type DoctorCheck, fine, type Subject } from './check.ts';

const ROOM: Subject = { id: 'memory-room', group: 'pressure', title: 'Room to evict in' };

/** Whether the hard memory threshold is met early enough to evict before the kernel kills. */
export function roomCheck(room: MemoryRoom | null | undefined): DoctorCheck {
  const consequence = "the kernel's OOM killer may act before nodeqos does";
  if (room === undefined) {
    return amiss(ROOM, 'not-known', 'proc/meminfo has no MemTotal', {
      consequence,
      remedy: 'run the doctor on the node',
    });
  }
  if (room === null) {
    return amiss(ROOM, 'warning', 'memory.available has no hard threshold', {
      consequence,
      remedy: 'set one in evictionHard, or in eviction.thresholds.hard of nodeqos.yaml',
    });
  }
  const remedy = roomRemedy(room);
  return remedy === undefined
    ? fine(ROOM, roomText(room))
    : amiss(ROOM, 'warning', roomText(room), { consequence, remedy });
}
