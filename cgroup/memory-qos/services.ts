// The memory.low of the system's services. Once the pods are protected, reclaim turns to whatever is not, and would take the code
// of the kubelet and the runtime. Unmapped page cache is left out, or an image pull would be protected against the databases.

import { greatest, humanLimit, least, MIB } from '../../config/numbers/bytes.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { floorToPage } from '../tree/memory-files.ts';
import { flatKeyedValue, parseCounter } from '../tree/parse.ts';
import { servicesIn } from '../tree/service-cgroups.ts';
import { type Warning, warning } from '../warning.ts';
import { NO_POD } from './desired.ts';
import type { DesiredValue, QosInputs } from './model.ts';
import { parseCacheUse, takenBytes } from './need.ts';
import { type Demand, withSlack } from './slack.ts';

const GROUP_ROOM_BYTES = 32n * MIB;
const SERVICE_ROOM_BYTES = 8n * MIB;
/** A service that maps less than this gets no value of its own. */
const MIN_MAPPED_BYTES = MIB;
/** Only page cache is capped. Covering unreclaimable memory costs the pods nothing, and one leak must not expose every service. */
const CACHE_CAP = { minBytes: 256n * MIB, capacityDivisor: 10n } as const;

export interface ServiceInputs {
  readonly tree: FileTree;
  readonly node: QosInputs['node'];
  /** With memory_recursiveprot, the value of a top-level cgroup reaches the services in it. */
  readonly isRecursive: boolean;
  /** The values planned last time, by cgroup. Without one, the file's content counts. */
  readonly previous?: ReadonlyMap<string | null, DesiredValue>;
}

export interface ServicePlan {
  readonly values: readonly DesiredValue[];
  readonly warnings: readonly Warning[];
}

interface ServiceUsage {
  readonly currentBytes: bigint;
  readonly unreclaimableBytes: bigint;
  readonly mappedBytes: bigint;
}

/** The values for these top-level cgroups. One whose usage cannot be read gets none. */
export function planServices(groups: readonly string[], inputs: ServiceInputs): ServicePlan {
  const plans = groups.flatMap((cgroup) => planCgroup(cgroup, inputs));
  const capBytes = cacheCapBytes(inputs);
  return {
    values: plans.flatMap(({ values }) => values),
    warnings: plans.flatMap(({ cgroup, usage }) => {
      const message = `the services in ${cgroup} map more than ${humanLimit(capBytes)} of files, which is all that nodeqos protects, so they may have to reread their code; to protect more, set a higher memory.low (MemoryLow) on it yourself`;
      const lowBytes = (): bigint | undefined => parseCounter(textOf(inputs.tree, `${cgroup}/memory.low`));
      const neededBytes = usage.unreclaimableBytes + usage.mappedBytes;
      const isExposed = usage.mappedBytes > capBytes && (lowBytes() ?? neededBytes) < neededBytes;
      return isExposed ? { ...warning('services-capped', message), cgroup } : [];
    }),
  };
}

/** The fields that identify the value of a service. */
export function serviceOwner(cgroup: string): Omit<DesiredValue, 'desired' | 'reason'> {
  return { ...NO_POD, level: 'node', cgroup, file: 'memory.low', isService: true };
}

interface CgroupPlan {
  readonly cgroup: string;
  readonly usage: ServiceUsage;
  /** What it takes of its parent's protection. */
  readonly claimedBytes: bigint;
  /** Its own, and those below it. */
  readonly values: readonly DesiredValue[];
}

function planCgroup(cgroup: string, inputs: ServiceInputs): CgroupPlan | readonly [] {
  const { tree, node, isRecursive, previous } = inputs;
  const isGroup = !cgroup.includes('/');
  const usage = readUsage(cgroup, inputs);
  const known = previous?.get(cgroup);
  if (usage === undefined) return [];
  const { currentBytes, unreclaimableBytes, mappedBytes } = usage;
  const current = known?.desired ?? parseCounter(textOf(tree, `${cgroup}/memory.low`));
  const lowBytes = typeof current === 'bigint' ? current : 0n;
  if (!isGroup && lowBytes === 0n && mappedBytes < MIN_MAPPED_BYTES) return [];
  const children = isRecursive ? [] : servicesIn(tree, cgroup).flatMap((child) => planCgroup(child, inputs));
  const claimedBytes = children.reduce((sum, child) => sum + child.claimedBytes, 0n);
  const demand: Demand = {
    neededBytes: least(
      greatest(unreclaimableBytes + mappedBytes, claimedBytes),
      unreclaimableBytes + cacheCapBytes(inputs),
    ),
    roomBytes: isGroup ? GROUP_ROOM_BYTES : SERVICE_ROOM_BYTES,
  };
  const isLeftToAgent = node.hasAgent === true && lowBytes > 0n;
  const bytes = isLeftToAgent ? lowBytes : floorToPage(withSlack(demand, lowBytes), node.pageSizeBytes);
  const reason = `system services: ${humanLimit(unreclaimableBytes)} unreclaimable + ${humanLimit(mappedBytes)} of mapped files`;
  const value: DesiredValue =
    known?.desired === bytes
      ? known
      : { ...serviceOwner(cgroup), desired: bytes, reason, followsUsage: true };
  const values = [value, ...children.flatMap((child) => child.values)];
  return { cgroup, usage, claimedBytes: least(bytes, currentBytes), values };
}

function readUsage(cgroup: string, { tree, node }: ServiceInputs): ServiceUsage | undefined {
  const stat = textOf(tree, `${cgroup}/memory.stat`);
  const use = parseCacheUse(textOf(tree, `${cgroup}/memory.current`), stat, node.pageSizeBytes);
  if (use === undefined) return undefined;
  // file_mapped includes mapped tmpfs, which is unreclaimable.
  const mappedBytes = least(flatKeyedValue(stat, 'file_mapped') ?? 0n, use.cacheBytes);
  return { currentBytes: use.currentBytes, unreclaimableBytes: takenBytes(use), mappedBytes };
}

function cacheCapBytes({ node }: ServiceInputs): bigint {
  return greatest(CACHE_CAP.minBytes, (node.capacityBytes ?? 0n) / CACHE_CAP.capacityDivisor);
}
