import { readFile, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { EXIT, Failure } from '#agent/exit.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { rootTree } from '#cgroup/disk/root-tree.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';
import { type FileTree, subtree } from '#cgroup/tree/file-tree.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { readDocuments } from '#config/text/document.ts';
import { capturedTree } from '../captured/captured-inputs.ts';
import type { CaptureManifest } from '../captured/manifest.ts';
import { failedRead } from '../files/input-file.ts';
import { cgroup2Problem } from './cgroup2.ts';

/** The manifest's name at the top of a captured root. */
export const MANIFEST_FILE = 'nodeqos-capture.json';
/** Where the cgroup2 mount is in a captured root. */
export const CAPTURED_CGROUPS = 'sys/fs/cgroup';

/** The node to observe: this machine, a directory laid out like one, or a capture archive. */
export interface NodeRoot {
  readonly kind: 'host' | 'folder' | 'archive';
  /** As given with `--root`. */
  readonly name: string;
  /** The root's files: `proc/meminfo`, `var/lib/kubelet/config.yaml`. */
  readonly files: FileTree;
  /** The cgroup2 mount's files; '' is the root cgroup. */
  readonly cgroups: FileTree;
  /** The cgroup2 mount as a path of this machine; absent in an archive, which nothing can be written to. */
  readonly cgroupMountPath?: string;
  /** Whether the root or its cgroup root contains `.nodeqos-fake`: its PIDs are then not this machine's. */
  readonly isFake: boolean;
  readonly capture?: CaptureManifest;
}

/** The values of `--root` and `--cgroup-root`. */
export interface RootOptions {
  readonly root: string;
  readonly cgroupRoot?: string;
}

/** The file that makes a directory a fake node. */
export const FAKE_MARKER = '.nodeqos-fake';

/** The pods' file of a fake node. */
export const PODS_FILE = 'pods.json';

/**
 * Opens a root: `/` is this machine, a directory holds a node's files, a file is an archive of `nodeqos capture`. Throws
 * Failure: 65 for an invalid archive or manifest, 66 if missing, 77 if not permitted.
 */
export async function openRoot(options: RootOptions): Promise<NodeRoot> {
  const path = resolve(options.root);
  if (path === '/') {
    return openHost(options);
  }
  const what = await kindOfPath(path, options.root);
  return what === 'folder' ? openDirectory(path, options) : openArchive(path, options);
}

/** Throws Failure 69 (77 without permission) with one message unless the root has cgroup v2 with its memory controller. */
export function requireCgroup2(root: NodeRoot): void {
  const problem = cgroup2Problem(root);
  if (problem !== undefined) {
    throw problem;
  }
}

/** A marker at `/` is ignored: only a purpose-built directory can be a fake node. */
function openHost(options: RootOptions): NodeRoot {
  const cgroupMountPath = resolve(options.cgroupRoot ?? '/sys/fs/cgroup');
  const cgroups = diskTree(cgroupMountPath, 'cgroups');
  return {
    kind: 'host',
    name: options.root,
    files: diskTree('/'),
    cgroups,
    cgroupMountPath,
    isFake: hasMarker(cgroups),
  };
}

async function openDirectory(path: string, options: RootOptions): Promise<NodeRoot> {
  const onDisk = rootTree(path);
  const capture = await manifestOf(onDisk, options.root);
  const cgroupMountPath =
    options.cgroupRoot === undefined ? onDisk.nameOf(CAPTURED_CGROUPS) : resolve(options.cgroupRoot);
  const files = capture === undefined ? onDisk : capturedTree(onDisk, capture);
  const cgroups =
    capture !== undefined && options.cgroupRoot === undefined
      ? capturedCgroups(files, capture, CAPTURED_CGROUPS)
      : diskTree(cgroupMountPath, 'cgroups');
  return {
    kind: 'folder',
    name: options.root,
    files,
    cgroups,
    cgroupMountPath,
    isFake: hasMarker(onDisk) || hasMarker(cgroups),
    capture,
  };
}

/** `--cgroup-root` is a path within an archive. */
async function openArchive(path: string, options: RootOptions): Promise<NodeRoot> {
  const { readArchive } = await import('../captured/archive-tree.ts');
  const archive = await readArchive(
    await readPacked(path, options.root),
    (file) => `${options.root}:${file}`,
  );
  if (!archive.ok) {
    throw new Failure(
      EXIT.badData,
      `${options.root} ${archive.message}; give the root directory of a node, or an archive that nodeqos capture wrote`,
    );
  }
  const capture = await manifestOf(archive.value, options.root);
  const files = capture === undefined ? archive.value : capturedTree(archive.value, capture);
  const below = options.cgroupRoot?.replace(/^\/+|\/+$/g, '') ?? CAPTURED_CGROUPS;
  return {
    kind: 'archive',
    name: options.root,
    files,
    cgroups: capture === undefined ? subtree(files, below) : capturedCgroups(files, capture, below),
    isFake: hasMarker(files),
    capture,
  };
}

/** The manifest at a root's top, where there is one. Throws Failure 65 for one that is broken. */
async function manifestOf(files: FileTree, name: string): Promise<CaptureManifest | undefined> {
  const read = files.readFile(MANIFEST_FILE);
  if (read.kind === 'missing') {
    return undefined;
  }
  const file = `${name}/${MANIFEST_FILE}`;
  if (read.kind === 'failed') {
    if (read.code === 'EFBIG') throw failedRead(file, read.code);
    throw new Failure(
      read.code === 'EACCES' ? EXIT.notPermitted : EXIT.ioError,
      `${file} cannot be read (${read.code})`,
    );
  }
  const documents = readDocuments({ file, text: read.text });
  if ('diagnostic' in documents) {
    throw new Failure(EXIT.badData, formatDiagnostic(documents.diagnostic));
  }
  const { readManifest } = await import('../captured/manifest.ts');
  const manifest = readManifest(documents.documents[0]?.value ?? null);
  if (!manifest.ok) {
    throw new Failure(EXIT.badData, `${file} ${manifest.message}; capture the node again`);
  }
  return manifest.value;
}

/** The captured mount with its original file names, even if it was outside the root. */
function capturedCgroups(files: FileTree, capture: CaptureManifest, directory: string): FileTree {
  const tree = subtree(files, directory);
  return {
    ...tree,
    nameOf: (path) => (path === '' ? capture.cgroupRoot : `${capture.cgroupRoot}/${path}`),
  };
}

function hasMarker(tree: FileTree): boolean {
  return tree.readFile(FAKE_MARKER).kind === 'read';
}

/** The maximum compressed size of a capture; archive-tree.ts limits the unpacked size. */
const ARCHIVE_BYTES = 256 * 1024 * 1024;

/** Whether a root is a directory or a file. Throws Failure: 65 if neither, 66 if missing, 77 if not permitted. */
async function kindOfPath(path: string, name: string): Promise<'folder' | 'file'> {
  const found = await attempt(() => stat(path), name);
  if (found.isDirectory()) {
    return 'folder';
  }
  if (!found.isFile()) {
    throw new Failure(
      EXIT.badData,
      `${name} is neither a directory nor a file; a node cannot be read from it`,
    );
  }
  if (found.size > ARCHIVE_BYTES) {
    throw new Failure(
      EXIT.badData,
      `${name} is larger than ${ARCHIVE_BYTES} bytes; unpack it and give the directory instead`,
    );
  }
  return 'file';
}

/** The compressed bytes of an archive. Throws as kindOfPath does. */
async function readPacked(path: string, name: string): Promise<Uint8Array> {
  return attempt(() => readFile(path), name);
}

async function attempt<T>(read: () => Promise<T>, name: string): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const code = codeOf(error) ?? 'EIO';
    switch (code) {
      case 'ENOENT':
      case 'ENOTDIR':
        throw new Failure(
          EXIT.noInput,
          `${name} does not exist; give the root directory of a node, or a capture`,
        );
      case 'EACCES':
      case 'EPERM':
        throw new Failure(EXIT.notPermitted, `${name} may not be read by this user (${code})`);
      default:
        throw new Failure(EXIT.ioError, `${name} cannot be read (${code})`);
    }
  }
}
