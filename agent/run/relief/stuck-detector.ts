import type { StuckSettings } from '../../../config/nodeqos/relief.ts';
import type { Threshold } from '../../../config/signal.ts';
import { podName } from '../../decide/pods/pod.ts';
import {
  decideStuck,
  roomBytes,
  SAMPLE_INTERVAL_MS,
  type StuckVerdict,
  type ThrottleHistory,
} from '../../decide/relief/stuck.ts';
import type { Observation } from '../../model/observation.ts';
import type { UsageByUid } from '../../model/pod.ts';
import type { ReliefDependencies } from './dependencies.ts';

/** Samples throttled containers, and relaxes and restores their memory.high in the background. */
export class StuckDetector {
  readonly #deps: ReliefDependencies;
  #histories: ReadonlyMap<string, ThrottleHistory> = new Map();
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: ReliefDependencies) {
    this.#deps = deps;
  }

  tick(
    { atMs, readings, pods }: Observation,
    thresholds: readonly Threshold[],
    settings: StuckSettings,
  ): void {
    const { reader, overrides, queue, pageSizeBytes } = this.#deps;
    if (atMs - this.#sampledAtMs < SAMPLE_INTERVAL_MS || queue.isBusy) return;
    const room = roomBytes(thresholds, readings);
    if (room === undefined) return;
    this.#sampledAtMs = atMs;
    const relaxed = overrides.raised((cgroup) => reader.limit(cgroup, 'memory.high'));
    const samples = reader.throttled(pods, [...relaxed.keys()]);
    const node = { atMs, samples, relaxed, roomBytes: room, pageSizeBytes };
    const { histories, verdicts, restore } = decideStuck(this.#histories, node, settings);
    this.#histories = histories;
    for (const cgroup of restore) overrides.release(cgroup, 'the higher value is no longer needed');
    for (const verdict of verdicts) this.#act(verdict, settings);
  }

  /** Marks the pods that move up the ranking. */
  markStuck(usage: UsageByUid): UsageByUid {
    const marked = [...this.#histories.values()].flatMap(
      ({
        verdict,
        sample: {
          pod: { cgroupUid = '' },
        },
      }) => {
        const own = verdict?.action === 'evict-first' ? usage.get(cgroupUid) : undefined;
        return own === undefined ? [] : [[cgroupUid, { ...own, isStuck: true }] as const];
      },
    );
    return marked.length === 0 ? usage : new Map([...usage, ...marked]);
  }

  /** Forgets all verdicts, and drops the raises that have not been written. */
  reset(): void {
    this.#histories = new Map();
  }

  #act({ sample, action, stalledMs, raiseToBytes }: StuckVerdict, { mode }: StuckSettings): void {
    const { reporter, overrides, queue } = this.#deps;
    const { pod, container, cgroup, inode, highBytes, currentBytes } = sample;
    void reporter.event({
      kind: 'stuck',
      pod: podName(pod),
      container,
      cgroup,
      highBytes,
      currentBytes,
      stalledMs: Math.round(stalledMs),
      action,
    });
    if (raiseToBytes === undefined) return;
    const reason = 'temporary: stuck at memory.high while the node has room';
    const override = { pod, container, cgroup, inode, from: highBytes, toBytes: raiseToBytes, reason };
    const isWanted = (): boolean => this.#histories.has(cgroup);
    if (mode === 'enforce') queue.add(async () => isWanted() && (await overrides.set(override, isWanted)));
    else overrides.reportDryRun(override);
  }
}
