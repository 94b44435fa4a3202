import { KERNEL_CASES } from '../guest/cases.ts';
import { FASTEST, type KernelName } from '../guest/kernels.ts';
import type { KernelCase } from '../guest/result.ts';
import { SYSTEMD_GROUPS } from '../systemd/cases.ts';

type System = 'systemd' | 'busybox';

/** Cases that run in this order on one machine. */
export interface Batch {
  readonly kernel: KernelName;
  readonly system: System;
  /** `index` is what the guest knows a case by. */
  readonly cases: readonly { readonly name: string; readonly index: number }[];
}

/**
 * The wanted cases on these kernels; a quick run has each case on one kernel only. The long batches come first, so that the
 * machines finish together.
 */
export function batchesOf(kernels: readonly KernelName[], wanted: RegExp | 'quick'): readonly Batch[] {
  const runsOn = (one: KernelCase): readonly KernelName[] => {
    const possible = (one.kernels ?? FASTEST).filter((kernel) => kernels.includes(kernel));
    if (wanted !== 'quick') return wanted.test(one.name) ? possible : [];
    return one.fullRunOnly === true ? [] : possible.slice(-1);
  };
  const of = (system: System, groups: readonly (readonly KernelCase[])[]): readonly Batch[] =>
    kernels.flatMap((kernel) =>
      groups.map((group) => ({
        kernel,
        system,
        cases: group
          .filter((one) => runsOn(one).includes(kernel))
          .map((one) => ({ name: one.name, index: groups.flat().indexOf(one) })),
      })),
    );
  const single = KERNEL_CASES.map((one) => [one]);
  return [...of('systemd', SYSTEMD_GROUPS), ...of('busybox', single)].filter(({ cases }) => cases.length > 0);
}
