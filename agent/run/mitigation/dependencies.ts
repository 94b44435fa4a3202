import type { ReclaimResult } from '../../../cgroup/disk/reclaim-file.ts';
import type { WriteQueue } from '../../act/mitigation/write-queue.ts';
import type { MitigationReader } from '../../observe/mitigation/mitigation-reader.ts';
import type { CgroupIdentity, Clock } from '../../ports.ts';
import type { EventReporter } from '../event-reporter.ts';
import type { Overrides } from './overrides.ts';

/** What the ladder and the stuck detector work with. Neither awaits an event or a write in the loop. */
export interface MitigationDependencies {
  readonly clock: Clock;
  readonly reporter: EventReporter;
  readonly reader: MitigationReader;
  readonly pageSizeBytes: number;
  readonly queue: WriteQueue;
  readonly overrides: Overrides;
  /** One write to memory.reclaim. */
  reclaim(place: CgroupIdentity, bytes: bigint): Promise<ReclaimResult>;
}
