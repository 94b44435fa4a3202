// Plans the memory.low of system services. Once the pods are protected, reclaim turns to unprotected cgroups, and would take the
// code of the kubelet and the runtime. Of their page cache, only the mapped part is protected, because otherwise the cache filled
// by an image pull would compete with that of the pods.

import { greatest, humanLimit, least, MIB } from '#config/numbers/bytes.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { floorToPage } from '../tree/memory-files.ts';
import { flatKeyedValue, parseCounter } from '../tree/parse.ts';
import { servicesIn } from '../tree/service-cgroups.ts';
import { type Warning, warning } from '../warning.ts';
import { NO_POD } from './desired.ts';
import type { DesiredValue, QosInputs } from './model.ts';
import { parseCacheUse, unreclaimableBytes } from './need.ts';
import { type Demand, withSlack } from './slack.ts';

const GROUP_ROOM_BYTES = 32n * MIB;
const SERVICE_ROOM_BYTES = 8n * MIB;
/**
 * A growing service's memory.low includes three times its growth since the last reading, because its code is reclaimed as soon as
 * it outgrows its memory.low.
 */
const READINGS_AHEAD = 3n;
/** A service with less than this in mapped files gets no memory.low of its own, unless it already has one. */
const MIN_MAPPED_BYTES = MIB;
/**
 * The protected page cache of a service cgroup is capped at 256Mi or a tenth of the node's memory, whichever is larger.
 * Unreclaimable memory does not count towards the cap: protecting it costs the pods nothing, and counting it would let one
 * leaking service use up the protection of all services.
 */
const CACHE_CAP = { minBytes: 256n * MIB, capacityDivisor: 10n } as const;

export interface ServiceInputs {
  readonly tree: FileTree;
  readonly node: QosInputs['node'];
  /** The agent's last plan. Without one, the values in the files are used. */
  readonly previous?: ServicePlan['byCgroup'];
}

export interface ServicePlan {
  readonly values: readonly DesiredValue[];
  readonly warnings: readonly Warning[];
  readonly byCgroup?: ReadonlyMap<string, CgroupPlan>;
}

interface ServiceUsage {
  readonly currentBytes: bigint;
  readonly unreclaimableBytes: bigint;
  readonly mappedBytes: bigint;
}

/**
 * Plans memory.low for these top-level cgroups, such as system.slice, and their services. Skips any whose usage is unreadable.
 */
export function planServices(groups: readonly string[], inputs: ServiceInputs): ServicePlan {
  const plans = groups.flatMap((cgroup) => planCgroup(cgroup, inputs));
  const capBytes = cacheCapBytes(inputs);
  const all = plans.flatMap(withDescendants);
  return {
    values: all.map(({ value }) => value),
    byCgroup: new Map(all.map((plan) => [plan.cgroup, plan])),
    warnings: plans.flatMap(({ cgroup, usage }) => {
      const message = `the services in ${cgroup} map more than ${humanLimit(capBytes)} of files, which is all that nodeqos protects, so they may have to reread their code; to protect more, set a higher memory.low (MemoryLow) on it yourself`;
      const lowBytes = (): bigint | undefined => parseCounter(textOf(inputs.tree, `${cgroup}/memory.low`));
      const neededBytes = usage.unreclaimableBytes + usage.mappedBytes;
      const isExposed = usage.mappedBytes > capBytes && (lowBytes() ?? neededBytes) < neededBytes;
      return isExposed ? { ...warning('services-capped', message), cgroup } : [];
    }),
  };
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
  readonly value: DesiredValue;
  readonly children: readonly CgroupPlan[];
}

function withDescendants(plan: CgroupPlan): readonly CgroupPlan[] {
  return [plan, ...plan.children.flatMap(withDescendants)];
}

function planCgroup(cgroup: string, inputs: ServiceInputs): CgroupPlan | readonly [] {
  const { tree, node, previous } = inputs;
  const usage = readUsage(cgroup, inputs);
  if (usage === undefined) return [];
  const { currentBytes, unreclaimableBytes, mappedBytes } = usage;
  const known = previous?.get(cgroup)?.value;
  const current = known?.desired ?? parseCounter(textOf(tree, `${cgroup}/memory.low`));
  const lowBytes = typeof current === 'bigint' ? current : 0n;
  if (cgroup.includes('/') && lowBytes === 0n && mappedBytes < MIN_MAPPED_BYTES) return [];
  // Give each service its own memory.low, or memory_recursiveprot would give most of the parent's to one that streams files.
  const children = servicesIn(tree, cgroup).flatMap((child) => planCgroup(child, inputs));
  const demand = demandOf({ cgroup, usage, children }, inputs);
  const isLeftToAgent = node.hasAgent === true && lowBytes > 0n;
  const desired = isLeftToAgent ? lowBytes : floorToPage(withSlack(demand, lowBytes), node.pageSizeBytes);
  const reason = `system services: ${humanLimit(unreclaimableBytes)} unreclaimable + ${humanLimit(mappedBytes)} of mapped files + room to grow`;
  const value: DesiredValue =
    known?.desired === desired ? known : { ...serviceOwner(cgroup), desired, reason, followsUsage: true };
  return { cgroup, usage, claimedBytes: least(desired, currentBytes), value, children };
}

function demandOf(
  { cgroup, usage, children }: Pick<CgroupPlan, 'cgroup' | 'usage' | 'children'>,
  inputs: ServiceInputs,
): Demand {
  const { unreclaimableBytes, mappedBytes } = usage;
  const claimedBytes = children.reduce((sum, child) => sum + child.claimedBytes, 0n);
  const before = inputs.previous?.get(cgroup)?.usage ?? usage;
  const grownBytes = unreclaimableBytes - before.unreclaimableBytes;
  return {
    neededBytes: least(
      greatest(unreclaimableBytes + mappedBytes, claimedBytes),
      unreclaimableBytes + cacheCapBytes(inputs),
    ),
    roomBytes: greatest(
      cgroup.includes('/') ? SERVICE_ROOM_BYTES : GROUP_ROOM_BYTES,
      grownBytes * READINGS_AHEAD,
    ),
  };
}

function readUsage(cgroup: string, { tree, node }: ServiceInputs): ServiceUsage | undefined {
  const stat = textOf(tree, `${cgroup}/memory.stat`);
  const use = parseCacheUse(textOf(tree, `${cgroup}/memory.current`), stat, node.pageSizeBytes);
  if (use === undefined) return undefined;
  // file_mapped includes mapped tmpfs, which already counts as unreclaimable. So cap it at the reclaimable page cache.
  const mappedBytes = least(flatKeyedValue(stat, 'file_mapped') ?? 0n, use.cacheBytes);
  return { currentBytes: use.currentBytes, unreclaimableBytes: unreclaimableBytes(use), mappedBytes };
}

function cacheCapBytes({ node }: ServiceInputs): bigint {
  return greatest(CACHE_CAP.minBytes, (node.capacityBytes ?? 0n) / CACHE_CAP.capacityDivisor);
}
