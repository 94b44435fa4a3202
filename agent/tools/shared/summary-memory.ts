import type { MemoryUse, ReportedMemory } from '#agent/model/memory-use.ts';
import { unsignedCount } from '#agent/observe/summary/summary-fields.ts';
import {
  asList,
  asRecord,
  asString,
  type PlainRecord,
  type PlainValue,
  valueAt,
} from '#config/text/plain-value.ts';

/** The memory of each pod and container in a /stats/summary. If an entry occurs twice, the first is used. */
export function summaryMemory(summary: PlainValue): ReportedMemory {
  const pods = new Map<string, ReadonlyMap<string | null, MemoryUse>>();
  for (const pod of recordsAt(asRecord(summary), 'pods')) {
    const uid = asString(valueAt(asRecord(valueAt(pod, 'podRef')), 'uid'));
    if (uid !== undefined && !pods.has(uid)) pods.set(uid, podMemory(pod));
  }
  return pods;
}

/** The node's anonymous memory minus that of its system container `pods`; undefined unless the summary has both. */
export function anonymousOutsidePods(summary: PlainValue): bigint | undefined {
  const node = asRecord(valueAt(asRecord(summary), 'node'));
  const pods = recordsAt(node, 'systemContainers').find((one) => valueAt(one, 'name') === 'pods');
  const [all, ofPods] = [node, pods].map((one) => memoryUse(asRecord(valueAt(one, 'memory')))?.neededBytes);
  return all === undefined || ofPods === undefined ? undefined : all - ofPods;
}

function podMemory(pod: PlainRecord): ReadonlyMap<string | null, MemoryUse> {
  const uses = new Map<string | null, MemoryUse>();
  for (const part of [pod, ...recordsAt(pod, 'containers')]) {
    const name = part === pod ? null : asString(valueAt(part, 'name'));
    const use = memoryUse(asRecord(valueAt(part, 'memory')));
    if (name !== undefined && use !== undefined && !uses.has(name)) uses.set(name, use);
  }
  return uses;
}

/** `rssBytes` is anonymous memory. The rest of the working set is page cache or shared memory, and the summary does not say which. */
function memoryUse(memory: PlainRecord | undefined): MemoryUse | undefined {
  const [usage, workingSet, anonymous] = ['usageBytes', 'workingSetBytes', 'rssBytes'].map((key) =>
    unsignedCount(valueAt(memory, key)),
  );
  // A runtime reports 0 for a number that it does not collect.
  const usedBytes = [usage, workingSet].find((bytes) => bytes !== undefined && bytes > 0n);
  if (usedBytes === undefined) return undefined;
  return {
    usedBytes,
    ...(anonymous === undefined || anonymous === 0n ? {} : { neededBytes: anonymous }),
    neededAtMostBytes: workingSet ?? usedBytes,
    ...(workingSet !== undefined && workingSet < usedBytes && { inactiveFileBytes: usedBytes - workingSet }),
  };
}

function recordsAt(record: PlainRecord | undefined, key: string): readonly PlainRecord[] {
  return (asList(valueAt(record, key)) ?? []).map(asRecord).filter((one) => one !== undefined);
}
