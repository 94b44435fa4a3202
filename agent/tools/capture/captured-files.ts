import type { CapturedFailure } from '#agent/observe/captured/manifest.ts';
import { CAPTURED_CGROUPS } from '#agent/observe/node/root.ts';
import { ARC_STATS } from '#agent/observe/node/zfs-arc.ts';
import { findStrayProcesses } from '#agent/observe/pods/stray-processes.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';

/** The contents of an archive: files by path, directories, and read failures. */
export class CapturedFiles {
  readonly files = new Map<string, string>();
  readonly directories = new Set<string>();
  readonly #failureByPath = new Map<string, string>();

  get failures(): readonly CapturedFailure[] {
    return [...this.#failureByPath].map(([path, code]) => ({ path, code }));
  }

  add(path: string, text: string): void {
    this.files.set(path, text);
  }

  /**
   * Copies one file through `edit`. An unreadable file is stored empty, so that listings match the node's, and recorded as
   * a failure; a missing one stays missing.
   */
  copyFile(tree: FileTree, from: string, to: string, edit = (text: string): string => text): void {
    const read = tree.readFile(from);
    if (read.kind === 'read') {
      this.add(to, edit(read.text));
    } else if (read.kind === 'failed') {
      this.add(to, '');
      this.#failureByPath.set(to, read.code);
    }
  }

  /** Adds a directory without its contents. Returns its subdirectories, or none if it cannot be listed. */
  copyDirectory(tree: FileTree, from: string, to: string): readonly string[] {
    const read = tree.readDirectory(from);
    if (read.kind === 'missing') return [];
    this.directories.add(to);
    if (read.kind === 'failed') {
      this.#failureByPath.set(to, read.code);
      return [];
    }
    return read.directories;
  }
}

/** Every cgroup file that nodeqos reads. Write-only files are not included. */
export const CAPTURED_CGROUP_FILES = [
  'cgroup.controllers',
  'cgroup.events',
  'cgroup.procs',
  'memory.current',
  'memory.events',
  'memory.events.local',
  'memory.high',
  'memory.low',
  'memory.max',
  'memory.min',
  'memory.oom.group',
  'memory.peak',
  'memory.pressure',
  'memory.stat',
  'memory.swap.current',
  'memory.swap.events',
  'memory.swap.high',
  'memory.swap.max',
  'pids.current',
] as const;

/**
 * These files are captured empty, and only for kubepods. `doctor` checks that they exist, since the release number of a kernel with
 * backports does not tell.
 */
const CONTROL_FILES = ['cgroup.freeze', 'cgroup.kill', 'memory.reclaim'];

/**
 * How many levels below kubepods are captured. That is enough for a container with a nested cgroup, and a workload could nest
 * without limit.
 */
const MAX_DEPTH = 12;

/**
 * Copies the cgroups that nodeqos reads: the root, the ancestors of kubepods with their children (which share their parent's
 * protection), the kubepods subtree under either driver, the reserved cgroups, and one cgroup with stray processes, if there is
 * any.
 */
export function captureCgroups(
  captured: CapturedFiles,
  cgroups: FileTree,
  layouts: readonly CgroupLayout[],
  reserved: readonly string[],
): void {
  /** The depth to which each cgroup has been copied. */
  const seen = new Map<string, number>();
  const copy = (cgroup: string, depth: number): void => {
    if ((seen.get(cgroup) ?? -1) >= depth) return;
    seen.set(cgroup, depth);
    const inside = (name: string): string => (cgroup === '' ? name : `${cgroup}/${name}`);
    const directory = cgroup === '' ? CAPTURED_CGROUPS : `${CAPTURED_CGROUPS}/${cgroup}`;
    const children = captured.copyDirectory(cgroups, cgroup, directory);
    for (const file of CAPTURED_CGROUP_FILES)
      captured.copyFile(cgroups, inside(file), `${directory}/${file}`);
    if (depth > 0) for (const child of children) copy(inside(child), depth - 1);
  };
  copy('', 1);
  captured.copyFile(cgroups, 'cpuset.cpus.effective', `${CAPTURED_CGROUPS}/cpuset.cpus.effective`);
  for (const { ancestors, kubepods } of layouts) {
    for (const ancestor of ancestors) copy(ancestor, 1);
    copy(kubepods, MAX_DEPTH);
    const listing = cgroups.readDirectory(kubepods);
    for (const file of listing.kind === 'read' ? listing.files : [])
      if (CONTROL_FILES.includes(file)) captured.add(`${CAPTURED_CGROUPS}/${kubepods}/${file}`, '');
  }
  const stray = findStrayProcesses(cgroups)?.cgroup;
  for (const cgroup of stray === undefined ? reserved : [...reserved, stray]) copy(cgroup, 0);
}

/** The files under proc/ that any command reads, except mounts. */
export const CAPTURED_PROC_FILES = [
  'proc/loadavg',
  'proc/meminfo',
  'proc/pressure/memory',
  'proc/vmstat',
  'proc/zoneinfo',
  ARC_STATS,
  'proc/sys/fs/dentry-state',
  'proc/sys/kernel/osrelease',
  'proc/sys/kernel/pid_max',
  'proc/sys/kernel/random/boot_id',
  'proc/sys/kernel/threads-max',
  'proc/sys/vm/min_free_kbytes',
  'proc/sys/vm/watermark_scale_factor',
] as const;
