import { AGENT_CASES } from './cases/agent.ts';
import { ANSWER_CASES } from './cases/answer.ts';
import { APPLY_CASES } from './cases/apply.ts';
import { DOCTOR_CASES } from './cases/doctor.ts';
import { DISTURBED_EVICTION_CASES, EVICTION_CASES } from './cases/eviction.ts';
import { FAKE_TREE_CASES } from './cases/fake-tree.ts';
import { LAYOUT_CASES } from './cases/layout.ts';
import { LIMIT_FILE_CASES } from './cases/limit-file.ts';
import { MEMORY_QOS_CASES } from './cases/memory-qos.ts';
import { NEGATIVE_CASES } from './cases/negative.ts';
import { OOM_CASES } from './cases/oom.ts';
import { PRESSURE_CASES } from './cases/pressure.ts';
import { PROMISE_CASES } from './cases/promise.ts';
import { PROMISE_EVICTION_CASES } from './cases/promise-eviction.ts';
import { PROTECTION_CASES } from './cases/protection.ts';
import { SECOND_LOOK_CASES } from './cases/recheck.ts';
import { TREE_CASES } from './cases/tree.ts';
import { WRITE_ORDER_CASES } from './cases/write-order.ts';
import type { KernelCase } from './result.ts';

/** Cases that show what nodeqos does, which is the same on each kernel, but for those that say otherwise. */
function ofOneKernel(cases: readonly KernelCase[]): readonly KernelCase[] {
  return cases.map((one) => ({ isOfOneKernel: true, ...one }));
}

/** All that is tried on kernels, in this order: first what kernels do, and what depends on it. */
const KERNEL_CASES: readonly KernelCase[] = [
  ...LIMIT_FILE_CASES,
  ...TREE_CASES,
  ...FAKE_TREE_CASES,
  ...DOCTOR_CASES,
  ...PROTECTION_CASES,
  ...MEMORY_QOS_CASES,
  ...LAYOUT_CASES,
  ...EVICTION_CASES,
  ...ofOneKernel([
    ...APPLY_CASES,
    ...WRITE_ORDER_CASES,
    ...ANSWER_CASES,
    ...PROMISE_CASES,
    ...DISTURBED_EVICTION_CASES,
    ...SECOND_LOOK_CASES,
    ...NEGATIVE_CASES,
    ...PRESSURE_CASES,
    ...PROMISE_EVICTION_CASES,
    ...AGENT_CASES,
    ...OOM_CASES,
  ]),
];

/** Those with a text in their names, which is nothing for all of them. */
export function kernelCases(wanted: string): readonly KernelCase[] {
  return KERNEL_CASES.filter(({ name }) => new RegExp(wanted).test(name));
}

/**
 * The cases of one of several kernels, each with its place among all of them: what is of one kernel goes to each in turn, so
 * that the machines, which run beside each other, have the same to do.
 */
export function casesOfKernel(
  cases: readonly KernelCase[],
  kernel: number,
  kernels: number,
): ReadonlyMap<string, number> {
  const ofOne = cases.filter(({ isOfOneKernel }) => isOfOneKernel === true);
  return new Map(
    cases.flatMap((one, place) => {
      const turn = ofOne.indexOf(one);
      return turn === -1 || turn % kernels === kernel ? [[one.name, place] as const] : [];
    }),
  );
}
