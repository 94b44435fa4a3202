import { statSync } from 'node:fs';
import { errorCode, isPermission } from '#cgroup/disk/system-error.ts';

/** The maximum response size, the same as the kubelet's. */
export const MAX_RESPONSE_MIB = 16;

/** The gRPC status codes that nodeqos distinguishes (grpc.io, Status Codes). */
export const STATUS = {
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  unimplemented: 12,
  unavailable: 14,
  unauthenticated: 16,
} as const;

export function statusOf(error: unknown): number | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined;
  return typeof error.code === 'number' ? error.code : undefined;
}

/**
 * Finds out why a socket is unreachable. Missing permission is detected from the error of connect(2), which gRPC reports only as
 * text. access(2) is not used: it ignores capabilities, and would blame the service's user for the stale socket of a killed
 * server.
 */
export function socketProblem(
  socket: string,
  error: unknown,
): 'missing' | 'not-a-socket' | 'not-permitted' | 'silent' {
  try {
    if (!statSync(socket).isSocket()) return 'not-a-socket';
  } catch (statError) {
    if (errorCode(statError) === 'ENOENT') return 'missing';
  }
  return isPermission(/\bconnect (E[A-Z]+)/.exec(String(error))?.[1]) ? 'not-permitted' : 'silent';
}
