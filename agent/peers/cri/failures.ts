import { Failure } from '#agent/exit.ts';
import type { FailedCall } from '../grpc/connection.ts';
import { MAX_RESPONSE_MIB, STATUS, socketProblem, statusOf } from '../grpc/status.ts';
import { notPermitted, unavailable } from '../https.ts';
import type { CriCall } from './wire.ts';

const SOCKET_HINT =
  'correct the path in the pod source cri:SOCKET if it comes from there, or else set runtime.endpoint';

/** The runtime is down, hangs or refuses nodeqos, as opposed to failing with one container. */
export class RuntimeUnreachable extends Failure {}

/** Identifies a call in messages. */
export interface CriCallContext {
  readonly name: string;
  readonly socket: string;
  readonly call: CriCall;
}

/** Classifies a failed call. The runtime's error text is not passed on; it is in the runtime's log. */
export function failedCall(context: CriCallContext, error: unknown): FailedCall {
  const { name, socket, call } = context;
  const unreachable = (failure: Failure): FailedCall => ({ kind: 'unreachable', failure });
  switch (statusOf(error)) {
    case STATUS.notFound:
      return { kind: 'gone' };
    case STATUS.unavailable:
      return unreachable(unreachableSocket(socket, error));
    case STATUS.unimplemented:
      return unreachable(
        unavailable(
          `${name} does not serve CRI runtime.v1; enable its CRI plugin, or upgrade it if it is older than containerd 1.6`,
        ),
      );
    case STATUS.permissionDenied:
    case STATUS.unauthenticated:
      return unreachable(
        notPermitted(`${name} does not allow nodeqos to call ${call}; check its permissions`),
      );
    case STATUS.resourceExhausted:
      return unreachable(
        unavailable(
          `${name} answered ${call} with more than ${MAX_RESPONSE_MIB} MiB; remove its exited containers`,
        ),
      );
    default:
      return { kind: 'error', failure: internalRuntimeError(name, call) };
  }
}

/** An internal error of the runtime. */
export function internalRuntimeError(name: string, call: CriCall): Failure {
  const message = `${name} answered ${call} with an internal error; see its log`;
  return unavailable(message);
}

/** The Failure for a call that timed out. */
export function timedOut(name: string, call: CriCall, deadlineMs: number): Failure {
  return unavailable(
    `${name} did not answer ${call} within ${deadlineMs / 1000} s; if it is only slow, raise runtime.deadline`,
  );
}

function unreachableSocket(socket: string, error: unknown): Failure {
  switch (socketProblem(socket, error)) {
    case 'not-a-socket':
      return unavailable(`${socket} is not a socket; ${SOCKET_HINT}`);
    case 'missing':
      return unavailable(
        `there is no container runtime socket at ${socket}; start the runtime, or ${SOCKET_HINT}`,
      );
    case 'not-permitted':
      return notPermitted(
        `the container runtime's socket ${socket} is not accessible to this user; run nodeqos as root, or add its user to the socket's group`,
      );
    case 'silent':
      return unavailable(
        `no response from the container runtime's socket ${socket}; start the runtime, or ${SOCKET_HINT}`,
      );
  }
}
