// Plans the memory.low of system services. Once the pods are protected, reclaim turns to unprotected cgroups, and would take the
// code of the kubelet and the runtime. Of their page cache, only the mapped part is protected, because otherwise the cache filled
// by an image pull would compete with that of the pods.

import { greatest, humanLimit, least, MIB } from '#config/numbers/bytes.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { floorToPage, type Limit } from '../tree/memory-files.ts';
import { readMemoryStat } from '../tree/memory-stat.ts';
import { parseCounter } from '../tree/parse.ts';
import { servicesIn } from '../tree/service-cgroups.ts';
import { type Warning, warning } from '../warning.ts';
import { parseCacheUse, unreclaimableBytes } from './cache-use.ts';
import { NO_POD } from './desired.ts';
import type { DesiredValue, QosInputs } from './model.ts';
import { type Demand, withSlack } from './slack.ts';

const GROUP_SLACK_BYTES = 32n * MIB;
const SERVICE_SLACK_BYTES = 8n * MIB;
/**
 * A growing service's memory.low includes three times its growth since the last reading, because its code is reclaimed as soon as
 * it outgrows its memory.low. This margin is capped, because idle page cache fills it until the service grows into it.
 */
const GROWTH_MARGIN = { readings: 3n, maxBytes: 256n * MIB } as const;
/** A service with less than this in mapped files gets no memory.low of its own, unless it already has one. */
const MIN_MAPPED_BYTES = MIB;
/**
 * The protected page cache of a service cgroup is capped at 256Mi or a tenth of the node's memory, whichever is larger.
 * Unreclaimable memory does not count towards the cap: protecting it costs the pods nothing, and counting it would let one
 * leaking service use up the protection of all services.
 */
const CACHE_CAP = { minBytes: 256n * MIB, capacityDivisor: 10n } as const;

export interface ServiceInputs {
  readonly node: QosInputs['node'];
  /** The agent's last plan. Without one, the values in the files are used. */
  readonly previous?: ServicePlan['byCgroup'];
  readonly floorUsageOf: FloorUsage;
}

/** The bytes that another writer's memory.low protects in this cgroup (write/service-floors.ts), given the agent's last value. */
export type FloorUsage = (usage: ServiceUsage, planned: Limit | undefined) => bigint;

export interface ServicePlan {
  readonly values: readonly DesiredValue[];
  readonly warnings: readonly Warning[];
  readonly byCgroup?: ReadonlyMap<string, CgroupPlan>;
}

export interface ServiceUsage {
  readonly cgroup: string;
  /** The text of the cgroup's memory.low. */
  readonly low: string;
  readonly currentBytes: bigint;
  readonly unreclaimableBytes: bigint;
  /** Mapped page cache that reclaim could take. */
  readonly mappedBytes: bigint;
  /** The rest of file_mapped: tmpfs and locked files, which are part of `unreclaimableBytes`. */
  readonly pinnedMappedBytes: bigint;
  readonly services: readonly ServiceUsage[];
}

/** Reads these top-level cgroups, such as system.slice, and their services. Skips any whose usage is unreadable. */
export function readServices(
  tree: FileTree,
  groups: readonly string[],
  pageSizeBytes: number,
): readonly ServiceUsage[] {
  return groups.flatMap((cgroup) => readUsage(tree, cgroup, pageSizeBytes));
}

/** Plans memory.low for these top-level cgroups and their services. */
export function planServices(groups: readonly ServiceUsage[], inputs: ServiceInputs): ServicePlan {
  const plans = groups.flatMap((usage) => planCgroup(usage, inputs));
  const capBytes = cacheCapBytes(inputs.node.capacityBytes);
  const all = plans.flatMap(withDescendants);
  return {
    values: all.map(({ value }) => value),
    byCgroup: new Map(all.map((plan) => [plan.cgroup, plan])),
    warnings: plans.flatMap(({ cgroup, usage }) => {
      const message = `the services in ${cgroup} map more than ${humanLimit(capBytes)} of files, which is all that nodeqos protects, so they may have to reread their code; to protect more, set a higher memory.low (MemoryLow) on it yourself`;
      const neededBytes = usage.unreclaimableBytes + usage.mappedBytes;
      const isExposedToHostReclaim =
        usage.mappedBytes > capBytes && (parseCounter(usage.low) ?? neededBytes) < neededBytes;
      return isExposedToHostReclaim ? { ...warning('services-capped', message), cgroup } : [];
    }),
  };
}

/** The page cache that the services in these top-level cgroups keep using: their active mapped files, up to the cap. */
export function servicesCacheBytes(
  tree: FileTree,
  groups: readonly string[],
  capacityBytes?: bigint,
): bigint {
  return groups.reduce((sum, cgroup) => {
    const stat = readMemoryStat(tree, cgroup);
    const amounts = (['active_file', 'file_mapped'] as const).map((key) => stat.bytes(key) ?? 0n);
    return sum + least(cacheCapBytes(capacityBytes), ...amounts);
  }, 0n);
}

/** The services lose their protection below `liftBytes` of freeable memory, and get it back at `restoreBytes`. */
const LAST_MEMORY = { liftBytes: 128n * MIB, restoreBytes: 160n * MIB } as const;

/**
 * Whether the node is so nearly out of memory that protecting the services would only prolong its stall. kswapd takes nothing from
 * under memory.low, so once their code is all the page cache that is left, every allocation has to reclaim a few pages itself.
 */
export function isProtectionFutile(availableWithSwapBytes: bigint | undefined, wasFutile: boolean): boolean {
  return (
    availableWithSwapBytes !== undefined &&
    availableWithSwapBytes < (wasFutile ? LAST_MEMORY.restoreBytes : LAST_MEMORY.liftBytes)
  );
}

/** A top-level memory.low of 0 lifts the protection of all services below it. */
export function withoutProtection(values: readonly DesiredValue[]): readonly DesiredValue[] {
  const reason = 'system services: the node is almost out of memory, and protection would prolong its stall';
  return values.map((value) =>
    value.cgroup?.includes('/') === true ? value : { ...value, desired: 0n, reason },
  );
}

/** The fields that mark a DesiredValue as the memory.low of this system service. */
export function serviceOwner(cgroup: string): Omit<DesiredValue, 'desired' | 'reason'> {
  return { ...NO_POD, level: 'node', cgroup, file: 'memory.low', isService: true };
}

interface CgroupPlan {
  readonly cgroup: string;
  readonly usage: ServiceUsage;
  /** How much of its parent's memory.low this cgroup uses. */
  readonly claimedBytes: bigint;
  /** The part of `claimedBytes` that is due to another writer's higher value, in this cgroup or a descendant. */
  readonly foreignBytes: bigint;
  readonly value: DesiredValue;
  readonly children: readonly CgroupPlan[];
}

function withDescendants(plan: CgroupPlan): readonly CgroupPlan[] {
  return [plan, ...plan.children.flatMap(withDescendants)];
}

function planCgroup(usage: ServiceUsage, inputs: ServiceInputs): CgroupPlan | readonly [] {
  const { node, previous, floorUsageOf } = inputs;
  const { cgroup, low, currentBytes, unreclaimableBytes, mappedBytes } = usage;
  const known = previous?.get(cgroup)?.value;
  const floorBytes = floorUsageOf(usage, known?.desired);
  const current = known?.desired ?? parseCounter(low);
  const lowBytes = typeof current === 'bigint' ? current : 0n;
  if (lowBytes + floorBytes === 0n && isMinorService(usage)) return [];
  // Give each service its own memory.low, or memory_recursiveprot would give most of the parent's to one that streams files.
  const children = usage.services.flatMap((child) => planCgroup(child, inputs));
  const demand = demandOf({ cgroup, usage, children }, inputs);
  const isLeftToAgent = node.hasAgent === true && lowBytes > 0n;
  const desired = isLeftToAgent ? lowBytes : floorToPage(withSlack(demand, lowBytes), node.pageSizeBytes);
  const reason = `system services: ${humanLimit(unreclaimableBytes)} unreclaimable + ${humanLimit(mappedBytes)} of mapped files + room to grow`;
  const value: DesiredValue =
    known?.desired === desired ? known : { ...serviceOwner(cgroup), desired, reason, followsUsage: true };
  const claimedBytes = greatest(least(desired, currentBytes), floorBytes);
  const foreignBytes = greatest(floorBytes - desired, 0n) + sumOf(children, 'foreignBytes');
  return { cgroup, usage, claimedBytes, foreignBytes, value, children };
}

function isMinorService({ cgroup, mappedBytes }: ServiceUsage): boolean {
  return cgroup.includes('/') && mappedBytes < MIN_MAPPED_BYTES;
}

function sumOf<Key extends string>(items: readonly Readonly<Record<Key, bigint>>[], key: Key): bigint {
  return items.reduce((sum, item) => sum + item[key], 0n);
}

function demandOf(
  { cgroup, usage, children }: Pick<CgroupPlan, 'cgroup' | 'usage' | 'children'>,
  inputs: ServiceInputs,
): Demand {
  const { unreclaimableBytes, mappedBytes } = usage;
  const claimedBytes = sumOf(children, 'claimedBytes');
  const before = inputs.previous?.get(cgroup)?.usage ?? usage;
  const grownBytes = unreclaimableBytes - before.unreclaimableBytes;
  return {
    neededBytes: least(
      greatest(unreclaimableBytes + mappedBytes, claimedBytes),
      unreclaimableBytes + cacheCapBytes(inputs.node.capacityBytes) + sumOf(children, 'foreignBytes'),
    ),
    slackBytes: greatest(
      cgroup.includes('/') ? SERVICE_SLACK_BYTES : GROUP_SLACK_BYTES,
      least(grownBytes * GROWTH_MARGIN.readings, GROWTH_MARGIN.maxBytes),
    ),
  };
}

function readUsage(tree: FileTree, cgroup: string, pageSizeBytes: number): ServiceUsage | readonly [] {
  const stat = readMemoryStat(tree, cgroup);
  const use = parseCacheUse(textOf(tree, `${cgroup}/memory.current`), stat, pageSizeBytes);
  if (use === undefined) return [];
  const services = servicesIn(tree, cgroup).flatMap((child) => readUsage(tree, child, pageSizeBytes));
  // file_mapped includes mapped tmpfs, which already counts as unreclaimable. Subtracting shmem would be wrong, because unmapped
  // tmpfs would then cancel out code. So cap file_mapped at the reclaimable page cache instead. Do that for each service, or one
  // service's cache would be mistaken for another's mapped files.
  const allMappedBytes = stat.bytes('file_mapped') ?? 0n;
  const mappedBytes = least(
    greatest(allMappedBytes - sumOf(services, 'pinnedMappedBytes'), 0n),
    use.cacheBytes,
  );
  return {
    cgroup,
    low: textOf(tree, `${cgroup}/memory.low`),
    currentBytes: use.currentBytes,
    unreclaimableBytes: unreclaimableBytes(use),
    mappedBytes,
    pinnedMappedBytes: allMappedBytes - mappedBytes,
    services,
  };
}

function cacheCapBytes(capacityBytes = 0n): bigint {
  return greatest(CACHE_CAP.minBytes, capacityBytes / CACHE_CAP.capacityDivisor);
}
