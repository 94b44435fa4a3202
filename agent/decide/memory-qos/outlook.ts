import type { MemoryUse } from '#agent/model/memory-use.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import {
  highInPlaceOfPlanned,
  leastNeededBytes,
  neededBytes,
  readThrottleFacts,
  wouldStall,
} from '#cgroup/memory-qos/stall.ts';
import { entryKey, isWrite, type PlanEntry } from '#cgroup/plan/diff.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { formatLimit, isThrottle } from '#cgroup/tree/memory-files.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { raisedFromBytes } from '#cgroup/write/temporary.ts';
import { defined } from '#config/text/defined.ts';
import { ownerName } from '../pods/pod.ts';
import type { PlanInputs } from './plan-inputs.ts';
import { stoppedContainerTest } from './skipped-containers.ts';

/**
 * The possible effects of a memory.high at the present usage, worst first. `may-stall` means that the statistics do not show
 * exactly how much memory the container needs.
 */
const OUTCOMES = ['stalls', 'may-stall', 'loses-cache', 'near', 'clear', 'unknown'] as const;
type ThrottlingOutcome = (typeof OUTCOMES)[number];

export const NEAR_PERCENT = 90n;

/** The usage and planned memory.high of a container, or of a pod with pod-level resources. Unknown amounts are absent. */
export interface ThrottledCgroup
  extends Pick<PlanEntry, 'namespace' | 'pod' | 'uid' | 'container' | 'cgroup'>,
    Partial<MemoryUse> {
  readonly highBytes: bigint;
  readonly outcome: ThrottlingOutcome;
  /** The higher value that the agent would write instead, in the kernel's format. It is known only from a cgroup tree. */
  readonly agentHigh?: string;
}

/** The immediate effect that the planned values of memory.high would have. */
export interface ThrottlingOutlook {
  /** Whether `run` relieves a container that would stall. */
  readonly relief: boolean;
  /** Worst first. */
  readonly cgroups: readonly ThrottledCgroup[];
}

/**
 * Predicts the effect of every finite memory.high in a plan, except on containers that are not running. Usage comes from the cgroup
 * tree, or else from the kubelet's statistics.
 */
export function throttlingOutlook(entries: readonly PlanEntry[], inputs: PlanInputs): ThrottlingOutlook {
  const { pods, snapshot, tree, reportedMemory, hasRelief = false } = inputs;
  const cgroupUids = new Map(pods.map(({ uid, cgroupUid }) => [uid, cgroupUid]));
  const useOf = ({ cgroup, uid, container }: PlanEntry): MemoryUse | undefined => {
    const cgroupUid = uid === null ? undefined : cgroupUids.get(uid);
    const measured = cgroup !== null && snapshot?.byCgroup.has(cgroup) ? useInTree(cgroup, tree) : undefined;
    return measured ?? (cgroupUid === undefined ? undefined : reportedMemory?.get(cgroupUid)?.get(container));
  };
  const isStopped = stoppedContainerTest(pods);
  const cgroups = entries
    .filter(({ file, desired }) => isThrottle(file, desired))
    .filter((entry) => !isStopped(entry))
    .map((entry): ThrottledCgroup => {
      const { namespace, pod, uid, container, cgroup } = entry;
      const [highBytes, use] = [BigInt(entry.desired), useOf(entry)];
      return {
        namespace,
        pod,
        uid,
        container,
        cgroup,
        highBytes,
        ...use,
        outcome: outcomeOf(use, highBytes),
        ...defined({ agentHigh: hasRelief ? agentHighOf(entry, inputs) : undefined }),
      };
    });
  return { relief: hasRelief, cgroups: cgroups.sort(worstOutcomeFirst) };
}

function agentHighOf(entry: PlanEntry, { tree, journal }: PlanInputs): string | undefined {
  const { cgroup } = entry;
  if (tree === undefined || cgroup === null || !isWrite(entry)) return undefined;
  const facts = readThrottleFacts(tree, cgroup, readMemoryStat(tree, cgroup));
  const record = journal?.records.get(entryKey(entry));
  const raisedFrom = record?.written === entry.current ? raisedFromBytes(record) : undefined;
  const plannedBytes = BigInt(entry.desired);
  // A stopped agent has left this value raised, and the next one will keep it.
  if (raisedFrom === plannedBytes) return record?.written;
  const high = facts && highInPlaceOfPlanned(facts, plannedBytes, raisedFrom);
  return high === undefined ? undefined : formatLimit(high);
}

function useInTree(cgroup: string, tree: FileTree | undefined): MemoryUse | undefined {
  if (tree === undefined) return undefined;
  const usedBytes = parseCounter(textOf(tree, `${cgroup}/memory.current`));
  if (usedBytes === undefined) return undefined;
  const stat = readMemoryStat(tree, cgroup);
  const needed = neededBytes(usedBytes, stat);
  if (needed === undefined) return { usedBytes, neededAtMostBytes: usedBytes };
  const least = leastNeededBytes(usedBytes, stat);
  return {
    usedBytes,
    neededBytes: least,
    ...(least < needed && { neededAtMostBytes: needed }),
    inactiveFileBytes: stat.bytes('inactive_file'),
  };
}

function outcomeOf(use: MemoryUse | undefined, highBytes: bigint): ThrottlingOutcome {
  if (use === undefined) return 'unknown';
  if (wouldStall(use.neededBytes ?? 0n, highBytes)) return 'stalls';
  if (wouldStall(use.neededAtMostBytes ?? 0n, highBytes)) return 'may-stall';
  if (use.usedBytes > highBytes) return 'loses-cache';
  return use.usedBytes * 100n >= highBytes * NEAR_PERCENT ? 'near' : 'clear';
}

export const worstOutcomeFirst = orderedBy<ThrottledCgroup>(
  byNumber(({ outcome }) => OUTCOMES.indexOf(outcome)),
  byText((one) => `${ownerName(one)}\0${one.container ?? ''}\0${one.uid ?? ''}`),
);

export function isStalling({ outcome }: ThrottledCgroup): boolean {
  return outcome === 'stalls' || outcome === 'may-stall';
}

export function isThrottledAtOnce(one: ThrottledCgroup): boolean {
  return isStalling(one) || one.outcome === 'loses-cache';
}

/** Returns a lookup of the predicted effect of a plan entry. Only entries for memory.high have one. */
export function outlookLookup({
  cgroups,
}: ThrottlingOutlook): (entry: PlanEntry) => ThrottledCgroup | undefined {
  const keyOf = ({ namespace, pod, uid, container }: ThrottledCgroup | PlanEntry): string =>
    [namespace, pod, uid, container].join('\0');
  const byKey = new Map(cgroups.map((one) => [keyOf(one), one]));
  return (entry) =>
    entry.file === 'memory.high' && entry.isOuter !== true ? byKey.get(keyOf(entry)) : undefined;
}
