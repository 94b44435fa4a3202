import { podName } from '#agent/decide/pods/pod.ts';
import { asStatic } from '#agent/decide/pods/pod-defaults.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Pod, PodSnapshot, Toleration } from '#agent/model/pod.ts';
import { podWarning, type Warning, warning } from '#cgroup/warning.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { readFirstDocument, type StructuredDocument } from '#config/text/document.ts';
import { InvalidFieldError } from '../files/fields.ts';
import { failedRead, type InputTree } from '../files/input-file.ts';
import { diagnosticOf } from '../files/manifest-objects.ts';
import { aboutToParse } from '../files/slow-input.ts';
import { ManifestCheck } from '../manifests/manifest-check.ts';
import { podOfDocument } from './pod-documents.ts';

/** The most that the kubelet reads of one manifest, in characters here: 10 MiB. */
const MAX_MANIFEST_LENGTH = 10 * 1024 * 1024;

/** The kubelet adds this to every static pod, so that no taint evicts it. */
const TOLERATES_EVICTION: Toleration = { key: '', operator: 'Exists', value: '', effect: 'NoExecute' };

/**
 * Reads a static pod directory as the kubelet does: every file not starting with a dot, in name order and not recursively,
 * whose first document must be a Pod. Invalid files and duplicates, such as backup copies, are skipped with a warning.
 * `nodeName` becomes the pods' node and, in lower case, their name suffix. A missing UID stays missing: the kubelet's hash
 * is read, never guessed. Throws Failure (66, 77, 74) if the directory is unreadable.
 */
export function readManifestDirectory(
  directory: string,
  tree: InputTree,
  nodeName: string | undefined,
  minor?: number,
): PodSnapshot {
  const pods: Pod[] = [];
  const warnings: Warning[] = [];
  const check = new ManifestCheck(minor);
  const fileByPod = new Map<string, string>();
  for (const name of manifestNames(directory, tree)) {
    const path = `${directory}/${name}`;
    const manifest = readManifest(path, tree, check);
    if (!manifest.ok) {
      warnings.push(warning('manifest-left-out', `left out of the manifests: ${manifest.message}`));
      continue;
    }
    const pod = asStaticPod(manifest.value, nodeName);
    const first = fileByPod.get(podName(pod));
    if (first === undefined) {
      fileByPod.set(podName(pod), name);
      pods.push(pod);
    } else {
      const message = `left out of the manifests: ${tree.nameOf(path)} defines pod ${podName(pod)} again, after ${first}; move the copy out of the directory, since the kubelet may run either`;
      warnings.push(podWarning('manifest-duplicate', podName(pod), message));
    }
  }
  return { pods, warnings: [...check.warnings, ...warnings] };
}

function manifestNames(directory: string, tree: InputTree): readonly string[] {
  const name = tree.nameOf(directory);
  const read = tree.readDirectory(directory);
  switch (read.kind) {
    case 'read':
      return read.files.filter((file) => !file.startsWith('.'));
    case 'missing':
      throw new Failure(EXIT.noInput, `${name}: there is no such directory; check the path after dir:`);
    case 'failed':
      throw read.code === 'ENOTDIR'
        ? new Failure(EXIT.noInput, `${name}: this is not a directory; name a file as file:${name}`)
        : failedRead(name, read.code);
  }
}

function readManifest(path: string, tree: InputTree, check: ManifestCheck): Parsed<Pod> {
  const file = tree.nameOf(path);
  const read = tree.readFile(path);
  switch (read.kind) {
    case 'read':
      return read.text.length > MAX_MANIFEST_LENGTH
        ? refused(`${file}: it is longer than the 10 MiB that the kubelet reads of a manifest`)
        : podOfText({ file, text: read.text }, check);
    case 'missing':
      return refused(`${file}: it went away while it was read`);
    case 'failed':
      return refused(failedRead(file, read.code).message);
  }
}

function podOfText(input: TextFile, check: ManifestCheck): Parsed<Pod> {
  aboutToParse(input.text);
  const reading = readFirstDocument(input);
  if ('diagnostic' in reading) {
    return refused(formatDiagnostic(reading.diagnostic));
  }
  const { document } = reading;
  return document === undefined
    ? refused(`${input.file}: the file is empty`)
    : podAt(input.file, document, check);
}

function podAt(file: string, document: StructuredDocument, check: ManifestCheck): Parsed<Pod> {
  try {
    const pod = podOfDocument(document.value);
    check.check({ file, document, object: { kind: 'Pod', value: document.value, path: [] } });
    return parsed(pod);
  } catch (error) {
    if (error instanceof InvalidFieldError) {
      return refused(formatDiagnostic(diagnosticOf(file, document, error)));
    }
    throw error;
  }
}

function asStaticPod(pod: Pod, nodeName: string | undefined): Pod {
  const tolerations = [...pod.tolerations, TOLERATES_EVICTION];
  const named = nodeName === undefined ? {} : { nodeName, name: `${pod.name}-${nodeName.toLowerCase()}` };
  return { ...asStatic(pod), ...named, tolerations, isMirror: false };
}
