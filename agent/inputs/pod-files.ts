import { rootRelative } from '#cgroup/tree/file-tree.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { asAdmittedByRelease } from '../decide/pods/pod-defaults.ts';
import { withoutManifestCopies } from '../decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '../exit.ts';
import type { PodSnapshot } from '../model/pod.ts';
import { PODS_FILE } from '../observe/node/root.ts';
import { readPodDocuments } from '../observe/pods/pod-documents.ts';
import { readPods } from '../observe/pods/pod-files.ts';
import type { PodOrigin, PodSetup } from './pods.ts';

/** The pods of the named source, else of the capture, else undefined. Throws Failure 65, 66 and 77. */
export function podsNamed(
  { namedSource, moreFiles, root, nodeName }: PodOrigin,
  minor: number | undefined,
): PodSnapshot | undefined {
  if (namedSource !== undefined) return readPods(namedSource, undefined, nodeName, moreFiles, minor);
  const captured = root?.captured;
  return (
    captured?.pods &&
    withoutManifestCopies({ pods: podsInText(captured.pods).pods, warnings: captured.podWarnings })
  );
}

/** The pods of `pods.source`, else those that a fake node was built with, else the static pods, else undefined. */
function podsConfigured(setup: PodSetup): PodSnapshot | undefined {
  const { root, nodeName, nodeqos, kubelet } = setup;
  const minor = kubelet.version?.minor;
  if (nodeqos.pods.source !== 'auto') return readPods(nodeqos.pods.source, root?.files, nodeName, [], minor);
  if (root?.isFake === true && root.files.readFile(PODS_FILE).kind === 'read')
    return readPods(PODS_FILE, root.files, nodeName, [], minor);
  return podsInManifests(setup);
}

/** The static pods in the kubelet's manifest directory; undefined if there is none. Throws Failure 65, 66 and 77. */
export function podsInManifests({ root, nodeName, kubelet }: PodSetup): PodSnapshot | undefined {
  const directory = kubelet.staticPodPath;
  return directory !== null && root?.files.readDirectory(rootRelative(directory)).kind === 'read'
    ? readPods(`dir:${directory}`, root.files, nodeName, [], kubelet.version?.minor)
    : undefined;
}

/** The pods of the named files, else of the configured ones; undefined if there is no source. */
export function podsInFiles(setup: PodSetup): PodSnapshot | undefined {
  const minor = setup.kubelet.version?.minor;
  const read = podsNamed(setup, minor) ?? podsConfigured(setup);
  return read && admittedByRelease(read, minor);
}

/** Applies the admission rules of this Kubernetes release (by default the newest) to the pods that come from manifests. */
export function admittedByRelease(read: PodSnapshot, minor: number | undefined): PodSnapshot {
  return { ...read, pods: read.pods.map((pod) => asAdmittedByRelease(pod, minor)) };
}

/** Throws Failure 65. */
export function podsInText(text: TextFile): PodSnapshot {
  const read = readPodDocuments(text);
  if (read.ok) return read.value;
  throw new Failure(EXIT.badData, formatDiagnostic(read.diagnostic));
}
