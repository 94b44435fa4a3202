import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { MemoryStat, type MemoryStatKey } from '#cgroup/tree/memory-stat.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import type { Warning } from '#cgroup/warning.ts';

/** Reads cgroup files and collects a warning for each unreadable or incomplete one. */
export class CgroupReader {
  readonly warnings: Warning[] = [];
  readonly #cgroups: FileTree;

  constructor(cgroups: FileTree) {
    this.#cgroups = cgroups;
  }

  /** The text of a file; undefined if there is none. `pod` is namespace/name, for the warning. */
  text(cgroup: string, file: string, pod: string | null, consequence: string): string | undefined {
    const read = this.#cgroups.readFile(pathOf(cgroup, file));
    if (read.kind === 'read') return read.text;
    const cause = read.kind === 'missing' ? 'is not there' : `could not be read (${read.code})`;
    this.#warn('unreadable-file', { cgroup, file, pod }, `${cause}: ${consequence}`);
    return undefined;
  }

  /** A file that holds one counter. */
  counter(cgroup: string, file: string, pod: string | null, consequence: string): bigint | undefined {
    const text = this.text(cgroup, file, pod, consequence);
    if (text === undefined) return undefined;
    const counter = parseCounter(text);
    if (counter === undefined) {
      this.#warn('unreadable-file', { cgroup, file, pod }, `holds no number: ${consequence}`);
    }
    return counter;
  }

  /**
   * Reads memory.stat, and warns if it lacks one of the `needed` keys. A missing key is unknown, not 0 as in the kubelet: without
   * inactive_file, page cache would count as working set.
   */
  memoryStat(
    cgroup: string,
    needed: readonly MemoryStatKey[],
    pod: string | null,
    consequence: string,
  ): MemoryStat {
    const text = this.text(cgroup, 'memory.stat', pod, consequence);
    const stat = new MemoryStat(text ?? '');
    if (text === undefined) return stat;
    const missing = needed.filter((key) => stat.bytes(key) === undefined);
    if (missing.length > 0) {
      this.#warn(
        'memory-stat-incomplete',
        { cgroup, file: 'memory.stat', pod },
        `has no ${missing.join(', ')}: ${consequence}`,
      );
    }
    return stat;
  }

  #warn(code: string, { cgroup, file, pod }: PodFile, problem: string): void {
    const path = pathOf(cgroup, file);
    this.warnings.push({ code, message: `${this.#cgroups.nameOf(path)} ${problem}`, cgroup, pod, path });
  }
}

interface PodFile {
  readonly cgroup: string;
  readonly file: string;
  readonly pod: string | null;
}

function pathOf(cgroup: string, file: string): string {
  return cgroup === '' ? file : `${cgroup}/${file}`;
}
