import { lstatSync } from 'node:fs';
import { EXIT, Failure } from '#agent/exit.ts';
import { type FileTree, rootRelative } from '#cgroup/tree/file-tree.ts';
import type { Diagnostic, TextFile } from '#config/diagnostic.ts';
import { defined } from '#config/text/defined.ts';
import { CONFIGURATION_PATHS, failedRead, HOST_PATHS, type InputTree, readInputFile } from './input-file.ts';

/** The configuration files given on the command line, as host paths. */
interface ConfigurationFileOptions {
  /** The node's root; absent with --offline. */
  readonly root?: FileTree;
  readonly kubeletConfig?: string;
  readonly kubeletConfigDir?: string;
  readonly config?: string;
}

/** The texts of one configuration: its main file where there is one, and its drop-ins in the order of merging. */
export interface ConfigurationTexts {
  readonly main?: TextFile;
  readonly dropIns: readonly TextFile[];
  /** Diagnostics for files that look like drop-ins but are not read. Absent if there are none. */
  readonly skipped?: readonly Diagnostic[];
}

export interface KubeletConfigurationTexts extends ConfigurationTexts {
  /** Set for a drop-in directory without drop-ins. */
  readonly hasDropInDirectory?: boolean;
}

/** Where the kubelet's configuration is: paths inside the root. */
export interface KubeletFilePaths {
  readonly file: string | undefined;
  readonly dropInDir?: string;
}

export const NODEQOS_FILE = 'etc/nodeqos/nodeqos.yaml';

/**
 * Reads nodeqos.yaml and the drop-ins in `FILE.d`. An explicitly named file must exist; the default may be missing. Throws
 * Failure 66 (missing or a directory) or 77 (not permitted).
 */
export function readNodeQosFiles(options: ConfigurationFileOptions): ConfigurationTexts {
  if (options.config !== undefined)
    return withNodeQosDropIns(readInputFile(options.config, CONFIGURATION_PATHS));
  return options.root === undefined
    ? { dropIns: [] }
    : {
        ...defined({ main: readIfThere(options.root, NODEQOS_FILE) }),
        ...nodeqosDropIns(options.root, `${NODEQOS_FILE}.d`),
      };
}

/** A nodeqos.yaml on this machine with the drop-ins next to it. */
export function withNodeQosDropIns(main: TextFile): ConfigurationTexts {
  return { main, ...nodeqosDropIns(HOST_PATHS, `${main.file}.d`) };
}

/**
 * Reads the KubeletConfiguration and its drop-ins from the paths on the command line, or else from `places` in the root. Like the
 * kubelet, it reads every `*.conf` at or below the drop-in directory, sorted by path. Throws Failure 66 and 77 as above.
 */
export function readKubeletFiles(
  options: ConfigurationFileOptions,
  places: KubeletFilePaths,
): KubeletConfigurationTexts {
  const { root, kubeletConfig, kubeletConfigDir } = options;
  const own = (): TextFile | undefined =>
    places.file === undefined ? undefined : root && readIfThere(root, rootRelative(places.file));
  const main = kubeletConfig === undefined ? own() : readInputFile(kubeletConfig, CONFIGURATION_PATHS);
  const texts = { ...defined({ main }), dropIns: [] };
  if (kubeletConfigDir !== undefined) {
    const named = kubeletDropIns(HOST_PATHS, kubeletConfigDir);
    if (named === undefined)
      throw new Failure(EXIT.noInput, `${kubeletConfigDir}: there is no such directory; check the path`);
    return { ...texts, ...named };
  }
  return root === undefined || places.dropInDir === undefined
    ? texts
    : { ...texts, ...kubeletDropIns(root, rootRelative(places.dropInDir)) };
}

function readIfThere(tree: InputTree, path: string): TextFile | undefined {
  return tree.readFile(path).kind === 'missing' ? undefined : readInputFile(path, tree);
}

/** undefined for a missing directory. */
function list(
  tree: InputTree,
  directory: string,
): Readonly<Record<'files' | 'directories', readonly string[]>> | undefined {
  const listing = tree.readDirectory(directory);
  if (listing.kind === 'failed') throw failedRead(tree.nameOf(directory), listing.code);
  return listing.kind === 'read' ? listing : undefined;
}

export function nodeqosDropIns(tree: InputTree, directory: string): ConfigurationTexts {
  const paths = (list(tree, directory)?.files ?? []).toSorted().map((name) => `${directory}/${name}`);
  const message = 'is not read, because the name of a drop-in has to end in .yaml; rename it';
  const skipped = paths
    .filter((path) => /\.(?:yml|json|conf)$/.test(path))
    .map((path) => ({ file: tree.nameOf(path), path: '', message }));
  return {
    dropIns: paths.filter((path) => path.endsWith('.yaml')).map((path) => readInputFile(path, tree)),
    ...(skipped.length > 0 && { skipped }),
  };
}

const LINKED_DIRECTORY =
  'is a symbolic link to a directory, which the kubelet does not enter, so its drop-ins have no effect; use the directory itself';

/** Walks a directory like Go's filepath.WalkDir; undefined if it is missing. */
function kubeletDropIns(tree: InputTree, top: string): KubeletConfigurationTexts | undefined {
  if (list(tree, top) === undefined) return undefined;
  const skipped: Diagnostic[] = [];
  const walk = (path: string, isDirectory: boolean): readonly TextFile[] => {
    if ((tree.isLink?.(path) ?? isLink(tree.nameOf(path))) && tree.readDirectory(path).kind === 'read') {
      skipped.push({ file: tree.nameOf(path), path: '', message: LINKED_DIRECTORY });
      return [];
    }
    if (!isDirectory) return path.endsWith('.conf') ? [readInputFile(path, tree)] : [];
    const { files = [], directories = [] } = list(tree, path) ?? {};
    return [...files, ...directories]
      .sort()
      .flatMap((name) => walk(`${path.replace(/\/$/, '')}/${name}`, directories.includes(name)));
  };
  const dropIns = walk(top, true);
  return {
    dropIns,
    ...(dropIns.length === 0 ? { hasDropInDirectory: true } : {}),
    ...(skipped.length === 0 ? {} : { skipped }),
  };
}

function isLink(path: string): boolean {
  try {
    return lstatSync(path).isSymbolicLink();
  } catch {
    return false;
  }
}
