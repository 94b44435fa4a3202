import { AGENT_CASES } from './cases/agent.ts';
import { APPLY_CASES } from './cases/apply.ts';
import { COMMAND_CASES } from './cases/commands.ts';
import { CPU_LIST_CASES } from './cases/cpu-lists.ts';
import { DOCTOR_CASES } from './cases/doctor.ts';
import { DISTURBED_EVICTION_CASES, EVICTION_CASES } from './cases/eviction.ts';
import { EVICTION_GUARANTEE_CASES } from './cases/eviction-guarantees.ts';
import { FAKE_TREE_CASES } from './cases/fake-tree.ts';
import { FLOOD_LIMIT_CASES } from './cases/flood-limit.ts';
import { GUARANTEE_CASES } from './cases/guarantees.ts';
import { HONEST_CASES } from './cases/honest-availability.ts';
import { LAYOUT_CASES } from './cases/layout.ts';
import { LIMIT_FILE_CASES } from './cases/limit-file.ts';
import { MEMORY_QOS_CASES } from './cases/memory-qos.ts';
import { NO_EVICTION_CASES } from './cases/no-eviction.ts';
import { OOM_CASES } from './cases/oom.ts';
import { OPEN_FILE_CASES } from './cases/open-files.ts';
import { OVERRIDE_CASES } from './cases/overrides.ts';
import { PAGE_CACHE_CASES } from './cases/page-cache.ts';
import { PRESSURE_CASES } from './cases/pressure.ts';
import { PROTECTION_CASES } from './cases/protection.ts';
import { SECOND_LOOK_CASES } from './cases/recheck.ts';
import { RELIEF_CASES } from './cases/relief.ts';
import { SERVICE_METRIC_CASES } from './cases/service-metrics.ts';
import { TREE_CASES } from './cases/tree.ts';
import { WRITE_ORDER_CASES } from './cases/write-order.ts';
import { BOTH_FULL_KERNELS, BOTH_LRUS, BOTH_VERSIONS, FULL_KERNEL, type KernelName } from './kernels.ts';
import type { KernelCase } from './result.ts';

/** Gives these kernels to the cases that name none. */
function on(kernels: readonly KernelName[], cases: readonly KernelCase[]): readonly KernelCase[] {
  return cases.map((one) => ({ ...one, kernels: one.kernels ?? kernels }));
}

/** The cases of the busybox machine, roughly the longest first. None depends on another. */
export const KERNEL_CASES: readonly KernelCase[] = [
  ...PAGE_CACHE_CASES,
  ...FLOOD_LIMIT_CASES,
  ...GUARANTEE_CASES,
  ...CPU_LIST_CASES,
  ...PRESSURE_CASES,
  ...RELIEF_CASES,
  ...DISTURBED_EVICTION_CASES,
  ...on(FULL_KERNEL, SECOND_LOOK_CASES),
  ...HONEST_CASES,
  ...NO_EVICTION_CASES,
  ...on(BOTH_VERSIONS, EVICTION_CASES),
  ...EVICTION_GUARANTEE_CASES,
  ...on(BOTH_LRUS, [...MEMORY_QOS_CASES, ...LAYOUT_CASES]),
  ...DOCTOR_CASES,
  ...APPLY_CASES,
  ...AGENT_CASES,
  ...OOM_CASES,
  ...OVERRIDE_CASES,
  ...WRITE_ORDER_CASES,
  ...COMMAND_CASES,
  ...on(BOTH_LRUS, [...PROTECTION_CASES, ...TREE_CASES, ...SERVICE_METRIC_CASES]),
  ...on(BOTH_VERSIONS, [...LIMIT_FILE_CASES, ...OPEN_FILE_CASES]),
  ...on(BOTH_FULL_KERNELS, FAKE_TREE_CASES),
];
