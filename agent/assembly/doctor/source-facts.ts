import type { CredentialFacts, SocketFacts, SourceFacts } from '../../decide/doctor/facts.ts';
import { Failure } from '../../exit.ts';
import { PODS_FILE } from '../../fake/fake-node.ts';
import { hostPath, rootRelative } from '../../inputs/root.ts';
import { statsSource } from '../../inputs/stats-source.ts';
import type { CapturedTexts } from '../../observe/captured/captured-inputs.ts';
import {
  type NamedSocket,
  readAccessError,
  runtimeSockets,
  writeAccessError,
} from '../../observe/doctor/access.ts';
import { liveKubelet } from '../../observe/node/kubelet-process.ts';
import { isSocket, runtimeSocket, socketPath } from '../../observe/node/runtime-socket.ts';
import { isRemote, parseSourceName } from '../../observe/pods/source-name.ts';
import { readApiCredentials } from '../../peers/api/credentials.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../../peers/https.ts';
import { kubeletAddress } from '../../peers/kubelet/address.ts';
import { hasKubeletCredentials } from '../../peers/kubelet/credentials.ts';
import type { DoctorContext } from './context.ts';

/** What a look at the sources of nodeqos.yaml needs beside the scene. */
export interface SourceInputs {
  readonly captured: Pick<CapturedTexts, 'pods'> | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whose pods the API server would be asked for. */
  readonly nodeName: string;
  readonly kubeconfigError: string | undefined;
}

/** Looks whether the pods of pods.source can be had, as the commands would get them. Nobody is asked. Throws nothing. */
export function probePodSource(scene: DoctorContext, inputs: SourceInputs): SourceFacts {
  const { source } = scene.configuration.nodeqos.pods;
  if (inputs.captured?.pods !== undefined) return there('the pods that were captured');
  const name = parseSourceName(source);
  if (scene.root.capture !== undefined && isRemote(name)) {
    return { kind: 'none', found: `${source}: it stayed on the node` };
  }
  switch (name.kind) {
    case 'auto':
      return autoLook(scene);
    case 'file':
    case 'dir':
      return pathLook(scene, { ...name, setting: 'pods.source' });
    case 'kubelet':
      return kubeletLook(scene, name.url, 'pods.source');
    case 'cri':
      return socketLook(scene, name.socket);
    case 'api':
      return apiLook(scene, inputs);
  }
}

/** The same for stats.source. */
export function probeStatsSource(scene: DoctorContext): SourceFacts {
  const { root, configuration } = scene;
  try {
    const source = statsSource(undefined, { root, nodeqos: configuration.nodeqos });
    if (source.kind === 'cgroup') return there('the cgroup tree');
    if (source.kind === 'kubelet') return kubeletLook(scene, source.url, 'stats.source');
    const path = configuration.nodeqos.stats.source.replace(/^summary:/, '');
    return pathLook(scene, { kind: 'file', path, setting: 'stats.source' });
  } catch (error) {
    return refused(error, 'correct stats.source in nodeqos.yaml');
  }
}

/** Why there is no runtime to ask on a root that is only files; undefined where there is one or that is looked at elsewhere. */
export function runtimeUnavailable({ root, configuration }: DoctorContext): string | undefined {
  if (root.kind !== 'folder' || root.capture !== undefined) return undefined;
  const { nodeqos, kubelet } = configuration;
  const { source } = nodeqos.pods;
  const isNamed = nodeqos.runtime.endpoint === undefined && source.startsWith('cri:');
  const socket = isNamed
    ? socketPath(source.slice('cri:'.length))
    : runtimeSocket(nodeqos.runtime, kubelet, root);
  if (socket === undefined) return 'no socket of a runtime is there';
  return isSocket(socket) ? undefined : `${socket} is no socket of a runtime`;
}

function there(found: string, takes?: string): SourceFacts {
  return { kind: 'there', found, ...(takes === undefined ? {} : { takes }) };
}

function lacking(found: string, remedy: string): SourceFacts {
  return { kind: 'lacking', found, remedy };
}

function refused(error: unknown, remedy: string): SourceFacts {
  if (!(error instanceof Failure)) throw error;
  return lacking(error.message, remedy);
}

interface NamedPath {
  readonly kind: 'file' | 'dir';
  readonly path: string;
  readonly setting: 'pods.source' | 'stats.source';
}

function pathLook(scene: DoctorContext, named: NamedPath): SourceFacts {
  const { kind, path, setting } = named;
  if (path === '') return lacking(`${setting} names no path`, `name one in ${setting} of nodeqos.yaml`);
  const { files } = scene.root;
  const file = files.nameOf(rootRelative(path));
  const isFolder = files.readDirectory(rootRelative(path).replace(/(?<=.)\/+$/, '')).kind === 'read';
  const denied = accessLook(scene, named, isFolder);
  if (denied !== undefined) return denied;
  if (kind === 'dir' && !isFolder) {
    return lacking(`${file} is no folder that can be listed`, `name a folder in ${setting}`);
  }
  if (kind === 'file' && isFolder) {
    const asFolder = setting === 'pods.source' ? `, or dir:${path} for a folder of manifests` : '';
    return lacking(`${file} is a folder`, `name a file in ${setting}${asFolder}`);
  }
  return there(`${kind}:${file}`);
}

function accessLook(
  { root, overrides }: DoctorContext,
  { path, setting }: NamedPath,
  isFolder: boolean,
): SourceFacts | undefined {
  const file = root.files.nameOf(rootRelative(path));
  const isRead = (): boolean => isFolder || root.files.readFile(rootRelative(path)).kind === 'read';
  const inArchive = root.kind === 'archive' && !isRead() ? 'ENOENT' : undefined;
  const code = root.kind === 'archive' ? inArchive : readAccessError(file, overrides);
  if (code === undefined) return undefined;
  return code === 'ENOENT' || code === 'ENOTDIR'
    ? lacking(`${file} is not there`, `put it there, or set ${setting} in nodeqos.yaml`)
    : lacking(
        `${file} cannot be read (${code})`,
        `run as a user who may read it, or set ${setting} in nodeqos.yaml`,
      );
}

function kubeletLook(scene: DoctorContext, url: string, setting: NamedPath['setting']): SourceFacts {
  try {
    const address = kubeletAddress(url);
    if (address.scheme === 'http') return there(`kubelet:${address.text}; it was not asked`);
    const bad = credentialsOf(scene).find(({ of, state }) => of === 'kubelet' && state !== 'readable');
    if (bad !== undefined) {
      const how = typeof bad.state === 'object' ? `cannot be read (${bad.state.code})` : 'is not there';
      return lacking(
        `kubelet:${address.text} needs credentials, and ${bad.path} ${how}`,
        'put the file there for the user of nodeqos, or correct kubelet: in nodeqos.yaml',
      );
    }
    return hasKubeletCredentials(scene.configuration.nodeqos.kubelet)
      ? there(`kubelet:${address.text}; it was not asked`)
      : lacking(
          `kubelet:${address.text} needs credentials, and there are none`,
          'set kubelet.tokenFile in nodeqos.yaml, or kubelet.clientCertificateFile and clientKeyFile',
        );
  } catch (error) {
    return refused(error, `correct ${setting} in nodeqos.yaml`);
  }
}

/** A socket that pods.source names is one of this machine under any root, as whoever connects to it takes it. */
function socketLook({ overrides }: DoctorContext, named: string): SourceFacts {
  const path = socketPath(named);
  const remedy = 'start the runtime, or set pods.source in nodeqos.yaml to where it listens';
  if (path === undefined) return lacking(`cri:${named} names no socket`, remedy);
  if (!isSocket(path)) return lacking(`${path} is no socket that can be seen`, remedy);
  return writeAccessError(path, overrides) === undefined
    ? there(`cri:${path}; it was not asked`)
    : lacking(
        `this user may not open ${path}`,
        'run as root, or as a user of the group that owns the socket',
      );
}

function apiLook(scene: DoctorContext, { env, nodeName, kubeconfigError }: SourceInputs): SourceFacts {
  const { api } = scene.configuration.nodeqos;
  const remedy = 'name a kubeconfig that can be read in api.kubeconfig of nodeqos.yaml';
  if (api.kubeconfig !== undefined) {
    const file = scene.root.files.nameOf(rootRelative(api.kubeconfig));
    const code = readAccessError(file, scene.overrides);
    if (code !== undefined) return lacking(`api: ${file} cannot be read (${code})`, remedy);
    return kubeconfigError === undefined
      ? there(`api, by ${file}; it was not asked for the pods of node ${nodeName}`)
      : lacking(kubeconfigError, 'correct the kubeconfig, or name another in api.kubeconfig of nodeqos.yaml');
  }
  const isInside = (env['KUBERNETES_SERVICE_HOST'] ?? '') !== '';
  const token = `${SERVICE_ACCOUNT_FOLDER}/token`;
  if (!isInside) return lacking('api: no kubeconfig is named, and this is no pod of a cluster', remedy);
  return readAccessError(token, scene.overrides) === undefined
    ? there(`api, by the pod's service account; it was not asked for the pods of node ${nodeName}`)
    : lacking(`api: ${token} cannot be read`, remedy);
}

/** What `auto` would take, in its order: the kubelet and the runtime of this machine, then files. */
function autoLook(scene: DoctorContext): SourceFacts {
  const { root, configuration } = scene;
  const peer = root.kind === 'host' && !root.isFake ? peerHere(scene) : undefined;
  if (peer !== undefined) return there(`auto: ${peer}; it was not asked`, peer);
  if (root.isFake && root.files.readFile(PODS_FILE).kind === 'read') {
    return there(`auto: ${root.files.nameOf(PODS_FILE)}`);
  }
  const folder = configuration.kubelet.staticPodPath;
  return folder !== null && root.files.readDirectory(rootRelative(folder)).kind === 'read'
    ? there(`auto: static pods of ${root.files.nameOf(rootRelative(folder))}`)
    : { kind: 'none', found: 'auto: nothing is there that tells which pods run here' };
}

function peerHere({ root, configuration }: DoctorContext): string | undefined {
  const { nodeqos, kubelet } = configuration;
  const isOpen = kubelet.readOnlyPort !== undefined;
  if (liveKubelet(root) !== undefined && (isOpen || hasKubeletCredentials(nodeqos.kubelet))) {
    const port = kubelet.readOnlyPort ?? kubelet.port ?? 10_250;
    return `kubelet:${isOpen ? 'http' : 'https'}://127.0.0.1:${port}`;
  }
  const socket = runtimeSocket(nodeqos.runtime, kubelet, root);
  return socket !== undefined && isSocket(socket) ? `cri:${socket}` : undefined;
}

/** The sockets that may be the runtime's; undefined on a root that is not this machine. */
export function socketsOf({
  root,
  configuration,
  overrides,
}: DoctorContext): readonly SocketFacts[] | undefined {
  if (root.kind !== 'host') return undefined;
  const { nodeqos, kubelet } = configuration;
  const { source } = nodeqos.pods;
  const own =
    nodeqos.runtime.endpoint ?? (source.startsWith('cri:') ? source.slice('cri:'.length) : undefined);
  const stated = [
    ...named(own, 'nodeqos.yaml'),
    ...named(kubelet.containerRuntimeEndpoint, 'KubeletConfiguration'),
  ];
  return runtimeSockets(stated, overrides);
}

function named(endpoint: string | undefined, from: NamedSocket['from']): readonly NamedSocket[] {
  const path = endpoint === undefined ? undefined : socketPath(endpoint);
  return path === undefined ? [] : [{ path, runtime: 'a runtime', from }];
}

/**
 * The files with credentials that the configuration names, and the token of the pod that nodeqos may run in. They are not
 * opened here. None on a captured node, whose credentials stayed there.
 */
export function credentialsOf({ root, configuration, overrides }: DoctorContext): readonly CredentialFacts[] {
  if (root.capture !== undefined || root.kind === 'archive') return [];
  const { kubelet, api } = configuration.nodeqos;
  const lookAt = (of: CredentialFacts['of'], path: string): CredentialFacts => ({
    of,
    path,
    state: stateOf(hostPath(root, path), overrides),
  });
  const files = [kubelet.tokenFile, kubelet.caFile, kubelet.clientCertificateFile, kubelet.clientKeyFile];
  return [
    ...files.flatMap((path) => (path === undefined ? [] : [lookAt('kubelet', path)])),
    ...(api.kubeconfig === undefined ? [] : [lookAt('api', api.kubeconfig)]),
    ...(api.kubeconfig === undefined && root.kind === 'host'
      ? [lookAt('api', `${SERVICE_ACCOUNT_FOLDER}/token`)].filter(({ state }) => state !== 'missing')
      : []),
  ];
}

/**
 * What `run` would say against api.kubeconfig or a file that it names; no server is asked. Undefined where it is good, where none
 * is named, and on a captured node.
 */
export async function kubeconfigError({ root, configuration }: DoctorContext): Promise<string | undefined> {
  const { kubeconfig } = configuration.nodeqos.api;
  if (kubeconfig === undefined || root.capture !== undefined || root.kind === 'archive') return undefined;
  try {
    await readApiCredentials({
      access: { kubeconfig: hostPath(root, kubeconfig) },
      env: {},
    });
    return undefined;
  } catch (error) {
    if (error instanceof Failure) return error.message;
    throw error;
  }
}

function stateOf(path: string, overrides: boolean): CredentialFacts['state'] {
  const code = readAccessError(path, overrides);
  if (code === undefined) return 'readable';
  return code === 'ENOENT' || code === 'ENOTDIR' ? 'missing' : { code };
}
