import type { Pod, ResourceRequirements, Resources } from '#agent/model/pod.ts';
import { addQuantities, type Quantity } from '#config/numbers/quantity.ts';
import type { ObjectFields } from '../files/fields.ts';

/** By container name; the totals of the pod have the empty name. */
type Claimed = ReadonlyMap<string, ResourceRequirements>;

const WHOLE_POD = '';

/** The pod with the memory and other resources that its status says it has through DRA. Throws InvalidFieldError. */
export function withClaimedResources(pod: Pod, document: ObjectFields): Pod {
  const status = document.map('status');
  const entries = status.maps('extraNodeAllocatableResources');
  const claims = status.maps('nodeAllocatableResourceClaimStatuses');
  if (entries.length + claims.length === 0) return pod;
  const claimed = entries.length > 0 ? ofEntries(entries) : ofClaims(claims);
  const withOwn = <T>(part: T, name: string): T => {
    const own = claimed.get(name);
    return own === undefined || own.requests.size + own.limits.size === 0 ? part : { ...part, claimed: own };
  };
  const whole = withOwn(
    { ...pod, containers: pod.containers.map((one) => withOwn(one, one.name)) },
    WHOLE_POD,
  );
  // The flag is only in traces and captures, which have the newer field: see report/trace/pod-document.ts.
  const isUnranked = entries.length === 0 || document.map('nodeqos').flag('hasUnrankedClaims') === true;
  return isUnranked && whole.claimed !== undefined ? { ...whole, hasUnrankedClaims: true } : whole;
}

/**
 * Reads the status field of Kubernetes 1.38, which already has the sums. If the pod's own entry is missing, its containers' entries
 * are summed.
 */
function ofEntries(entries: readonly ObjectFields[]): Claimed {
  const claimed = new Map(
    entries.map((entry) => [
      entry.text('containerName') ?? WHOLE_POD,
      { requests: entry.quantities('requests'), limits: entry.quantities('limits') },
    ]),
  );
  if (!claimed.has(WHOLE_POD)) claimed.set(WHOLE_POD, [...claimed.values()].reduce(added));
  return claimed;
}

/**
 * Reads the status field of Kubernetes 1.37, which has an entry per claim. Shared resources count once for the pod, and also in the
 * limit of each container that uses the claim.
 */
function ofClaims(claims: readonly ObjectFields[]): Claimed {
  const claimed = new Map<string, ResourceRequirements>();
  const add = (name: string, requests: Resources, limits: Resources): void => {
    claimed.set(name, added(claimed.get(name) ?? { requests: NONE, limits: NONE }, { requests, limits }));
  };
  for (const claim of claims) {
    const overhead = claim.maps('overhead');
    const shared = sum([...amounts(claim.maps('mapping'), 'quantity'), ...amounts(overhead, 'perPod')]);
    const each = sum(amounts(overhead, 'perContainer'));
    add(WHOLE_POD, shared, shared);
    for (const name of claim.textItems('containers')) {
      add(WHOLE_POD, each, each);
      add(name, NONE, sum([...shared, ...each]));
    }
  }
  return claimed;
}

const NONE: Resources = new Map();

type Amount = readonly [resource: string, amount: Quantity];

function amounts(items: readonly ObjectFields[], key: string): readonly Amount[] {
  return items.flatMap((item): Amount[] => {
    const [name, amount] = [item.text('name'), item.quantity(key)];
    return name === undefined || amount === undefined ? [] : [[name, amount]];
  });
}

function added(a: ResourceRequirements, b: ResourceRequirements): ResourceRequirements {
  return { requests: sum([...a.requests, ...b.requests]), limits: sum([...a.limits, ...b.limits]) };
}

function sum(all: readonly Amount[]): Resources {
  const sums = new Map<string, Quantity>();
  for (const [name, amount] of all) {
    const before = sums.get(name);
    sums.set(name, before === undefined ? amount : addQuantities(before, amount));
  }
  return sums;
}
