import type { LabelSelector, Labels, NodeSelectorTerm } from './selector.ts';

/** A volume as a CSI driver knows it; the unit of a node's attach limit. */
export interface CsiVolume {
  readonly driver: string;
  readonly handle: string;
}

/** The properties that must match between a claim and the volume that it binds. */
export interface VolumeProperties {
  readonly storageClassName: string | undefined;
  readonly attributesClassName: string | undefined;
  readonly accessModes: readonly string[];
  readonly volumeMode: string;
  readonly sizeBytes: bigint;
  readonly phase: string | undefined;
  readonly terminating: boolean;
}

export interface PersistentVolumeClaim extends VolumeProperties {
  readonly namespace: string;
  readonly name: string;
  readonly volumeName: string | undefined;
  readonly selector: LabelSelector | undefined;
  /** The node for which provisioning has already begun. */
  readonly selectedNode: string | undefined;
  /** It has no storageClassName, not even an empty one, so the default class applies. */
  readonly takesDefaultClass: boolean;
}

export interface PersistentVolume extends VolumeProperties {
  readonly name: string;
  readonly labels: Labels;
  /** Undefined if every node can reach it. */
  readonly nodeTerms: readonly NodeSelectorTerm[] | undefined;
  /** `namespace/name` of the claim that it is bound to or reserved for. */
  readonly claim: string | undefined;
  readonly csi: CsiVolume | undefined;
}

export interface StorageClass {
  readonly name: string;
  /** Undefined if its volumes are created by hand. */
  readonly provisioner: string | undefined;
  readonly waitsForConsumer: boolean;
  /** Of several default classes the newest counts. Undefined for any other class. */
  readonly defaultSinceMs: number | undefined;
  /** allowedTopologies; undefined allows every node. */
  readonly nodeTerms: readonly NodeSelectorTerm[] | undefined;
}

export interface CsiNode {
  readonly name: string;
  /** The attach limit of each installed driver; undefined if it has none. */
  readonly limits: ReadonlyMap<string, number | undefined>;
}

export interface CsiDriver {
  readonly name: string;
  readonly reportsCapacity: boolean;
  /** preventPodSchedulingIfMissing. */
  readonly mustBeInstalled: boolean;
}

/** A CSIStorageCapacity: the largest volume that can be provisioned for some nodes. */
export interface StorageCapacity {
  readonly storageClassName: string | undefined;
  readonly nodeSelector: LabelSelector | undefined;
  readonly maxVolumeBytes: bigint | undefined;
  /** The free storage in all. */
  readonly capacityBytes: bigint | undefined;
}

export interface VolumeAttachment {
  readonly nodeName: string | undefined;
  readonly volumeName: string | undefined;
}

/** The storage objects of a snapshot. Maps are keyed by name, claims by `namespace/name`. */
export interface ClusterStorage {
  readonly claims: ReadonlyMap<string, PersistentVolumeClaim>;
  readonly volumes: ReadonlyMap<string, PersistentVolume>;
  readonly classes: ReadonlyMap<string, StorageClass>;
  readonly csiNodes: ReadonlyMap<string, CsiNode>;
  readonly csiDrivers: ReadonlyMap<string, CsiDriver>;
  readonly capacities: readonly StorageCapacity[];
  readonly attachments: readonly VolumeAttachment[];
}
