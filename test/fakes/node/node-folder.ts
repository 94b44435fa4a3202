import {
  type BigIntStats,
  chmodSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { TempFolder } from '../files/temp-folder.ts';

/** The contents of files, by path. */
export type Files = Readonly<Record<string, string>>;

const MINIMAL_NODE: Files = {
  '.nodeqos-fake': '',
  'proc/meminfo': 'MemTotal:       16777216 kB\nMemAvailable:   12582912 kB\n',
  'sys/fs/cgroup/cgroup.controllers': 'cpu memory pids\n',
  'sys/fs/cgroup/cgroup.subtree_control': 'cpu memory pids\n',
};

/** A fake node on disk, to be used as `--root`. The other files of this folder fill one in different ways. */
export class NodeFolder {
  /** For files that are not part of the node, such as a command's inputs and outputs. */
  readonly scratch = new TempFolder();
  readonly root = this.scratch.path('node');
  readonly mount = this.path('sys/fs/cgroup');
  readonly state = this.path('var/lib/nodeqos');

  /** A minimal node of 16Gi plus these files, or an `empty` folder for `fake-tree` to fill. */
  constructor(cgroupFiles: Files | 'empty' = {}, files: Files = {}) {
    mkdirSync(this.root);
    // Some tests run the program as another user.
    for (const folder of [this.scratch.folder, this.root]) chmodSync(folder, 0o755);
    if (cgroupFiles === 'empty') return;
    this.write({ ...MINIMAL_NODE, ...files });
    this.writeCgroups(cgroupFiles);
  }

  path(name: string): string {
    return join(this.root, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'latin1');
  }

  /** Replaces files below the root atomically, since an agent may be reading. For a single file, returns its path. */
  write(files: Files): void;
  write(name: string, content: string | Buffer): string;
  write(target: string | Files, content: string | Buffer = ''): string | undefined {
    if (typeof target !== 'string') {
      for (const [name, text] of Object.entries(target)) this.write(name, text);
      return undefined;
    }
    const [staged, path] = [this.scratch.path('.staged'), this.path(target)];
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(staged, content);
    renameSync(staged, path);
    return path;
  }

  /** Writes below the cgroup mount, in place, since an agent watches those files by their inode. */
  writeCgroup(name: string, text: string): void {
    const path = join(this.mount, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, 'latin1');
  }

  writeCgroups(files: Files): void {
    for (const [name, text] of Object.entries(files)) this.writeCgroup(name, text);
  }

  /** Has nodeqos count memory and choose victims as the kubelet does, which is not the default on a node without one. */
  evictAsKubelet(): void {
    const settings = 'eviction: {availability: kubelet, withinRequests: last}\n';
    this.write('etc/nodeqos/nodeqos.yaml.d/00-as-kubelet.yaml', settings);
  }

  edit(name: string, change: (text: string) => string): void {
    writeFileSync(this.path(name), change(readFileSync(this.path(name), 'utf8')));
  }

  /** The cgroups directly below a pod's, sorted. */
  containerCgroups(pod: string): readonly string[] {
    return readdirSync(join(this.mount, pod), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map((entry) => `${pod}/${entry.name}`)
      .toSorted();
  }

  /** The contents of every file below the cgroup mount, byte for byte. */
  cgroups(): Record<string, string> {
    const files = [...entriesBelow(this.mount)].filter(([, stats]) => stats.isFile());
    return Object.fromEntries(files.map(([path]) => [path, readFileSync(join(this.mount, path), 'latin1')]));
  }

  /** The inode, size, mode and times of everything below the root. Compare two to show that nothing was touched. */
  traces(): Record<string, string> {
    return Object.fromEntries(
      [...entriesBelow(this.root)].map(([path, { ino, size, mode, mtimeNs, ctimeNs }]) => [
        path,
        `${ino} ${size} ${mode} ${mtimeNs} ${ctimeNs}`,
      ]),
    );
  }

  remove(): void {
    this.scratch.remove();
  }
}

/** Everything below a folder by relative path, parents first. Links are not followed. */
export function* entriesBelow(folder: string, prefix = ''): Iterable<readonly [string, BigIntStats]> {
  for (const name of readdirSync(join(folder, prefix)).toSorted()) {
    const path = join(prefix, name);
    const stats = lstatSync(join(folder, path), { bigint: true });
    yield [path, stats];
    if (stats.isDirectory()) yield* entriesBelow(folder, path);
  }
}
