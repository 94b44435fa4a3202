import { podName } from '#agent/decide/pods/pod.ts';
import type { DeviceTaintRule } from '#agent/model/device.ts';
import type {
  AllocatableDevice,
  ClaimSpec,
  ClusterDevices,
  DeviceClaim,
  DeviceClass,
} from '#agent/model/device-allocation.ts';
import type { ObjectFields } from '#agent/observe/files/fields.ts';
import { namespacedName } from '#agent/observe/files/manifest-objects.ts';
import { readToleration } from '#agent/observe/pods/podspec.ts';
import { readDeviceTaintRule, readResourceClaim, readResourceSlice } from './device-objects.ts';
import { readNodeTerms } from './selectors.ts';

/** The API group of each kind of dynamic resource allocation. */
export const DEVICE_KINDS: ReadonlyMap<string, string> = new Map(
  ['ResourceSlice', 'ResourceClaim', 'ResourceClaimTemplate', 'DeviceClass', 'DeviceTaintRule'].map(
    (kind) => [kind, 'resource.k8s.io'],
  ),
);

/** Collects the devices and claims of a snapshot. */
export class DeviceCollector {
  readonly #classes = new Map<string, DeviceClass>();
  readonly #claims = new Map<string, DeviceClaim>();
  readonly #templates = new Map<string, ClaimSpec>();
  readonly #rules: DeviceTaintRule[] = [];
  #hasUnsupportedRule = false;
  /** The newest generation of each pool. */
  readonly #pools = new Map<string, { readonly generation: bigint; readonly devices: AllocatableDevice[] }>();

  /** Adds an object of one of DEVICE_KINDS. Throws InvalidFieldError. */
  add(kind: string, object: ObjectFields): void {
    const id = namespacedName(object, kind);
    const spec = object.map('spec');
    switch (kind) {
      case 'ResourceSlice':
        this.#addSlice(object);
        break;
      case 'ResourceClaim':
        this.#claims.set(podName(id), readClaim(object));
        break;
      case 'ResourceClaimTemplate':
        this.#templates.set(podName(id), readClaimSpec(spec.map('spec')));
        break;
      case 'DeviceClass':
        this.#classes.set(id.name, {
          name: id.name,
          selectors: readSelectors(spec),
          extendedResourceName: spec.text('extendedResourceName'),
        });
        break;
      case 'DeviceTaintRule': {
        const { rule, hasUnknownSelector } = readDeviceTaintRule(object);
        if (hasUnknownSelector) this.#hasUnsupportedRule = true;
        else this.#rules.push(rule);
        break;
      }
    }
  }

  collected(): ClusterDevices {
    return {
      devices: [...this.#pools.keys()].sort().flatMap((key) => this.#pools.get(key)?.devices ?? []),
      classes: this.#classes,
      claims: this.#claims,
      templates: this.#templates,
      rules: this.#rules,
      hasUnsupportedRule: this.#hasUnsupportedRule,
    };
  }

  #addSlice(object: ObjectFields): void {
    const { driver, pool, generation, devices } = readResourceSlice(object);
    const key = `${driver}/${pool}`;
    const known = this.#pools.get(key);
    if (known !== undefined && known.generation > generation) return;
    const newest = known?.generation === generation ? known : { generation, devices: [] };
    this.#pools.set(key, newest);
    const spec = object.map('spec');
    const sliceTerms = readNodeTerms(spec, 'nodeSelector');
    for (const [at, fields] of spec.maps('devices').entries()) {
      const device = devices[at];
      if (device === undefined) continue;
      const body = fields.has('basic') ? fields.map('basic') : fields;
      newest.devices.push({
        ...device,
        nodeTerms: sliceTerms ?? readNodeTerms(body, 'nodeSelector'),
        attributes: readAttributes(body.map('attributes'), driver),
        isDivisible:
          body.items('consumesCounters').length > 0 || body.flag('allowMultipleAllocations') === true,
      });
    }
  }
}

/** An attribute name without a domain is in the driver's domain. */
function readAttributes(attributes: ObjectFields, driver: string): ReadonlyMap<string, string> {
  const literals = new Map<string, string>();
  for (const name of attributes.keys()) {
    const value = attributes.map(name);
    const literal = value.has('string')
      ? `"${value.text('string') ?? ''}"`
      : (value.integer('int', 64) ?? value.flag('bool'))?.toString();
    if (literal !== undefined) literals.set(name.includes('/') ? name : `${driver}/${name}`, literal);
  }
  return literals;
}

function readClaim(object: ObjectFields): DeviceClaim {
  const { devices, reservedFor } = readResourceClaim(object);
  const status = object.map('status');
  const allocation = status.map('allocation');
  const results = allocation.map('devices').maps('results');
  const exclusive = devices.filter((_, at) => results[at]?.flag('adminAccess') !== true);
  return {
    spec: readClaimSpec(object.map('spec')),
    terminating: object.map('metadata').has('deletionTimestamp'),
    allocation: status.has('allocation')
      ? { devices, reservedFor, exclusive, nodeTerms: readNodeTerms(allocation, 'nodeSelector') }
      : undefined,
  };
}

function readClaimSpec(spec: ObjectFields): ClaimSpec {
  const devices = spec.map('devices');
  // Up to v1beta1 the fields of `exactly` are the request's own.
  const requests = devices.maps('requests').map((one) => (one.has('exactly') ? one.map('exactly') : one));
  return {
    requests: requests.map((request) => ({
      className: request.text('deviceClassName') ?? '',
      count: Number(request.integer('count', 64) ?? 1n),
      selectors: readSelectors(request),
      tolerations: request.maps('tolerations').map(readToleration),
    })),
    unsupportedField:
      devices.items('constraints').length > 0
        ? 'constraints'
        : requests.flatMap((one) => unsupportedField(one) ?? [])[0],
  };
}

function unsupportedField(request: ObjectFields): string | undefined {
  if ((request.text('allocationMode') ?? 'ExactCount') !== 'ExactCount') return 'allocationMode';
  if (request.flag('adminAccess') === true) return 'adminAccess';
  return ['firstAvailable', 'capacity'].find((field) => request.has(field));
}

function readSelectors(fields: ObjectFields): readonly string[] {
  return fields.maps('selectors').map((selector) => selector.map('cel').text('expression') ?? '');
}
