import type {
  Container,
  ContainerId,
  ContainerType,
  HostPort,
  ResourceRequirements,
  StatusRequests,
} from '#agent/model/pod.ts';
import { runtimeOfScheme } from '#cgroup/tree/runtimes.ts';
import { InvalidFieldError, type ObjectFields } from '../files/fields.ts';
import { readContainerPast } from './past-status.ts';

/**
 * The containers of a pod in the order of the model: init containers and sidecars as in the spec, regular ones,
 * ephemeral ones, each with what its status says. Ephemeral containers have no resources (the API forbids them any).
 */
export function readContainers(spec: ObjectFields, status: ObjectFields): readonly Container[] {
  const init = statusesByName(status.maps('initContainerStatuses'));
  const regular = statusesByName(status.maps('containerStatuses'));
  const ephemeral = statusesByName(status.maps('ephemeralContainerStatuses'));
  // Unlike a spread, concat allocates no spare capacity.
  return spec
    .maps('initContainers')
    .map((container) => containerOf(container, initType(container), init))
    .concat(
      spec.maps('containers').map((container) => containerOf(container, 'regular', regular)),
      spec.maps('ephemeralContainers').map((container) => containerOf(container, 'ephemeral', ephemeral)),
    );
}

/** The facts taken from a container's status. */
interface ContainerStatus {
  readonly containerId: ContainerId | undefined;
  readonly terminated: boolean;
  readonly isWaiting: boolean;
  readonly requests: StatusRequests;
  readonly past: Container['past'];
}

/** Objects are filled in rather than spread together, which would dominate the cost of reading a large cluster. */
type Unfinished<T> = { -readonly [key in keyof T]: T[key] };

function initType(container: ObjectFields): ContainerType {
  return container.text('restartPolicy') === 'Always' ? 'sidecar' : 'init';
}

function containerOf(
  container: ObjectFields,
  type: ContainerType,
  statuses: ReadonlyMap<string, ContainerStatus>,
): Container {
  const name = container.text('name') ?? '';
  const resources = container.map('resources');
  const requests = resources.quantities('requests');
  const limits = resources.quantities('limits');
  const declared = type === 'ephemeral' ? NO_RESOURCES : { requests, limits };
  const status = statuses.get(name);
  const read: Unfinished<Container> = {
    name,
    type,
    requests: declared.requests,
    limits: declared.limits,
    terminated: status?.terminated ?? false,
  };
  if (status?.containerId !== undefined) read.containerId = status.containerId;
  if (status?.isWaiting === true) read.isWaiting = true;
  if (status?.past !== undefined) read.past = status.past;
  return Object.assign(read, status?.requests);
}

const NO_STATUSES: ReadonlyMap<string, ContainerStatus> = new Map();

function statusesByName(statuses: readonly ObjectFields[]): ReadonlyMap<string, ContainerStatus> {
  if (statuses.length === 0) return NO_STATUSES;
  const byName = new Map<string, ContainerStatus>();
  for (const status of statuses) byName.set(status.text('name') ?? '', statusOf(status));
  return byName;
}

function statusOf(status: ObjectFields): ContainerStatus {
  const containerId = containerIdOf(status.text('containerID') ?? '');
  const state = status.map('state');
  const terminated = state.has('terminated');
  const isWaiting = !terminated && state.has('waiting');
  const requests = readStatusRequests(status);
  return { containerId, terminated, isWaiting, requests, past: readContainerPast(status) };
}

/** `runtime://id` of a status; undefined if it names none or the ID could not be part of a file name. */
function containerIdOf(text: string): ContainerId | undefined {
  const [, runtime, id] = /^([^:]+):\/\/([A-Za-z0-9][A-Za-z0-9_.-]*)$/.exec(text) ?? [];
  if (runtime === undefined || id === undefined) {
    return undefined;
  }
  return { runtime: runtimeOfScheme(runtime), id };
}

const NO_RESOURCES: ResourceRequirements = { requests: new Map(), limits: new Map() };

/** The allocated and actual resources in a container or pod status; empty maps are omitted. Throws InvalidFieldError. */
export function readStatusRequests(status: ObjectFields): StatusRequests {
  const allocatedRequests = status.quantities('allocatedResources');
  const resources = status.map('resources');
  const actualRequests = resources.quantities('requests');
  const actualLimits = resources.quantities('limits');
  const read: Unfinished<StatusRequests> = {};
  if (allocatedRequests.size > 0) read.allocatedRequests = allocatedRequests;
  if (actualRequests.size > 0) read.actualRequests = actualRequests;
  if (actualLimits.size > 0) read.actualLimits = actualLimits;
  return read;
}

/** Why the kubelet has not granted a resize: Infeasible or Deferred; undefined if none is pending. */
export function pendingResizeReason(status: ObjectFields): string | undefined {
  const pending = status.maps('conditions').find((one) => one.text('type') === 'PodResizePending');
  return pending?.text('reason');
}

export function isResizeInProgress(status: ObjectFields): boolean {
  return status.maps('conditions').some((one) => one.text('type') === 'PodResizeInProgress');
}

/**
 * The host ports of regular containers and sidecars; with hostNetwork every port is a host port (API defaulting). Throws
 * InvalidFieldError for an invalid port in any container.
 */
export function readHostPorts(spec: ObjectFields): readonly HostPort[] {
  const isOnHostNetwork = spec.flag('hostNetwork') === true;
  const taken: HostPort[] = [];
  for (const container of spec.maps('initContainers')) {
    const lasts = container.text('restartPolicy') === 'Always';
    for (const port of portsOf(container, isOnHostNetwork)) if (lasts) taken.push(port);
  }
  for (const container of spec.maps('containers')) taken.push(...portsOf(container, isOnHostNetwork));
  return taken;
}

function portsOf(container: ObjectFields, isOnHostNetwork: boolean): readonly HostPort[] {
  const ports: HostPort[] = [];
  for (const port of container.maps('ports')) {
    const containerPort = numberOf(port, 'containerPort', 1);
    const declared = numberOf(port, 'hostPort', 0) ?? 0;
    const taken = declared === 0 && isOnHostNetwork ? (containerPort ?? 0) : declared;
    if (taken !== 0) ports.push(hostPort(port, taken));
  }
  return ports;
}

/** A host port of 0 is none; a container's own port cannot be 0. */
function numberOf(port: ObjectFields, key: 'containerPort' | 'hostPort', lowest: 0 | 1): number | undefined {
  const declared = port.integer(key, 32);
  if (declared === undefined) return undefined;
  if (declared < BigInt(lowest) || declared > HIGHEST_PORT) {
    const message = `${declared} is not a port; write a number from 1 to ${HIGHEST_PORT}`;
    throw new InvalidFieldError([...port.path, key], message);
  }
  return Number(declared);
}

const HIGHEST_PORT = 65_535n;

function hostPort(fields: ObjectFields, port: number): HostPort {
  return { protocol: fields.text('protocol') ?? 'TCP', hostIp: fields.text('hostIP') ?? '0.0.0.0', port };
}
