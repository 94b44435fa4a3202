import { KERNEL_CASES } from '../guest/cases.ts';
import { FASTEST, type KernelName } from '../guest/kernels.ts';
import type { KernelCase } from '../guest/result.ts';
import { SYSTEMD_GROUPS } from '../systemd/cases.ts';

type System = 'systemd' | 'busybox';

/** Cases that run in this order on one machine. */
export interface Batch {
  readonly kernel: KernelName;
  readonly system: System;
  readonly machine: KernelCase['machine'];
  /** `index` is what the guest knows a case by. */
  readonly cases: readonly { readonly name: string; readonly index: number }[];
}

/**
 * The cases that match on all their kernels, or each case once; of those, what runs on these kernels. The long batches come
 * first, so that the machines finish together.
 */
export function batchesOf(kernels: readonly KernelName[], wanted: RegExp | 'each-once'): readonly Batch[] {
  const runsOn = ({ name, kernels: own = FASTEST, isFullOnly }: KernelCase): readonly KernelName[] => {
    if (wanted === 'each-once') return isFullOnly === true ? [] : own.slice(-1);
    return wanted.test(name) ? own : [];
  };
  const of = (system: System, groups: readonly (readonly KernelCase[])[]): readonly Batch[] =>
    kernels.flatMap((kernel) =>
      groups.map((group) => ({
        kernel,
        system,
        machine: group.find(({ machine }) => machine !== undefined)?.machine,
        cases: group
          .filter((one) => runsOn(one).includes(kernel))
          .map((one) => ({ name: one.name, index: groups.flat().indexOf(one) })),
      })),
    );
  const single = KERNEL_CASES.map((one) => [one]);
  return [...of('systemd', SYSTEMD_GROUPS), ...of('busybox', single)].filter(({ cases }) => cases.length > 0);
}
