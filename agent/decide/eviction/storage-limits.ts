import type { EvictionOrder, StorageLimit, StorageLimitTrigger } from '#agent/model/eviction.ts';
import type { FilesystemLayout } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { ContainerStorage, ContainerType, Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import { byText, orderedBy } from '#agent/text/ordered-by.ts';
import { sumOfKnown } from '#config/numbers/bytes.ts';
import {
  addQuantities,
  compareQuantities,
  formatQuantity,
  isPositive,
  type Quantity,
  quantityOf,
  quantityToInteger,
  ZERO,
} from '#config/numbers/quantity.ts';
import { oncePerPod } from '../pods/per-pod.ts';
import { isFinished } from '../pods/pod.ts';
import { aggregateResource, type Compatibility, withClaimed } from '../pods/resources.ts';
import { IMMEDIATE_GRACE_SECONDS } from './grace.ts';
import type { EvictionPolicy } from './state/policy.ts';
import {
  type ByteLimit,
  type LimitedPod,
  type NamedByteLimit,
  type StorageHistory,
  usageOf,
} from './state/state.ts';

type StorageOrder = EvictionOrder<StorageLimitTrigger>;

export function updateStorageHistory(history: StorageHistory, { pods }: Observation): StorageHistory {
  return history.listed === pods ? history : { listed: pods, limited: pods.flatMap(ifLimited) };
}

/** Whether any pod has an enforced local storage limit. If so, the agent has to measure the pods' disk usage. */
export function hasStorageLimits(pods: readonly Pod[], { storageLimits }: EvictionPolicy): boolean {
  return storageLimits !== 'none' && pods.some((pod) => ifLimited(pod).length > 0);
}

/**
 * An eviction for each pod over a local storage limit, sorted by namespace, name and UID. `--compat kubelet` keeps the order of
 * the pod list.
 */
export function storageOrders(
  limited: readonly LimitedPod[],
  observation: Observation,
  policy: EvictionPolicy,
): readonly StorageOrder[] {
  const { usage } = observation;
  if (usage === undefined) return [];
  const broken = limited.flatMap((one) => breachOf(one, usage, { layout: observation.layout, policy }));
  const orders = broken.filter(({ pod }) => !isFinished(pod)).map(storageOrder);
  return policy.compat === 'kubelet' ? orders : orders.toSorted(byIdentity);
}

interface BrokenLimit extends StorageBreach {
  readonly pod: Pod;
  readonly usage: PodUsage;
}

const byIdentity = orderedBy<StorageOrder>(
  byText(({ pod }) => pod.namespace),
  byText(({ pod }) => pod.name),
  byText(({ pod }) => pod.uid ?? ''),
);

function breachOf(
  limited: LimitedPod,
  usageByUid: UsageByUid,
  rules: Parameters<typeof storageBreach>[2],
): readonly BrokenLimit[] {
  const usage = usageOf(limited.pod, usageByUid);
  const breach = usage === undefined ? undefined : storageBreach(limited, usage, rules);
  return usage === undefined || breach === undefined ? [] : [{ ...breach, pod: limited.pod, usage }];
}

function storageOrder({ pod, usage, limit, message }: BrokenLimit): StorageOrder {
  return {
    pod,
    trigger: { kind: 'storage-limit', limit, message },
    gracePeriodSeconds: IMMEDIATE_GRACE_SECONDS,
    usage,
    candidates: [],
    message,
  };
}

/** An exceeded limit, with the kubelet's message for it. */
interface StorageBreach {
  readonly limit: StorageLimit;
  readonly message: string;
}

const STORAGE = 'ephemeral-storage';

/** The pod with its local storage limits, as a list of one; empty if it has no limits. */
const ifLimited = oncePerPod((pod): readonly LimitedPod[] => {
  const emptyDirs = emptyDirLimits(pod);
  const total = totalLimit(pod);
  return emptyDirs.length === 0 && total === undefined
    ? []
    : [
        {
          pod,
          emptyDirs,
          total,
          containers: containerLimits(pod, 'regular'),
          sidecars: containerLimits(pod, 'sidecar'),
        },
      ];
});

/**
 * The first local storage limit that a pod exceeds, checking emptyDir volumes, then the pod's total, then each container
 * (kubelet: localStorageEviction). Usage that was not measured counts as 0.
 */
function storageBreach(
  limited: LimitedPod,
  usage: PodUsage,
  { layout, policy }: { readonly layout: FilesystemLayout; readonly policy: EvictionPolicy },
): StorageBreach | undefined {
  if (policy.storageLimits === 'none') return undefined;
  return (
    emptyDirBreach(limited, usage) ??
    totalBreach(limited, usage, policy.compat) ??
    (policy.storageLimits === 'all' ? containerBreach(limited.sidecars, usage, layout) : undefined) ??
    containerBreach(limited.containers, usage, layout)
  );
}

function emptyDirLimits({ volumes }: Pod): readonly NamedByteLimit[] {
  return volumes.flatMap(({ kind, name, sizeLimit }) =>
    kind === 'emptyDir' && sizeLimit !== undefined && isPositive(sizeLimit)
      ? [{ name, ...limitOf(sizeLimit) }]
      : [],
  );
}

/**
 * The pod's ephemeral-storage limit: the aggregate of its containers' limits, plus the pod overhead unless that aggregate is 0. A
 * container without a limit adds 0, so if only one container has a limit, that limit applies to the whole pod.
 */
function totalLimit(pod: Pod): ByteLimit | undefined {
  const counted = pod.containers.filter(({ type }) => type !== 'ephemeral');
  if (!counted.some(({ limits }) => limits.has(STORAGE))) return undefined;
  const sum = withClaimed(aggregateResource(counted, 'limits', STORAGE), pod, 'limits', STORAGE);
  return limitOf(isPositive(sum) ? addQuantities(sum, pod.overhead.get(STORAGE) ?? ZERO) : sum);
}

function containerLimits({ containers }: Pod, ofType: ContainerType): readonly NamedByteLimit[] {
  return containers.flatMap((container) => {
    const { type, name, limits } = container;
    const limit = withClaimed(limits.get(STORAGE) ?? ZERO, container, 'limits', STORAGE);
    return type === ofType && isPositive(limit) ? [{ name, ...limitOf(limit) }] : [];
  });
}

function limitOf(declared: Quantity): ByteLimit {
  const roundedUp = quantityToInteger(declared);
  const isWhole = compareQuantities(quantityOf(roundedUp), declared) <= 0;
  return { declared, maxBytes: isWhole ? roundedUp : roundedUp - 1n };
}

function emptyDirBreach({ emptyDirs }: LimitedPod, { volumeBytes }: PodUsage): StorageBreach | undefined {
  const broken = emptyDirs.find(({ name, maxBytes }) => (volumeBytes?.get(name) ?? 0n) > maxBytes);
  return broken === undefined
    ? undefined
    : {
        limit: 'emptydirfs.limit',
        message: `Usage of EmptyDir volume "${broken.name}" exceeds the limit "${formatQuantity(broken.declared)}". `,
      };
}

function totalBreach(
  { total }: LimitedPod,
  usage: PodUsage,
  compat: Compatibility,
): StorageBreach | undefined {
  return total === undefined || (totalBytes(usage, compat) ?? 0n) <= total.maxBytes
    ? undefined
    : {
        limit: 'ephemeralpodfs.limit',
        message: `Pod ephemeral local storage usage exceeds the total limit of containers ${formatQuantity(total.declared)}. `,
      };
}

/**
 * The pod's total ephemeral storage usage. If the statistics have no total, nodeqos adds up the parts that were measured, which
 * is a safe lower bound. The kubelet does not.
 */
function totalBytes(usage: PodUsage, compat: Compatibility): bigint | undefined {
  if (usage.ephemeralStorageBytes !== undefined || compat === 'kubelet') return usage.ephemeralStorageBytes;
  return sumOfKnown([usage.rootfsBytes, usage.logsBytes, usage.localVolumesBytes]);
}

function containerBreach(
  containers: readonly NamedByteLimit[],
  { containerStorage }: PodUsage,
  layout: FilesystemLayout,
): StorageBreach | undefined {
  const broken = containers.find(
    ({ name, maxBytes }) => containerBytes(containerStorage?.get(name), layout) > maxBytes,
  );
  return broken === undefined
    ? undefined
    : {
        limit: 'ephemeralcontainerfs.limit',
        message: `Container ${broken.name} exceeded its local ephemeral storage limit "${formatQuantity(broken.declared)}". `,
      };
}

/** A container's logs, plus its writable layer if the node has no separate image filesystem. */
function containerBytes(storage: ContainerStorage | undefined, layout: FilesystemLayout): bigint {
  const rootfs = layout === 'single' ? (storage?.rootfsBytes ?? 0n) : 0n;
  return (storage?.logsBytes ?? 0n) + rootfs;
}
