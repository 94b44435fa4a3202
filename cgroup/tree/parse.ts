import { defined } from '#config/text/defined.ts';

/**
 * Parsers for cgroup interface files other than limits. Keys vary between kernel versions, so any order is accepted and
 * unrecognised lines are skipped. A missing key is absent from the result, never 0.
 */

const DIGITS = /^[0-9]+$/;

/** `key value` lines, as in memory.events and cgroup.events. Values that are not counters are left out. */
export function parseFlatKeyed(text: string): ReadonlyMap<string, bigint> {
  const values = new Map<string, bigint>();
  for (const line of text.split('\n')) {
    const space = line.indexOf(' ');
    const value = space > 0 ? parseCounter(line.slice(space + 1)) : undefined;
    if (value !== undefined) {
      values.set(line.slice(0, space), value);
    }
  }
  return values;
}

/** The value of one key of a flat keyed file without reading the rest, for the tick path. */
export function flatKeyedValue(text: string, key: string): bigint | undefined {
  let start = text[key.length] === ' ' && text.startsWith(key) ? key.length + 1 : -1;
  if (start < 0) {
    const inLine = `\n${key} `;
    const found = text.indexOf(inLine);
    if (found < 0) return undefined;
    start = found + inLine.length;
  }
  const end = text.indexOf('\n', start);
  return parseCounter(text.slice(start, end < 0 ? text.length : end));
}

/** A counter or a size in bytes, such as memory.current. A negative one, which kernels have shown for a moment, is 0. */
export function parseCounter(text: string): bigint | undefined {
  const trimmed = text.trim();
  if (DIGITS.test(trimmed)) return BigInt(trimmed);
  return trimmed.startsWith('-') && DIGITS.test(trimmed.slice(1)) ? 0n : undefined;
}

/** cgroup.events: whether any process is in the subtree. */
export interface CgroupEvents {
  readonly populated?: boolean;
}

export function parseCgroupEvents(text: string): CgroupEvents {
  const values = parseFlatKeyed(text);
  return defined({ populated: flag(values.get('populated')) });
}

function flag(value: bigint | undefined): boolean | undefined {
  return value === undefined ? undefined : value !== 0n;
}

/**
 * Parses cgroup.procs into sorted, unique PIDs, since the kernel promises neither. Skips 0, which is a process in another
 * namespace.
 */
export function parseProcs(text: string): readonly number[] {
  const pids = new Set<number>();
  for (const line of text.split('\n')) {
    const pid = DIGITS.test(line) ? Number(line) : 0;
    if (pid > 0 && Number.isSafeInteger(pid)) {
      pids.add(pid);
    }
  }
  return [...pids].sort((a, b) => a - b);
}

/**
 * usage - inactive_file in bytes, not below 0: what the kubelet calls the working set. Active page cache and slab stay in
 * it, which is why it is not MemTotal - MemAvailable.
 */
export function workingSetBytes(usageBytes: bigint, inactiveFileBytes: bigint): bigint {
  return inactiveFileBytes >= usageBytes ? 0n : usageBytes - inactiveFileBytes;
}

/** Averages in percent of time stalled, and the total in microseconds, as the kernel prints them. */
export interface PressureAverages {
  readonly avg10: number;
  readonly avg60: number;
  readonly avg300: number;
  readonly totalUs: bigint;
}

/** One *.pressure file; a line that the kernel does not print is absent (cpu had no `full` before 5.13). */
export interface PressureFile {
  readonly some?: PressureAverages;
  readonly full?: PressureAverages;
}

const LINE =
  /^(some|full) avg10=([0-9]+\.[0-9]+) avg60=([0-9]+\.[0-9]+) avg300=([0-9]+\.[0-9]+) total=([0-9]+)$/;

/** Parses a PSI file. Undefined if it has neither line: missing data does not mean zero pressure. */
export function parsePressure(text: string): PressureFile | undefined {
  const lines = text.split('\n').map((line) => LINE.exec(line.trimEnd()));
  const some = averages(lines, 'some');
  const full = averages(lines, 'full');
  if (some === undefined && full === undefined) return undefined;
  return defined({ some, full });
}

function averages(
  lines: readonly (RegExpExecArray | null)[],
  kind: 'some' | 'full',
): PressureAverages | undefined {
  const line = lines.find((match) => match?.[1] === kind);
  if (line === undefined || line === null) return undefined;
  const [, , avg10 = '', avg60 = '', avg300 = '', total = ''] = line;
  return {
    avg10: Number(avg10),
    avg60: Number(avg60),
    avg300: Number(avg300),
    totalUs: BigInt(total),
  };
}
