import type {
  AllocatedDevice,
  Device,
  DeviceRequest,
  DeviceTaint,
  DeviceTaintRule,
  ResourceClaim,
} from '#agent/model/device.ts';
import { InvalidFieldError, type ObjectFields } from '#agent/observe/files/fields.ts';
import { readToleration } from '#agent/observe/pods/podspec.ts';
import { defined } from '#config/text/defined.ts';
import { deviceTaintEffect } from '../rules/taints/device-taints.ts';

/** The devices of one ResourceSlice, and its pool generation. */
export interface SliceDevices {
  readonly driver: string;
  readonly pool: string;
  readonly generation: bigint;
  readonly devices: readonly Device[];
}

/** Reads a resource.k8s.io ResourceSlice; up to v1beta1 a device's fields are under `basic`. Throws InvalidFieldError. */
export function readResourceSlice(object: ObjectFields): SliceDevices {
  const spec = object.map('spec');
  const driver = required(spec, 'driver');
  const pool = required(spec.map('pool'), 'name');
  const devices = spec.maps('devices').map((device): Device => {
    const nodeName = spec.text('nodeName') ?? device.text('nodeName');
    const body = device.has('basic') ? device.map('basic') : device;
    return {
      driver,
      pool,
      device: required(device, 'name'),
      taints: body.maps('taints').map(readDeviceTaint),
      ...defined({ nodeName }),
    };
  });
  return { driver, pool, generation: spec.map('pool').integer('generation', 64) ?? 0n, devices };
}

/** A rule, and whether its selector uses unsupported fields. */
export interface RuleRead {
  readonly rule: DeviceTaintRule;
  readonly hasUnknownSelector: boolean;
}

const SELECTOR_PARTS = ['driver', 'pool', 'device'] as const;

/** Reads a resource.k8s.io DeviceTaintRule. Throws InvalidFieldError. */
export function readDeviceTaintRule(object: ObjectFields): RuleRead {
  const spec = object.map('spec');
  const selector = spec.map('deviceSelector');
  const parts = SELECTOR_PARTS.flatMap((part) => {
    const text = selector.text(part);
    return text === undefined ? [] : [[part, text] as const];
  });
  return {
    rule: {
      name: required(object.map('metadata'), 'name'),
      ...(spec.has('deviceSelector') ? { selector: Object.fromEntries(parts) } : {}),
      taint: readDeviceTaint(spec.map('taint')),
    },
    hasUnknownSelector: selector
      .keys()
      .some((key) => selector.has(key) && !SELECTOR_PARTS.some((part) => part === key)),
  };
}

/** Reads a resource.k8s.io ResourceClaim with its allocation and its consumers. Throws InvalidFieldError. */
export function readResourceClaim(object: ObjectFields): ResourceClaim {
  const metadata = object.map('metadata');
  const status = object.map('status');
  return {
    namespace: metadata.text('namespace') ?? 'default',
    name: required(metadata, 'name'),
    requests: object.map('spec').map('devices').maps('requests').flatMap(readRequests),
    devices: status.map('allocation').map('devices').maps('results').map(readAllocated),
    reservedFor: status
      .maps('reservedFor')
      .filter((consumer) => consumer.text('resource') === 'pods')
      .map((consumer) => ({ name: required(consumer, 'name'), uid: consumer.text('uid') ?? '' })),
  };
}

/** A request, or each of its alternatives as `request/alternative`. Up to v1beta1 there is no `exactly`. */
function readRequests(request: ObjectFields): readonly DeviceRequest[] {
  const name = request.text('name') ?? '';
  const tolerationsOf = (body: ObjectFields): DeviceRequest['tolerations'] =>
    body.maps('tolerations').map(readToleration);
  const alternatives = request.maps('firstAvailable');
  return alternatives.length > 0
    ? alternatives.map((one) => ({
        name: `${name}/${one.text('name') ?? ''}`,
        tolerations: tolerationsOf(one),
      }))
    : [{ name, tolerations: tolerationsOf(request.has('exactly') ? request.map('exactly') : request) }];
}

function readAllocated(result: ObjectFields): AllocatedDevice {
  return {
    driver: required(result, 'driver'),
    pool: required(result, 'pool'),
    device: required(result, 'device'),
    tolerations: result.maps('tolerations').map(readToleration),
  };
}

function readDeviceTaint(taint: ObjectFields): DeviceTaint {
  const effect = deviceTaintEffect(taint.text('effect') ?? '');
  if (!effect.ok) throw new InvalidFieldError([...taint.path, 'effect'], effect.message);
  return {
    key: required(taint, 'key'),
    value: taint.text('value') ?? '',
    effect: effect.value,
    timeAddedMs: taint.timeMs('timeAdded'),
  };
}

function required(fields: ObjectFields, key: string): string {
  const text = fields.text(key);
  if (text === undefined) throw new InvalidFieldError([...fields.path, key], `a ${key} is missing`);
  return text;
}
