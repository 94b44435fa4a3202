import { socketPath } from '#agent/observe/node/runtime-socket.ts';
import type { Clock } from '#agent/ports.ts';
import type { RuntimeAccess } from '#config/nodeqos/settings.ts';
import { type GrpcCallResult, GrpcConnection } from '../grpc/connection.ts';
import { failedCall, internalRuntimeError, RuntimeUnreachable, timedOut } from './failures.ts';
import {
  type ContainerDetail,
  containerDetailOf,
  containersOf,
  type RuntimeContainer,
  type RuntimeVersion,
  type Sandbox,
  type SandboxDetail,
  sandboxDetailOf,
  sandboxesOf,
} from './messages.ts';
import { CRI_DECODING_OPTIONS, CRI_SERVICE, type CriCall, type CriResponse, criDescriptor } from './wire.ts';

/** A container runtime client. Every call throws Failure: 69 if it is unreachable or fails, 77 if not permitted. */
export interface CriClient {
  /** For messages, such as `the container runtime at /run/containerd/containerd.sock`. */
  readonly name: string;
  readonly socket: string;
  /** The timeout of one call. */
  readonly deadlineMs: number;
  version(signal: AbortSignal): Promise<RuntimeVersion>;
  sandboxes(signal: AbortSignal): Promise<readonly Sandbox[]>;
  containers(signal: AbortSignal): Promise<readonly RuntimeContainer[]>;
  /** `gone`: there is no such sandbox. `unknown`: the runtime could not say. */
  sandboxDetail(id: string, signal: AbortSignal): Promise<SandboxDetail | 'gone' | 'unknown'>;
  containerDetail(id: string, signal: AbortSignal): Promise<ContainerDetail | 'gone' | 'unknown'>;
  /** Signals the container and kills it after the grace period; resolves when it has exited. A missing one is not an error. */
  stopContainer(id: string, graceSeconds: number, signal: AbortSignal): Promise<void>;
  /** Stops what is left in a sandbox and tears down its network. containerd kills at once, CRI-O after a grace period. */
  stopSandbox(id: string, signal: AbortSignal): Promise<void>;
  /** Removes a sandbox, its containers and their files. */
  removeSandbox(id: string, signal: AbortSignal): Promise<void>;
  /** Closes the connection; a later call reconnects. */
  close(): void;
}

export interface CriClientOptions {
  /** A path, or a unix: URL. */
  readonly socket: string;
  readonly access: Pick<RuntimeAccess, 'deadlineMs'>;
  readonly clock: Clock;
}

const MS_PER_SECOND = 1000;
/**
 * The grace period that CRI-O grants in StopPodSandbox. Calls deliberately carry no gRPC deadline: CRI-O would use the whole
 * deadline as the grace period (stopTimeoutFromContext), and kill just as the call expires.
 */
const SANDBOX_GRACE_MS = 10_000;

/** A client of CRI runtime.v1. Nothing is loaded and nothing connected before the first call. */
export function criClient({ socket: endpoint, access, clock }: CriClientOptions): CriClient {
  const { deadlineMs } = access;
  const socket = socketPath(endpoint) ?? endpoint;
  const name = `the container runtime at ${socket}`;
  const connection = new GrpcConnection<CriCall>({
    socket,
    clock,
    service: { name: CRI_SERVICE, descriptor: criDescriptor(), reading: CRI_DECODING_OPTIONS },
    failed: (call, error) => failedCall({ name, socket, call }, error),
    timedOut: (call, afterMs) => timedOut(name, call, afterMs),
  });

  const called = <C extends CriCall>(call: C, request: object, signal: AbortSignal, graceMs = 0) =>
    connection.call<CriResponse<C>>({ call, request, deadlineMs: deadlineMs + graceMs, signal });
  /** A call without a filter or ID. */
  const whole = async <C extends CriCall>(call: C, signal: AbortSignal): Promise<CriResponse<C>> => {
    const answer = await called(call, {}, signal);
    if (answer.kind === 'answer') return answer.response;
    throw answer.kind === 'gone' ? internalRuntimeError(name, call) : answer.failure;
  };
  const orUnknown = <R, D>(answer: GrpcCallResult<R>, read: (response: R) => D): D | 'gone' | 'unknown' => {
    if (answer.kind === 'unreachable') throw answer.failure;
    if (answer.kind === 'answer') return read(answer.response);
    return answer.kind === 'gone' ? 'gone' : 'unknown';
  };
  const done = (answer: GrpcCallResult<object>): void => {
    if (answer.kind === 'unreachable')
      throw new RuntimeUnreachable(answer.failure.status, answer.failure.message);
    if (answer.kind === 'error') throw answer.failure;
  };

  return {
    name,
    socket,
    deadlineMs,
    version: async (signal) => {
      const version = await whole('Version', signal);
      return { name: version.runtime_name, version: version.runtime_version };
    },
    sandboxes: async (signal) => sandboxesOf(await whole('ListPodSandbox', signal)),
    containers: async (signal) => containersOf(await whole('ListContainers', signal)),
    sandboxDetail: async (id, signal) => {
      const request = { pod_sandbox_id: id, verbose: true };
      const answer = await called('PodSandboxStatus', request, signal);
      return orUnknown(answer, sandboxDetailOf);
    },
    containerDetail: async (id, signal) => {
      const request = { container_id: id, verbose: true };
      const answer = await called('ContainerStatus', request, signal);
      return orUnknown(answer, containerDetailOf);
    },
    stopContainer: async (id, graceSeconds, signal) => {
      const request = { container_id: id, timeout: Math.ceil(graceSeconds) };
      done(await called('StopContainer', request, signal, graceSeconds * MS_PER_SECOND));
    },
    stopSandbox: async (id, signal) => {
      done(await called('StopPodSandbox', { pod_sandbox_id: id }, signal, SANDBOX_GRACE_MS));
    },
    removeSandbox: async (id, signal) => {
      done(await called('RemovePodSandbox', { pod_sandbox_id: id }, signal));
    },
    close: () => {
      connection.close();
    },
  };
}
