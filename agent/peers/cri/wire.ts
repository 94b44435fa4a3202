import { type Descriptor, type Messages, many, mapOf, one, serviceDescriptor } from '../grpc/descriptor.ts';

/**
 * The CRI runtime.v1 messages and fields that nodeqos uses; other fields on the wire are ignored. Field numbers are those
 * of k8s.io/cri-api, runtime/v1/api.proto.
 */
export const CRI_MESSAGES = {
  VersionRequest: { version: one('string', 1) },
  VersionResponse: { runtime_name: one('string', 2), runtime_version: one('string', 3) },

  ListPodSandboxRequest: {},
  ListPodSandboxResponse: { items: many('PodSandbox', 1) },
  PodSandbox: {
    id: one('string', 1),
    metadata: one('PodSandboxMetadata', 2),
    state: one('int32', 3),
    created_at: one('int64', 4),
    labels: mapOf('string', 5),
    annotations: mapOf('string', 6),
  },
  PodSandboxMetadata: {
    name: one('string', 1),
    uid: one('string', 2),
    namespace: one('string', 3),
    attempt: one('uint32', 4),
  },

  PodSandboxStatusRequest: { pod_sandbox_id: one('string', 1), verbose: one('bool', 2) },
  PodSandboxStatusResponse: { status: one('PodSandboxStatus', 1), info: mapOf('string', 2) },
  PodSandboxStatus: { linux: one('LinuxPodSandboxStatus', 6) },
  LinuxPodSandboxStatus: { namespaces: one('Namespace', 1) },
  Namespace: { options: one('NamespaceOption', 2) },
  NamespaceOption: { network: one('int32', 1) },

  ListContainersRequest: {},
  ListContainersResponse: { containers: many('Container', 1) },
  Container: {
    id: one('string', 1),
    pod_sandbox_id: one('string', 2),
    metadata: one('ContainerMetadata', 3),
    state: one('int32', 6),
    created_at: one('int64', 7),
    annotations: mapOf('string', 9),
  },
  ContainerMetadata: { name: one('string', 1), attempt: one('uint32', 2) },

  ContainerStatusRequest: { container_id: one('string', 1), verbose: one('bool', 2) },
  ContainerStatusResponse: { status: one('ContainerStatus', 1), info: mapOf('string', 2) },
  ContainerStatus: { resources: one('ContainerResources', 16) },
  ContainerResources: { linux: one('LinuxContainerResources', 1) },
  LinuxContainerResources: {
    cpu_period: one('int64', 1),
    cpu_quota: one('int64', 2),
    memory_limit_in_bytes: one('int64', 4),
  },

  StopContainerRequest: { container_id: one('string', 1), timeout: one('int64', 2) },
  StopContainerResponse: {},
  StopPodSandboxRequest: { pod_sandbox_id: one('string', 1) },
  StopPodSandboxResponse: {},
  RemovePodSandboxRequest: { pod_sandbox_id: one('string', 1) },
  RemovePodSandboxResponse: {},
} satisfies Messages;

type Table = typeof CRI_MESSAGES;
type Scalars = { string: string; bool: boolean; int32: number; uint32: number; int64: string };

/** A message of the table as the library decodes it with CRI_DECODING_OPTIONS. An absent nested message is null. */
export type CriMessage<Name extends keyof Table> = {
  readonly [K in keyof Table[Name]]: Decoded<Table[Name][K]>;
};

type Decoded<Field> = Field extends { type: infer Name extends keyof Table }
  ? Field extends { rule: 'repeated' }
    ? readonly CriMessage<Name>[]
    : CriMessage<Name> | null
  : Field extends { type: infer Name extends keyof Scalars }
    ? Field extends { keyType: 'string' }
      ? Readonly<Record<string, Scalars[Name]>>
      : Scalars[Name]
    : never;

export type CriResponse<Call extends CriCall> = CriMessage<`${Call}Response`>;

/** The calls of RuntimeService that nodeqos makes; each takes NAMERequest and returns NAMEResponse. */
const CRI_CALLS = [
  'Version',
  'ListPodSandbox',
  'PodSandboxStatus',
  'ListContainers',
  'ContainerStatus',
  'StopContainer',
  'StopPodSandbox',
  'RemovePodSandbox',
] as const;

export type CriCall = (typeof CRI_CALLS)[number];

/** The service's name on the wire. */
export const CRI_SERVICE = 'runtime.v1.RuntimeService';

/** Decoding options: field names as above, defaults filled in, 64-bit integers as strings, enums as numbers. */
export const CRI_DECODING_OPTIONS = { keepCase: true, defaults: true, longs: String } as const;

/** The description of the service, with these calls and messages. */
export function criDescriptor(
  calls: readonly string[] = CRI_CALLS,
  messages: Messages = CRI_MESSAGES,
): Descriptor {
  const methods = calls.map(
    (name) => [name, { requestType: `${name}Request`, responseType: `${name}Response` }] as const,
  );
  return serviceDescriptor(CRI_SERVICE, Object.fromEntries(methods), messages);
}
