import type { Device, DeviceName, DeviceTaintRule, ResourceClaim } from './device.ts';
import type { Toleration } from './pod.ts';
import type { NodeSelectorTerm } from './selector.ts';

/** A device, with the properties that its allocation depends on. */
export interface AllocatableDevice extends Device {
  /** The nodes that can reach a device without `nodeName`; undefined for all. */
  readonly nodeTerms: readonly NodeSelectorTerm[] | undefined;
  /** String, integer and boolean attributes by `domain/name`, each as a CEL literal. */
  readonly attributes: ReadonlyMap<string, string>;
  /** It is partitioned, or can be allocated several times. */
  readonly isDivisible: boolean;
}

/** A request for an exact number of devices. */
export interface ExactRequest {
  readonly className: string;
  readonly count: number;
  /** CEL expressions. */
  readonly selectors: readonly string[];
  readonly tolerations: readonly Toleration[];
}

/** The spec of a ResourceClaim or its template. */
export interface ClaimSpec {
  readonly requests: readonly ExactRequest[];
  /** The first field that makes it more than a list of exact requests. */
  readonly unsupportedField: string | undefined;
}

export interface ClaimAllocation extends Pick<ResourceClaim, 'devices' | 'reservedFor'> {
  /** The nodes that can use it; undefined for all. */
  readonly nodeTerms: readonly NodeSelectorTerm[] | undefined;
  /** The allocated devices, except those with admin access, which stay available to other claims. */
  readonly exclusive: readonly DeviceName[];
}

export interface DeviceClaim {
  readonly spec: ClaimSpec;
  readonly terminating: boolean;
  readonly allocation: ClaimAllocation | undefined;
}

export interface DeviceClass {
  readonly name: string;
  readonly selectors: readonly string[];
  readonly extendedResourceName: string | undefined;
}

/** The objects of dynamic resource allocation in a snapshot. Claims and templates are keyed by `namespace/name`. */
export interface ClusterDevices {
  readonly devices: readonly AllocatableDevice[];
  readonly classes: ReadonlyMap<string, DeviceClass>;
  readonly claims: ReadonlyMap<string, DeviceClaim>;
  readonly templates: ReadonlyMap<string, ClaimSpec>;
  readonly rules: readonly DeviceTaintRule[];
  /** A DeviceTaintRule selects by more than driver, pool and device. */
  readonly hasUnsupportedRule: boolean;
}
