import { Failure } from '#agent/exit.ts';
import { hostPath, kubeconfigPaths } from '#agent/inputs/root.ts';
import { statsSource } from '#agent/inputs/stats-source.ts';
import { isRuntimeSource } from '#agent/model/pod.ts';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import { isSocket, runtimeSocket, socketPath } from '#agent/observe/node/runtime-socket.ts';
import { isRemote, type PodSourceName, parseSourceName } from '#agent/observe/pods/source-name.ts';
import { readApiCredentials } from '#agent/peers/api/credentials.ts';
import { SERVICE_ACCOUNT_FOLDER } from '#agent/peers/https.ts';
import { kubeletAddress } from '#agent/peers/kubelet/address.ts';
import { hasKubeletCredentials, kubeletCredentialFiles } from '#agent/peers/kubelet/credential-files.ts';
import { PODS_API_REMEDY } from '#agent/peers/pods-api/failures.ts';
import { PODS_API_SOCKET } from '#agent/peers/pods-api/pods-api.ts';
import { rootRelative } from '#cgroup/tree/file-tree.ts';
import type { DoctorContext } from './context.ts';
import { type NamedSocket, readAccessError, runtimeSockets, writeAccessError } from './probes/access.ts';
import type { CredentialFacts, SocketFacts, SourceFacts } from './rules/facts.ts';

/** Checks whether pods.source is usable, without making a request. `listedFrom` is the source that `auto` has chosen. Never throws. */
export function probePodSource(context: DoctorContext, listedFrom?: string): SourceFacts {
  const { source } = context.nodeqos.pods;
  if (context.root.captured?.pods !== undefined) return available('the pods that were captured');
  const name = parseSourceName(source);
  if (context.root.capture !== undefined && isRemote(name)) {
    return { kind: 'none', found: `${source}: not reachable from a capture` };
  }
  switch (name.kind) {
    case 'auto':
      return probeAuto(context, listedFrom);
    case 'file':
    case 'dir':
      return probePath(context, { ...name, setting: 'pods.source' });
    case 'kubelet':
      return probeKubelet(context, name.url, 'pods.source');
    case 'cri':
    case 'pods-api':
      return probeSocket(context, name);
    case 'api':
      return probeApi(context);
  }
}

/** Like `probePodSource`, for stats.source. */
export function probeStatsSource(context: DoctorContext): SourceFacts {
  try {
    const source = statsSource(undefined, context);
    if (source.kind === 'cgroup') return available('the cgroup tree');
    if (source.kind === 'kubelet') return probeKubelet(context, source.url, 'stats.source');
    const path = context.nodeqos.stats.source.replace(/^summary:/, '');
    return probePath(context, { kind: 'file', path, setting: 'stats.source' });
  } catch (error) {
    return unavailableOnFailure(error, 'correct stats.source in nodeqos.yaml');
  }
}

/** Why no runtime is available under a directory root; undefined if one is, and for other kinds of root. */
export function whyRuntimeUnavailable({ root, nodeqos, kubelet }: DoctorContext): string | undefined {
  if (root.kind !== 'folder' || root.capture !== undefined) return undefined;
  const { source } = nodeqos.pods;
  const isNamed = nodeqos.runtime.endpoint === undefined && isRuntimeSource(source);
  const socket = isNamed
    ? socketPath(source.slice('cri:'.length))
    : runtimeSocket(nodeqos.runtime, kubelet, root);
  if (socket === undefined) return 'no runtime socket was found';
  return isSocket(socket) ? undefined : `${socket} is not a runtime socket`;
}

function available(found: string, takes?: string): SourceFacts {
  return { kind: 'there', found, takes };
}

function unavailable(found: string, remedy: string): SourceFacts {
  return { kind: 'lacking', found, remedy };
}

function unavailableOnFailure(error: unknown, remedy: string): SourceFacts {
  if (!(error instanceof Failure)) throw error;
  return unavailable(error.message, remedy);
}

interface NamedPath {
  readonly kind: 'file' | 'dir';
  readonly path: string;
  readonly setting: 'pods.source' | 'stats.source';
}

function probePath(context: DoctorContext, named: NamedPath): SourceFacts {
  const { kind, path, setting } = named;
  if (path === '') return unavailable(`${setting} names no path`, `name one in ${setting} of nodeqos.yaml`);
  const { files } = context.root;
  const file = files.nameOf(rootRelative(path));
  const isDirectory = files.readDirectory(rootRelative(path).replace(/(?<=.)\/+$/, '')).kind === 'read';
  const denied = probeAccess(context, named, isDirectory);
  if (denied !== undefined) return denied;
  if (kind === 'dir' && !isDirectory) {
    return unavailable(`${file} is not a readable directory`, `name a directory in ${setting}`);
  }
  if (setting === 'stats.source' && isDirectory) {
    return unavailable(`${file} is a directory`, `name a file in ${setting}`);
  }
  return available(`${kind}:${file}`);
}

function probeAccess(
  { root, hasDacOverride }: DoctorContext,
  { path, setting }: NamedPath,
  isDirectory: boolean,
): SourceFacts | undefined {
  const file = root.files.nameOf(rootRelative(path));
  const isRead = (): boolean => isDirectory || root.files.readFile(rootRelative(path)).kind === 'read';
  const inArchive = root.kind === 'archive' && !isRead() ? 'ENOENT' : undefined;
  const code = root.kind === 'archive' ? inArchive : readAccessError(file, hasDacOverride);
  if (code === undefined) return undefined;
  return code === 'ENOENT' || code === 'ENOTDIR'
    ? unavailable(`${file} is not there`, `put it there, or set ${setting} in nodeqos.yaml`)
    : unavailable(
        `${file} cannot be read (${code})`,
        `run as a user who can read it, or set ${setting} in nodeqos.yaml`,
      );
}

function probeKubelet(context: DoctorContext, url: string, setting: NamedPath['setting']): SourceFacts {
  try {
    const address = kubeletAddress(url);
    if (address.scheme === 'http') return available(`kubelet:${address.text}`);
    const bad = credentialsOf(context).find(({ of, state }) => of === 'kubelet' && state !== 'readable');
    if (bad !== undefined) {
      const how = typeof bad.state === 'object' ? `cannot be read (${bad.state.code})` : 'is not there';
      return unavailable(
        `kubelet:${address.text} needs credentials, and ${bad.path} ${how}`,
        'put the file there for the user of nodeqos, or correct kubelet: in nodeqos.yaml',
      );
    }
    const files = kubeletCredentialFiles((path) => hostPath(context.root, path));
    return hasKubeletCredentials(context.nodeqos.kubelet, files)
      ? available(`kubelet:${address.text}`)
      : unavailable(
          `kubelet:${address.text} needs credentials, and there are none`,
          'set kubelet.tokenFile in nodeqos.yaml, or kubelet.clientCertificateFile and clientKeyFile',
        );
  } catch (error) {
    return unavailableOnFailure(error, `correct ${setting} in nodeqos.yaml`);
  }
}

/** A socket in pods.source is a path on this machine regardless of the root, as it is for the CRI client. */
function probeSocket(
  { hasDacOverride }: DoctorContext,
  { kind, socket }: Extract<PodSourceName, { socket: string }>,
): SourceFacts {
  const path = socketPath(socket);
  const remedy =
    kind === 'cri'
      ? 'start the runtime, or set pods.source in nodeqos.yaml to where it listens'
      : PODS_API_REMEDY;
  if (path === undefined) return unavailable(`${kind}:${socket} names no socket`, remedy);
  if (!isSocket(path)) return unavailable(`${path} is not a visible socket`, remedy);
  return writeAccessError(path, hasDacOverride) === undefined
    ? available(`${kind}:${path}`)
    : unavailable(
        `this user may not open ${path}`,
        'run as root, or as a user of the group that owns the socket',
      );
}

function probeApi(context: DoctorContext): SourceFacts {
  const { env, nodeName } = context;
  const { api } = context.nodeqos;
  const remedy = 'name a kubeconfig that can be read in api.kubeconfig of nodeqos.yaml';
  const ofNode = `for the pods of node ${nodeName}`;
  if (api.kubeconfig !== undefined) {
    const file = context.root.files.nameOf(rootRelative(api.kubeconfig));
    const code = readAccessError(file, context.hasDacOverride);
    if (code !== undefined) return unavailable(`api: ${file} cannot be read (${code})`, remedy);
    const error = kubeconfigError(context);
    return error === undefined
      ? available(`api, by ${file}, ${ofNode}`)
      : unavailable(error, 'correct the kubeconfig, or name another in api.kubeconfig of nodeqos.yaml');
  }
  const isInside = (env['KUBERNETES_SERVICE_HOST'] ?? '') !== '';
  const token = hostPath(context.root, `${SERVICE_ACCOUNT_FOLDER}/token`);
  if (!isInside)
    return unavailable('api: no kubeconfig is named, and nodeqos is not running in a pod', remedy);
  return readAccessError(token, context.hasDacOverride) === undefined
    ? available(`api, by the pod's service account, ${ofNode}`)
    : unavailable(`api: ${token} cannot be read`, remedy);
}

/** The source that `auto` has chosen, or would: the local kubelet, the API server, the local runtime, the Pods API, then files. */
function probeAuto(context: DoctorContext, listedFrom: string | undefined): SourceFacts {
  const { root, kubelet } = context;
  if (listedFrom === 'api') return available(`auto: api, for the pods of node ${context.nodeName}`, 'api');
  const isHost = root.kind === 'host' && !root.isFake;
  const podsApi = isHost && isSocket(PODS_API_SOCKET) ? `pods-api:${PODS_API_SOCKET}` : undefined;
  const chosen = listedFrom !== undefined && isRemote(parseSourceName(listedFrom)) ? listedFrom : undefined;
  const peer = chosen ?? (isHost ? localPeer(context) : undefined) ?? podsApi;
  const better =
    podsApi !== undefined && peer !== undefined && isRuntimeSource(peer)
      ? `; pods.source: ${podsApi} would add requests and priorities`
      : '';
  if (peer !== undefined) return available(`auto: ${peer}${better}`, peer);
  if (root.isFake && root.files.readFile(PODS_FILE).kind === 'read') {
    return available(`auto: ${root.files.nameOf(PODS_FILE)}`);
  }
  const directory = kubelet.staticPodPath;
  return directory !== null && root.files.readDirectory(rootRelative(directory)).kind === 'read'
    ? available(`auto: static pods of ${root.files.nameOf(rootRelative(directory))}`)
    : { kind: 'none', found: 'auto: no pod source was found' };
}

function localPeer({ root, nodeqos, kubelet }: DoctorContext): string | undefined {
  const isOpen = kubelet.readOnlyPort !== undefined;
  if (root.kubelet.running !== undefined && (isOpen || hasKubeletCredentials(nodeqos.kubelet))) {
    const port = kubelet.readOnlyPort ?? kubelet.port ?? 10_250;
    return `kubelet:${isOpen ? 'http' : 'https'}://127.0.0.1:${port}`;
  }
  const socket = runtimeSocket(nodeqos.runtime, kubelet, root);
  return socket !== undefined && isSocket(socket) ? `cri:${socket}` : undefined;
}

/** Candidate runtime sockets; undefined unless the root is this machine. */
export function socketsOf({
  root,
  nodeqos,
  kubelet,
  hasDacOverride,
}: DoctorContext): readonly SocketFacts[] | undefined {
  if (root.kind !== 'host') return undefined;
  const { source } = nodeqos.pods;
  const own = nodeqos.runtime.endpoint ?? (isRuntimeSource(source) ? source.slice('cri:'.length) : undefined);
  const configured = [
    ...named(own, 'nodeqos.yaml'),
    ...named(kubelet.containerRuntimeEndpoint, 'KubeletConfiguration'),
  ];
  return runtimeSockets(configured, hasDacOverride);
}

function named(endpoint: string | undefined, from: NamedSocket['from']): readonly NamedSocket[] {
  const path = endpoint === undefined ? undefined : socketPath(endpoint);
  return path === undefined ? [] : [{ path, runtime: 'a runtime', from }];
}

/**
 * The configured credential files and the pod's service account token, without opening them. Empty for a capture, which
 * has no credentials.
 */
export function credentialsOf({ root, nodeqos, hasDacOverride }: DoctorContext): readonly CredentialFacts[] {
  if (root.capture !== undefined || root.kind === 'archive') return [];
  const { kubelet, api } = nodeqos;
  const probe = (of: CredentialFacts['of'], path: string): CredentialFacts => ({
    of,
    path,
    state: stateOf(hostPath(root, path), hasDacOverride),
  });
  const files = [kubelet.tokenFile, kubelet.caFile, kubelet.clientCertificateFile, kubelet.clientKeyFile];
  return [
    ...files.flatMap((path) => (path === undefined ? [] : [probe('kubelet', path)])),
    ...(api.kubeconfig === undefined ? [] : [probe('api', api.kubeconfig)]),
    ...(api.kubeconfig === undefined && root.kind === 'host'
      ? [probe('api', `${SERVICE_ACCOUNT_FOLDER}/token`)].filter(({ state }) => state !== 'missing')
      : []),
  ];
}

/**
 * The error that `run` would report for api.kubeconfig or a file that it names; no request is made. undefined if it is
 * valid or unset, and for a capture.
 */
export function kubeconfigError({ root, nodeqos }: DoctorContext): string | undefined {
  const { kubeconfig } = nodeqos.api;
  if (kubeconfig === undefined || root.capture !== undefined || root.kind === 'archive') return undefined;
  try {
    readApiCredentials({
      access: { kubeconfig: hostPath(root, kubeconfig) },
      env: {},
      locate: kubeconfigPaths(root),
    });
    return undefined;
  } catch (error) {
    if (error instanceof Failure) return error.message;
    throw error;
  }
}

function stateOf(path: string, hasDacOverride: boolean): CredentialFacts['state'] {
  const code = readAccessError(path, hasDacOverride);
  if (code === undefined) return 'readable';
  return code === 'ENOENT' || code === 'ENOTDIR' ? 'missing' : { code };
}
