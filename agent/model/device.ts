import type { Toleration } from './pod.ts';

/** Identifies a device; names are unique within a driver's pool. */
export interface DeviceName {
  readonly driver: string;
  readonly pool: string;
  readonly device: string;
}

/** A device taint does nothing, prevents allocation, or also evicts the pods using the device. */
export type DeviceTaintEffect = 'None' | 'NoSchedule' | 'NoExecute';

/** A taint of one device, from its ResourceSlice or a rule. */
export interface DeviceTaint {
  readonly key: string;
  readonly value: string;
  readonly effect: DeviceTaintEffect;
  /** timeAdded in Unix milliseconds, if set. */
  readonly timeAddedMs?: number;
}

/** A device of a ResourceSlice. */
export interface Device extends DeviceName {
  /** Its own taints, in their order. */
  readonly taints: readonly DeviceTaint[];
  /** Its node; absent if several nodes can access it. */
  readonly nodeName?: string;
}

/** A DeviceTaintRule: one more taint for all the devices that it selects. */
export interface DeviceTaintRule {
  readonly name: string;
  /** Every field that is set must match. Absent: no device; empty: every device. */
  readonly selector?: Partial<DeviceName>;
  readonly taint: DeviceTaint;
}

/** A device allocated to a claim, with the tolerations of the claim's request. */
export interface AllocatedDevice extends DeviceName {
  readonly tolerations: readonly Toleration[];
}

/** One request of a ResourceClaim, with only the fields that matter for taints. */
export interface DeviceRequest {
  readonly name: string;
  readonly tolerations: readonly Toleration[];
}

/** A pod that a claim is reserved for. */
interface ClaimConsumer {
  readonly name: string;
  readonly uid: string;
}

/** A ResourceClaim with its allocation. */
export interface ResourceClaim {
  readonly namespace: string;
  readonly name: string;
  readonly requests: readonly DeviceRequest[];
  /** Empty until the claim is allocated. */
  readonly devices: readonly AllocatedDevice[];
  readonly reservedFor: readonly ClaimConsumer[];
}

/** A cluster's devices, taint rules and claims. */
export interface DeviceSnapshot {
  readonly devices: readonly Device[];
  readonly rules: readonly DeviceTaintRule[];
  readonly claims: readonly ResourceClaim[];
}
