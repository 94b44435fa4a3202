import { lstatSync, statSync } from 'node:fs';
import { rootRelative } from '#cgroup/tree/file-tree.ts';
import { DEFAULT_SOCKETS } from '#cgroup/tree/runtimes.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { RuntimeAccess } from '#config/nodeqos/settings.ts';
import type { NodeRoot } from './root.ts';

/**
 * The socket of this node's container runtime, as a path of this machine: the one that nodeqos.yaml names, else
 * containerRuntimeEndpoint of KubeletConfiguration, else the first default path that has one; undefined if none does.
 */
export function runtimeSocket(
  { endpoint }: RuntimeAccess,
  { containerRuntimeEndpoint }: Pick<KubeletSettings, 'containerRuntimeEndpoint'>,
  { files }: Pick<NodeRoot, 'files'>,
): string | undefined {
  const inRoot = (path: string): string => files.nameOf(rootRelative(path));
  const named = endpoint ?? containerRuntimeEndpoint;
  if (named === undefined) return DEFAULT_SOCKETS.map(({ path }) => inRoot(path)).find(isSocket);
  return socketPath(named, inRoot);
}

/**
 * The path in an endpoint such as `unix:///run/crio/crio.sock`; undefined for what is not a path on this machine. /var/run is
 * usually a link to /run, which would lead out of a root directory. In a container it can be a directory of its own.
 */
export function socketPath(endpoint: string, inRoot = (path: string): string => path): string | undefined {
  const path = endpoint.replace(/^unix:(?:\/\/)?/, '');
  if (!path.startsWith('/')) return undefined;
  const written = inRoot(path);
  if (!path.startsWith('/var/run/')) return written;
  const inRun = inRoot(path.slice('/var'.length));
  return isRealDirectory(inRoot('/var/run')) && (isSocket(written) || !isSocket(inRun)) ? written : inRun;
}

function isRealDirectory(path: string): boolean {
  try {
    return lstatSync(path).isDirectory();
  } catch {
    return false;
  }
}

/** Whether the path is a socket; false if it is inaccessible. */
export function isSocket(path: string): boolean {
  try {
    return statSync(path).isSocket();
  } catch {
    return false;
  }
}
