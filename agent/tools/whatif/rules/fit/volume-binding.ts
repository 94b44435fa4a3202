import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type {
  ClusterStorage,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageCapacity,
  StorageClass,
} from '#agent/model/storage.ts';
import { memoized } from '#agent/text/grouped-by.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import type { Cluster } from './cluster.ts';
import type { Caveats } from './filter.ts';
import { matchesLabelSelector, matchesNodeTerms, nodeTermsText } from './selectors.ts';

export const STORAGE_KINDS_HINT = 'pvc,pv,storageclasses,csinodes';

const SMALLEST_FIRST = orderedBy<PersistentVolume | PersistentVolumeClaim>(
  byNumber(({ sizeBytes }) => sizeBytes),
  byText(({ name }) => name),
);

/** The pod's claims that the snapshot contains, in the order in which volumes are matched to them. */
export function claimsOf(
  { namespace, volumeClaims = [] }: SchedulingPod,
  storage: ClusterStorage,
): readonly PersistentVolumeClaim[] {
  return volumeClaims
    .flatMap((name) => storage.claims.get(`${namespace}/${name}`) ?? [])
    .sort(SMALLEST_FIRST);
}

/** Where an unbound claim gets its storage on a node: from an existing volume, or from one of the capacities that its driver reports. */
export interface StorageSource {
  readonly claim: PersistentVolumeClaim;
  readonly volume?: PersistentVolume;
  readonly capacities?: readonly StorageCapacity[];
}

/** What the pod's claims have been given on one node so far. */
interface Binding {
  readonly taken: Set<PersistentVolume>;
  readonly sources: StorageSource[];
}

/** Decides whether a node can reach a pod's bound volumes, and find or provision one for each of its other claims. */
export class VolumeBinder {
  readonly #storage: ClusterStorage;
  readonly #nodes: readonly ClusterNode[];
  readonly #claims: readonly PersistentVolumeClaim[];
  readonly #caveats: Caveats;
  readonly #isScored: boolean;
  /** The volumes that pods ahead in the queue have bound. */
  readonly #assumedVolumes = new Map<PersistentVolumeClaim, PersistentVolume>();
  readonly #assumedNodes = new Map<PersistentVolumeClaim, string>();
  readonly #candidatesFor = memoized((claim: PersistentVolumeClaim) =>
    candidateVolumes(claim, this.#storage),
  );

  constructor(cluster: Cluster, claims: readonly PersistentVolumeClaim[], caveats: Caveats) {
    this.#storage = cluster.snapshot.storage;
    this.#nodes = cluster.snapshot.nodes;
    this.#claims = claims;
    this.#caveats = caveats;
    this.#isScored = cluster.rules.scoresStorage;
    if (claims.every(({ volumeName }) => volumeName !== undefined)) return;
    for (const pod of cluster.assumed) {
      const node = cluster.nodes.get(pod.nodeName ?? '')?.node;
      if (node !== undefined) for (const claim of claimsOf(pod, this.#storage)) this.#assume(claim, node);
    }
    this.#reportSharedClaims(cluster);
  }

  /** One message for each claim that cannot be used on the node, and the sources of storage for the others. */
  bind(node: ClusterNode): {
    readonly conflicts: readonly string[];
    readonly sources: readonly StorageSource[];
  } {
    const binding: Binding = { taken: new Set(this.#assumedVolumes.values()), sources: [] };
    const conflicts = this.#claims.flatMap((claim) => {
      const conflict = this.#conflict(claim, node, binding);
      return conflict === undefined ? [] : `the volume claim ${podName(claim)} ${conflict}`;
    });
    if (binding.sources.length > 0 && !this.#isScored) this.#caveats.assumptions.add(NOT_SCORED);
    return { conflicts, sources: binding.sources };
  }

  /** Records an unknown for each unbound claim shared with a pod ahead, since its provisioner decides which nodes reach the volume. */
  #reportSharedClaims({ nodes }: Cluster): void {
    const nominated = [...nodes.values()].flatMap((node) => node.nominated).filter(isNewlyNominated);
    const awaited = new Set(nominated.flatMap((pod) => claimsOf(pod, this.#storage)));
    for (const claim of this.#claims.filter(({ volumeName }) => volumeName === undefined)) {
      if (!awaited.has(claim) && !this.#assumedNodes.has(claim)) continue;
      const detail = `it shares the claim ${podName(claim)} with a pod ahead, and the nodes that will reach its volume are not known yet`;
      this.#caveats.unknown('volumes', detail, awaited.has(claim) ? 'either' : 'helps');
    }
  }

  #assume(claim: PersistentVolumeClaim, node: ClusterNode): void {
    if (claim.volumeName !== undefined || this.#assumedVolumes.has(claim)) return;
    const volume = this.#freeVolume(claim, node, new Set(this.#assumedVolumes.values()));
    if (volume === undefined) this.#assumedNodes.set(claim, node.name);
    else this.#assumedVolumes.set(claim, volume);
  }

  #conflict(claim: PersistentVolumeClaim, node: ClusterNode, binding: Binding): string | undefined {
    if (claim.terminating) return 'is being deleted';
    if (claim.phase === 'Lost') return 'has lost its volume';
    if (claim.volumeName !== undefined && claim.phase === 'Pending')
      return `is not bound to ${claim.volumeName} yet`;
    const volumeName = claim.volumeName ?? this.#assumedVolumes.get(claim)?.name;
    if (volumeName === undefined) return this.#unboundConflict(claim, node, binding);
    const volume = this.#storage.volumes.get(volumeName);
    if (volume !== undefined) return boundConflict(volume, node);
    this.#caveats.missing('volumes', `PersistentVolume ${volumeName}`, STORAGE_KINDS_HINT);
    return undefined;
  }

  #unboundConflict(claim: PersistentVolumeClaim, node: ClusterNode, binding: Binding): string | undefined {
    if (claim.storageClassName === undefined) return this.#classlessConflict(claim);
    const storageClass = this.#storage.classes.get(claim.storageClassName);
    if (storageClass === undefined) {
      this.#caveats.missing('volumes', `StorageClass ${claim.storageClassName}`, STORAGE_KINDS_HINT);
      return undefined;
    }
    if (!storageClass.waitsForConsumer)
      return isNew(claim)
        ? this.#immediateConflict(claim, storageClass)
        : 'is not bound yet, and its StorageClass binds before scheduling';
    const selectedNode = claim.selectedNode ?? this.#assumedNodes.get(claim);
    if (selectedNode !== undefined && selectedNode !== node.name)
      return `is being provisioned for ${selectedNode}`;
    const volume = selectedNode === undefined ? this.#freeVolume(claim, node, binding.taken) : undefined;
    if (volume === undefined) return this.#provisioningConflict(claim, storageClass, node, binding);
    binding.taken.add(volume);
    binding.sources.push({ claim, volume });
    return undefined;
  }

  #classlessConflict(claim: PersistentVolumeClaim): string | undefined {
    if (isNew(claim) && this.#candidatesFor(claim).length > 0) return this.#immediateConflict(claim);
    if (!isNew(claim) || !claim.takesDefaultClass || this.#storage.classes.size > 0)
      return 'is not bound yet, and names no StorageClass';
    this.#caveats.missing('volumes', 'default StorageClass', STORAGE_KINDS_HINT);
    return undefined;
  }

  /** A new claim with Immediate binding is bound within seconds, to a volume that may be in any zone. */
  #immediateConflict(claim: PersistentVolumeClaim, storageClass?: StorageClass): string | undefined {
    const existing = this.#candidatesFor(claim);
    if (existing.length === 0 && storageClass?.provisioner === undefined)
      return 'has no available volume, and its StorageClass has no provisioner';
    const mayBeOutOfReach =
      existing.length > 0
        ? existing.some((volume) => this.#nodes.some((node) => boundConflict(volume, node) !== undefined))
        : storageClass?.nodeTerms !== undefined ||
          new Set(this.#nodes.map(({ labels }) => labels.get(`${STABLE_PREFIX}zone`))).size > 1;
    if (mayBeOutOfReach)
      this.#caveats.unknown(
        'volumes',
        `the new claim ${podName(claim)} is bound before scheduling, to a volume that only some nodes may reach (create the claim first)`,
      );
    else this.#caveats.assumptions.add('new claims are bound at once, to volumes that every node can reach');
    return undefined;
  }

  #freeVolume(
    claim: PersistentVolumeClaim,
    node: ClusterNode,
    taken: ReadonlySet<PersistentVolume>,
  ): PersistentVolume | undefined {
    return this.#candidatesFor(claim).find((volume) => !taken.has(volume) && isReachable(volume, node));
  }

  #provisioningConflict(
    claim: PersistentVolumeClaim,
    { name, provisioner, nodeTerms }: StorageClass,
    node: ClusterNode,
    { sources }: Binding,
  ): string | undefined {
    if (provisioner === undefined)
      return `has no available volume on this node, and StorageClass ${name} has no provisioner`;
    if (nodeTerms !== undefined && !matchesNodeTerms(nodeTerms, node))
      return `can only be provisioned in ${nodeTermsText(nodeTerms)}`;
    const { csiDrivers, capacities } = this.#storage;
    if (csiDrivers.size === 0)
      this.#caveats.assumptions.add(
        'there is storage capacity everywhere, since the snapshot contains no CSIDriver',
      );
    if (csiDrivers.get(provisioner)?.reportsCapacity !== true) return undefined;
    if (capacities.length === 0) {
      this.#caveats.missing('volumes', 'CSIStorageCapacity', 'csistoragecapacities');
      return undefined;
    }
    const sufficient = capacities.filter(
      ({ storageClassName, maxVolumeBytes, nodeSelector }) =>
        storageClassName === name &&
        maxVolumeBytes !== undefined &&
        maxVolumeBytes >= claim.sizeBytes &&
        nodeSelector !== undefined &&
        matchesLabelSelector(nodeSelector, node.labels),
    );
    sources.push({ claim, capacities: sufficient });
    return sufficient.length > 0
      ? undefined
      : `exceeds the free capacity of StorageClass ${name} on this node`;
  }
}

/** Whether the pod was nominated in this simulation, rather than in the snapshot. */
function isNewlyNominated({ nominatedNodeName }: SchedulingPod): boolean {
  return nominatedNodeName === undefined;
}

/** A claim without a phase comes from a manifest, since the API server gives every claim one. */
function isNew({ phase }: PersistentVolumeClaim): boolean {
  return phase === undefined;
}

const NOT_SCORED =
  'free storage does not affect the score of a node (from 1.37 it does: StorageCapacityScoring)';

/** The volumes that a claim could bind, smallest first. If a volume is reserved for the claim, no unreserved one is considered. */
function candidateVolumes(
  claim: PersistentVolumeClaim,
  { volumes }: ClusterStorage,
): readonly PersistentVolume[] {
  const suitable = [...volumes.values()].filter(
    (volume) =>
      !volume.terminating &&
      volume.storageClassName === claim.storageClassName &&
      volume.attributesClassName === claim.attributesClassName &&
      volume.volumeMode === claim.volumeMode &&
      volume.sizeBytes >= claim.sizeBytes,
  );
  const reserved = suitable.filter((volume) => volume.claim === podName(claim));
  if (reserved.length > 0) return reserved;
  return suitable
    .filter(
      (volume) =>
        volume.claim === undefined &&
        (volume.phase ?? 'Available') === 'Available' &&
        (claim.selector === undefined || matchesLabelSelector(claim.selector, volume.labels)) &&
        claim.accessModes.every((mode) => volume.accessModes.includes(mode)),
    )
    .sort(SMALLEST_FIRST);
}

function isReachable({ nodeTerms }: PersistentVolume, node: ClusterNode): boolean {
  return nodeTerms === undefined || matchesNodeTerms(nodeTerms, node);
}

const BETA_PREFIX = 'failure-domain.beta.kubernetes.io/';
const STABLE_PREFIX = 'topology.kubernetes.io/';
const ZONE_LABELS = [BETA_PREFIX, STABLE_PREFIX].flatMap((prefix) => [`${prefix}zone`, `${prefix}region`]);

/**
 * Why a node cannot use a bound volume. Older volumes name their zones in labels, separated by `__`, which do not restrict a node
 * that has no zone label.
 */
function boundConflict(volume: PersistentVolume, node: ClusterNode): string | undefined {
  const needs = (where: string): string => `is bound to ${volume.name}, which needs ${where}`;
  if (!isReachable(volume, node)) return needs(nodeTermsText(volume.nodeTerms ?? []));
  if (!ZONE_LABELS.some((key) => node.labels.has(key))) return undefined;
  for (const key of ZONE_LABELS) {
    const zones = volume.labels.get(key)?.split('__');
    const zone = node.labels.get(key) ?? node.labels.get(key.replace(BETA_PREFIX, STABLE_PREFIX));
    if (zones?.includes(zone ?? '') === false) return needs(`${key} in (${zones.join(',')})`);
  }
  return undefined;
}
