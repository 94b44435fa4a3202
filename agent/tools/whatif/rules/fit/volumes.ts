import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type { ClusterStorage, CsiVolume, PersistentVolumeClaim } from '#agent/model/storage.ts';
import { groupedBy, memoized } from '#agent/text/grouped-by.ts';
import type { Cluster } from './cluster.ts';
import { type Caveats, type Filter, podList, resolvable, unresolvable } from './filter.ts';
import { claimsOf, STORAGE_KINDS_HINT, VolumeBinder } from './volume-binding.ts';

/** The filters for a pod's volumes (scheduler: VolumeRestrictions, NodeVolumeLimits, VolumeBinding, VolumeZone). */
export function volumeFilters(pod: SchedulingPod, cluster: Cluster, caveats: Caveats): readonly Filter[] {
  const { storage } = cluster.snapshot;
  // The scheduler ignores inline CSI volumes.
  const disk = pod.inlineStorage?.find((source) => source !== 'csi');
  if (disk !== undefined)
    caveats.unknown('volumes', `conflicts and limits of inline ${disk} volumes are not modelled`);
  for (const name of pod.volumeClaims ?? []) {
    const key = `${pod.namespace}/${name}`;
    if (!storage.claims.has(key))
      caveats.missing('volumes', `PersistentVolumeClaim ${key}`, STORAGE_KINDS_HINT);
  }
  const claims = claimsOf(pod, storage);
  if (claims.length === 0) return [];
  const binder = new VolumeBinder(cluster, claims, caveats);
  return [
    ...claims
      .filter(({ accessModes }) => accessModes.includes('ReadWriteOncePod'))
      .map((claim) => singleUserFilter(claim, cluster)),
    ...[...groupedBy(csiVolumesOf(pod, storage), ({ driver }) => driver)].map(([driver, volumes]) =>
      attachLimitFilter(driver, volumes, cluster, caveats),
    ),
    {
      check: memoized((node: ClusterNode) =>
        binder.bind(node).conflicts.map((text) => unresolvable('volume', () => text)),
      ),
    },
  ];
}

/** A ReadWriteOncePod claim that is in use rules out every node, until its user is preempted. */
function singleUserFilter(claim: PersistentVolumeClaim, cluster: Cluster): Filter {
  const isUser = (pod: SchedulingPod): boolean =>
    pod.namespace === claim.namespace && pod.volumeClaims?.includes(claim.name) === true;
  const users = new Set([...cluster.nodes.values()].flatMap(({ pods }) => pods.filter(isUser)));
  const describe = (): string =>
    `the ReadWriteOncePod claim ${podName(claim)} is in use by ${podList(users)}`;
  return {
    update: (pod, _, delta) => {
      if (delta < 0) users.delete(pod);
      else if (isUser(pod)) users.add(pod);
    },
    check: () => (users.size === 0 ? [] : [resolvable('volume', describe)]),
  };
}

/**
 * Checks a node's attach limit for a CSI driver. A shared volume counts once, and one with a VolumeAttachment counts even after its
 * pod is preempted.
 */
function attachLimitFilter(
  driver: string,
  wanted: readonly CsiVolume[],
  cluster: Cluster,
  caveats: Caveats,
): Filter {
  const { storage } = cluster.snapshot;
  if (storage.csiNodes.size === 0) {
    caveats.assumptions.add('no node limits its number of volumes, since the snapshot contains no CSINode');
    return { check: () => [] };
  }
  const handles = (volumes: readonly CsiVolume[]): readonly string[] =>
    volumes.filter((volume) => volume.driver === driver).map(({ handle }) => handle);
  const handlesOf = memoized((pod: SchedulingPod) => handles(csiVolumesOf(pod, storage)));
  const usersOn = memoized(
    (name: string) => new Set(cluster.nodes.get(name)?.pods.filter((pod) => pod.volumeClaims !== undefined)),
  );
  const attachments = groupedBy(storage.attachments, ({ nodeName }) => nodeName);
  const attachedTo = memoized((name: string) =>
    handles(
      (attachments.get(name) ?? []).flatMap(
        ({ volumeName = '' }) => storage.volumes.get(volumeName)?.csi ?? [],
      ),
    ),
  );
  return {
    update: (pod, { name }, delta) => {
      if (pod.volumeClaims === undefined) return;
      if (delta > 0) usersOn(name).add(pod);
      else usersOn(name).delete(pod);
    },
    check: ({ name }) => {
      const limits = storage.csiNodes.get(name)?.limits;
      if (storage.csiDrivers.get(driver)?.mustBeInstalled === true && limits?.has(driver) !== true) {
        return [resolvable('volume', () => `the CSI driver ${driver} is not installed`)];
      }
      const limit = limits?.get(driver);
      if (limit === undefined) return [];
      const inUse = new Set([...usersOn(name)].flatMap(handlesOf));
      const added = new Set(handles(wanted).filter((handle) => !inUse.has(handle))).size;
      const attached = new Set([...inUse, ...attachedTo(name)]).size;
      return added === 0 || attached + added <= limit
        ? []
        : [
            resolvable(
              'volume-limit',
              () => `volumes of ${driver}: ${added} more requested, ${attached} of ${limit} attached`,
            ),
          ];
    },
  };
}

/** A claim without a volume counts as one future volume of its class's provisioner. */
function csiVolumesOf(pod: SchedulingPod, storage: ClusterStorage): readonly CsiVolume[] {
  return claimsOf(pod, storage).flatMap((claim) => {
    const volume = storage.volumes.get(claim.volumeName ?? '');
    if (volume !== undefined) return volume.csi ?? [];
    const driver = storage.classes.get(claim.storageClassName ?? '')?.provisioner;
    return driver === undefined ? [] : { driver, handle: `claim ${podName(claim)}` };
  });
}
