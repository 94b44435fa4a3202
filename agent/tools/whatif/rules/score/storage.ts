import { groupedBy } from '#agent/text/grouped-by.ts';
import type { Caveats } from '../fit/filter.ts';
import { claimsOf, type StorageSource, VolumeBinder } from '../fit/volume-binding.ts';
import { MAX_SCORE, type Scores, type Scoring, sum } from './scorer.ts';

/**
 * The share of storage that the pod's unbound claims leave free, as a mean over their StorageClasses (VolumeBinding). If a claim
 * gets an existing volume on a node, volumes that are yet to be provisioned do not count there.
 */
export function storageScores({ pod, nodes, cluster, caveats }: Scoring): Scores {
  const claims = claimsOf(pod, cluster.snapshot.storage);
  if (!cluster.rules.scoresStorage || claims.every(({ volumeName }) => volumeName !== undefined))
    return undefined;
  const binder = new VolumeBinder(cluster, claims, caveats);
  return nodes.map(({ node }) => {
    const { sources } = binder.bind(node);
    const existing = sources.filter(({ volume }) => volume !== undefined);
    const classes = groupedBy(
      existing.length > 0 ? existing : sources,
      ({ claim }) => claim.storageClassName,
    );
    const shares = [...classes.values()].map((ofClass) => freeShare(ofClass, caveats));
    return shares.length === 0 ? 0 : Math.round(sum(shares) / shares.length);
  });
}

function freeShare(sources: readonly StorageSource[], caveats: Caveats): number {
  const requestedBytes = sources.reduce((bytes, { claim }) => bytes + claim.sizeBytes, 0n);
  const volumeBytes = sources.reduce((bytes, { volume }) => bytes + (volume?.sizeBytes ?? 0n), 0n);
  // Claims that are provisioned share one capacity: that of the largest claim, which comes last.
  const reported = new Set(sources.at(-1)?.capacities?.map(({ capacityBytes }) => capacityBytes));
  if (reported.size > 1)
    caveats.assumptions.add(
      'of several CSIStorageCapacities for a node, the first is scored; the scheduler may take any of them',
    );
  const [capacityBytes = volumeBytes] = reported;
  if (capacityBytes === 0n || requestedBytes > capacityBytes) return 0;
  return MAX_SCORE - Number((requestedBytes * BigInt(MAX_SCORE)) / capacityBytes);
}
