import { join } from 'node:path';
import { EXIT, Failure } from '#agent/exit.ts';
import type { PodSnapshot } from '#agent/model/pod.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { HOST_PATHS, type InputTree, readInputFile, STANDARD_INPUT } from '../files/input-file.ts';
import { readListFile } from '../files/list-file.ts';
import { readManifestDirectory } from './manifest-directory.ts';
import { readPodDocuments } from './pod-documents.ts';
import { isManifestName, parseSourceName } from './source-name.ts';

/**
 * Reads the pods of a source: PATH or file:PATH (a file or a directory of files, read together with `moreFiles`), or dir:PATH
 * (static pods).
 * PATH is a path of this machine, or inside `root` where one is given (for a source that the node's own configuration
 * names). `nodeName`, if it is known, is the node of static pods. Throws a Failure: 64 for a source without a path or that
 * is not a file, 66 for one that is missing, 77 for one that may not be read, 65 for one that holds no pods or malformed
 * ones. Manifests are checked by the rules of the release `minor`.
 */
export function readPods(
  source: string,
  root?: FileTree,
  nodeName?: string,
  moreFiles: readonly string[] = [],
  minor?: number,
): PodSnapshot {
  const name = parseSourceName(source === 'auto' ? 'file:auto' : source);
  if (name.kind !== 'file' && name.kind !== 'dir') {
    const from = root === undefined ? '--pods' : 'pods.source';
    throw new Failure(
      EXIT.usage,
      `${from} ${source}: pods are read from files here; save them to one (kubectl get pods --all-namespaces -o json) and name that`,
    );
  }
  if (name.path === '') {
    throw new Failure(EXIT.usage, `--pods ${source}: a path is missing; name a file or a directory`);
  }
  const path = root === undefined ? name.path : name.path.replace(/^\/+/, '');
  const tree = root ?? HOST_PATHS;
  return name.kind === 'dir'
    ? readManifestDirectory(path.replace(/(?<=.)\/+$/, ''), tree, nodeName, minor)
    : podsOfFiles([path, ...moreFiles], tree, minor);
}

function podsOfFiles(paths: readonly string[], tree: InputTree, minor: number | undefined): PodSnapshot {
  const found = paths.map((path) => manifestsAt(path, tree));
  const [first, ...others] = [...new Set(found.flatMap(({ files }) => files))].map((path) =>
    tree === HOST_PATHS ? readListFile(path) : readInputFile(path, tree),
  );
  if (first === undefined) {
    const names = paths.map((path) => tree.nameOf(path)).join(', ');
    throw new Failure(
      EXIT.noInput,
      `${names}: this is a directory without .yaml, .yml or .json files; subdirectories are not read`,
    );
  }
  const reading = readPodDocuments(first, others, minor);
  if (!reading.ok) throw new Failure(EXIT.badData, reading.message);
  const warnings = [...found.flatMap((one) => one.warnings), ...reading.value.warnings];
  return { ...reading.value, warnings };
}

/** The file itself, or the manifests directly inside a directory. Hidden entries are ignored, as by a shell pattern. */
function manifestsAt(
  path: string,
  tree: InputTree,
): { readonly files: readonly string[]; readonly warnings: readonly Warning[] } {
  const read = path === STANDARD_INPUT ? undefined : tree.readDirectory(path.replace(/(?<=.)\/+$/, ''));
  if (read?.kind !== 'read') return { files: [path], warnings: [] };
  const names = [...read.files, ...read.directories.map((name) => `${name}/`)].filter(
    (name) => !name.startsWith('.'),
  );
  const skipped = names.filter((name) => !isManifestName(name));
  const message = `${tree.nameOf(path)}: only its .yaml, .yml and .json files are read, not ${truncatedList(skipped)}`;
  return {
    files: names.filter(isManifestName).map((name) => join(path, name)),
    warnings: skipped.length === 0 ? [] : [warning('manifest-left-out', message)],
  };
}
