import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { Warning } from '#cgroup/warning.ts';
import { podsOfNode } from '../decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeObject } from '../model/node.ts';
import type { Pod, PodSnapshot } from '../model/pod.ts';
import type { KubeletDetection } from '../observe/kubelet/detection.ts';
import { PODS_FILE } from '../observe/node/root.ts';
import { identitiesInTree } from '../observe/pods/fake-identities.ts';
import { isRemote, parseSourceName } from '../observe/pods/source-name.ts';
import type { Clock } from '../ports.ts';
import type { Configuration } from './configuration.ts';
import type { LoadContext, PodSelection } from './params.ts';
import { RemoteClients } from './remote-clients.ts';
import { hostPath, type InputRoot } from './root.ts';

/** The active pods of one node. */
export interface LoadedPods {
  readonly pods: readonly Pod[];
  readonly warnings: readonly Warning[];
}

/** Creates the clients for the node's peers. The caller must close them. */
export function createClients(
  { kubelet, nodeqos, root, nodeName, namedSource }: PodSetup,
  env: LoadContext['env'],
  clock: Clock,
): RemoteClients {
  const source = parseSourceName(namedSource ?? nodeqos.pods.source);
  return new RemoteClients({ kubelet, nodeqos, root, source, nodeName, env, clock });
}

/** Filters a snapshot to the active pods of this node. Throws Failure 65 for conflicting pods. */
export function activePodsOfNode(
  setup: PodOrigin & { readonly layout: CgroupLayout },
  read: PodSnapshot,
): LoadedPods {
  const { root, layout } = setup;
  const pods = root?.isFake === true ? identitiesInTree(read.pods, layout, root.cgroups) : read.pods;
  const counted = podsOfNode(pods, setup.nodeName);
  if (!counted.ok) throw new Failure(EXIT.badData, `${podSourceName(setup)}${counted.message}`);
  return { pods: counted.value.pods, warnings: [...read.warnings, ...counted.value.warnings] };
}

/** Where pods can come from, and which node's are wanted. */
export interface PodOrigin {
  /** undefined when offline. */
  readonly root: InputRoot | undefined;
  /** The source that the command line names. */
  readonly namedSource: string | undefined;
  /** Further files that are read together with `namedSource`. */
  readonly moreFiles?: readonly string[];
  /** From the command line, the Node or the capture. */
  readonly nodeName: string | undefined;
}

/** Everything that is needed to get a node's pods. */
export interface PodSetup extends PodOrigin, Configuration {
  /** Whether a kubelet or the API server should also list finished pods, of which there can be thousands. */
  readonly withFinishedPods?: boolean;
  /** The running agent's function for detecting the kubelet. A command uses the result that was stored in `root` when it was loaded. */
  readonly detectKubelet?: () => KubeletDetection;
  /** Set if the request for the Node has just failed, so that a command does not wait a second time for an API server that hangs. */
  readonly nodeFailure?: Failure;
}

export function podOrigin(
  { source, moreFiles, nodeName }: PodSelection,
  root: InputRoot | undefined,
  nodeObject: NodeObject | undefined,
): PodOrigin {
  return {
    root,
    namedSource: source,
    moreFiles,
    nodeName: nodeName ?? nodeObject?.name ?? root?.captured?.nodeName,
  };
}

/** The paths on this machine to watch for a change of `podsInFiles`, including those that decide which source is used. */
export function podPaths(setup: PodSetup): readonly string[] {
  const { namedSource, moreFiles = [], root } = setup;
  if (namedSource !== undefined)
    return isRemote(parseSourceName(namedSource)) ? [] : [withoutScheme(namedSource), ...moreFiles];
  const { source } = setup.nodeqos.pods;
  if (source !== 'auto')
    return isRemote(parseSourceName(source)) ? [] : [hostPath(root, withoutScheme(source))];
  const manifests = manifestPaths(setup);
  return root?.isFake === true ? [hostPath(root, PODS_FILE), ...manifests] : manifests;
}

/** The kubelet's manifest directory on this machine, if it has one. */
export function manifestPaths({ root, kubelet }: PodSetup): readonly string[] {
  return kubelet.staticPodPath === null ? [] : [hostPath(root, kubelet.staticPodPath)];
}

/** The path on this machine of an explicitly named pod file; undefined for any other source. */
export function namedPodFile({ namedSource, root, nodeqos }: PodSetup): string | undefined {
  const name = parseSourceName(namedSource ?? nodeqos.pods.source);
  if (name.kind !== 'file') return undefined;
  return namedSource === undefined ? hostPath(root, name.path) : name.path;
}

function withoutScheme(source: string): string {
  return source.replace(/^(?:file|dir):/, '');
}

/** `FILE: `, the prefix of a message about the whole pod list. */
export function podSourceName({ namedSource, moreFiles = [], root }: PodOrigin): string {
  const name = namedSource ?? root?.captured?.pods?.file;
  return name === undefined ? '' : `${[name, ...moreFiles].join(', ')}: `;
}
