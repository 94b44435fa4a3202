// The reference's view of the evictions that the kubelet has not carried out.
import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Seen } from '../fakes/simulation/sim-reader.ts';
import { nameOf } from './pod-rules.ts';
import type { Restraints } from './reference-restraints.ts';
import { graceLeftMs } from './reference-rules.ts';

export class Backlog {
  /** By cgroup UID: what each pod held when it was last measured, and at most. */
  readonly #held = new Map<string, { readonly lastBytes: bigint; readonly peakBytes: bigint }>();
  #grewAtMs = Number.NEGATIVE_INFINITY;

  follow({ usage, atMs = 0 }: Seen): void {
    for (const [uid, { memoryWorkingSetBytes: bytes = 0n }] of usage ?? []) {
      const { lastBytes = 0n, peakBytes = 0n } = this.#held.get(uid) ?? {};
      if (bytes > lastBytes) this.#grewAtMs = atMs;
      this.#held.set(uid, { lastBytes: bytes, peakBytes: bytes > peakBytes ? bytes : peakBytes });
    }
  }

  /**
   * The late pods, while one of them holds the others back. A pod that grows is exempt, and memory that is back ends the
   * hold: where either may be so, the verdict is open.
   */
  of(
    { pods, usage, atMs = 0 }: Seen,
    {
      pending,
      restraints: { failures },
    }: { readonly pending: ReadonlyMap<string, PendingEviction>; readonly restraints: Restraints },
  ): { readonly names: ReadonlySet<string>; readonly isOpen: boolean } | undefined {
    const failed = [...failures].filter(([, { lateSinceMs }]) => lateSinceMs !== undefined);
    const late = [...pending].filter(
      ([, one]) => one.goneAtMs === undefined && graceLeftMs(one, atMs) < -5000,
    );
    const names = new Set([...late, ...failed].map(([name]) => name));
    const running = (pods?.pods ?? []).filter((pod) => {
      const { lateSinceMs = atMs } = failures.get(nameOf(pod)) ?? {};
      const runs = usage?.has(pod.cgroupUid ?? '') === true;
      return pod.terminating && names.has(nameOf(pod)) && runs && atMs - lateSinceMs < 600_000;
    });
    if (running.length === 0) return undefined;
    const mayBeBack = running.every(({ cgroupUid = '' }) => {
      const { lastBytes = 0n, peakBytes = 0n } = this.#held.get(cgroupUid) ?? {};
      return lastBytes * 10n < peakBytes;
    });
    return { names, isOpen: mayBeBack || atMs - this.#grewAtMs <= 5000 };
  }
}
