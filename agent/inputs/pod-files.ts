import type { TextFile } from '../../config/finding.ts';
import { formatFinding } from '../../config/finding.ts';
import { withoutManifestCopies } from '../decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '../exit.ts';
import { type NodeObject } from '../model/node.ts';
import type { PodSnapshot } from '../model/pod.ts';
import { PODS_FILE } from '../observe/node/root.ts';
import { readPodDocuments } from '../observe/pods/pod-documents.ts';
import { readPods } from '../observe/pods/pod-files.ts';
import { isRemote, parseSourceName } from '../observe/pods/source-name.ts';
import type { Configuration } from './configuration.ts';
import { type PodSelection } from './params.ts';
import { hostPath, type InputRoot, rootRelative } from './root.ts';

/** Where pods can come from, and which node's are wanted. */
export interface PodOrigin {
  /** undefined when offline. */
  readonly root: InputRoot | undefined;
  /** The source that the command line names. */
  readonly namedSource: string | undefined;
  /** From the command line, the Node or the capture. */
  readonly nodeName: string | undefined;
}

/** Everything that is needed to get a node's pods. */
export interface PodSetup extends PodOrigin, Configuration {}

export function podOrigin(
  { source, nodeName }: PodSelection,
  root: InputRoot | undefined,
  nodeObject: NodeObject | undefined,
): PodOrigin {
  return { root, namedSource: source, nodeName: nodeName ?? nodeObject?.name ?? root?.captured?.nodeName };
}

/** The pods of the named source, else of the capture, else undefined. Throws Failure 65, 66 and 77. */
export function podsNamed({ namedSource, root, nodeName }: PodOrigin): PodSnapshot | undefined {
  if (namedSource !== undefined) return readPods(namedSource, undefined, nodeName);
  const captured = root?.captured;
  return (
    captured?.pods &&
    withoutManifestCopies({ pods: podsInText(captured.pods).pods, warnings: captured.podWarnings })
  );
}

/** The pods of `pods.source`, else those that a fake node was built with, else the static pods, else undefined. */
function podsConfigured(setup: PodSetup): PodSnapshot | undefined {
  const { root, nodeName, nodeqos } = setup;
  if (nodeqos.pods.source !== 'auto') return readPods(nodeqos.pods.source, root?.files, nodeName);
  if (root?.isFake === true && root.files.readFile(PODS_FILE).kind === 'read')
    return readPods(PODS_FILE, root.files, nodeName);
  return podsInManifests(setup);
}

/** The static pods in the kubelet's manifest directory; undefined if there is none. Throws Failure 65, 66 and 77. */
export function podsInManifests({ root, nodeName, kubelet }: PodSetup): PodSnapshot | undefined {
  const directory = kubelet.staticPodPath;
  return directory !== null && root?.files.readDirectory(rootRelative(directory)).kind === 'read'
    ? readPods(`dir:${directory}`, root.files, nodeName)
    : undefined;
}

/** The pods of the named files, else of the configured ones; undefined if there is no source. */
export function podsInFiles(setup: PodSetup): PodSnapshot | undefined {
  return podsNamed(setup) ?? podsConfigured(setup);
}

/** The paths on this machine to watch for a change of `podsInFiles`, including those that decide which source is used. */
export function podPaths(setup: PodSetup): readonly string[] {
  const { namedSource, root } = setup;
  if (namedSource !== undefined)
    return isRemote(parseSourceName(namedSource)) ? [] : [withoutScheme(namedSource)];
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

/** For a command that requires pods. */
export function podsNotKnown(): Failure {
  return new Failure(
    EXIT.usage,
    'no pod source was found: give --pods FILE (kubectl get pods -A -o json), dir:PATH, kubelet:URL, cri:SOCKET or api; plan, rank, status and explain also take --from-cluster NODE',
  );
}

/** `FILE: `, the prefix of a message about the whole pod list. */
export function podSourceName({ namedSource, root }: PodOrigin): string {
  const name = namedSource ?? root?.captured?.pods?.file;
  return name === undefined ? '' : `${name}: `;
}

/** Throws Failure 65. */
export function podsInText(text: TextFile): PodSnapshot {
  const read = readPodDocuments(text);
  if (read.ok) return read.value;
  throw new Failure(EXIT.badData, formatFinding(read.finding));
}
