/** The files that Memory QoS owns, and that every plan includes. */
export const MEMORY_FILES = ['memory.min', 'memory.low', 'memory.high'] as const;

/** Files of a container that the runtime sets. nodeqos reads and writes them only where that is configured. */
const OPTIONAL_FILES = ['memory.swap.max', 'memory.oom.group'] as const;

/** In display order, which is also the write order within a cgroup. memory.max is never among them. */
export const WRITABLE_FILES = [...MEMORY_FILES, ...OPTIONAL_FILES] as const;

export type MemoryFile = (typeof WRITABLE_FILES)[number];

/** Whether it is one of OPTIONAL_FILES. */
export function isOptionalFile(file: MemoryFile): file is (typeof OPTIONAL_FILES)[number] {
  return file === 'memory.swap.max' || file === 'memory.oom.group';
}

/** Whether a parent's value has to cover those of its children. */
export function isProtectionFile(file: MemoryFile): file is 'memory.min' | 'memory.low' {
  return file === 'memory.min' || file === 'memory.low';
}

export const PROTECTION_FILES = ['memory.min', 'memory.low'] as const;

/** The content of a limit file: bytes (0 or 1 in memory.oom.group), or no limit. There is no -1 and no 0 that means unset. */
export type Limit = bigint | 'max';

/** Whether this is a memory.high other than `max`. */
export function isThrottle(file: MemoryFile, value: bigint | string): boolean {
  return file === 'memory.high' && value !== 'max';
}

const LONG_MAX = 9223372036854775807n;
const LINE_FEED = 10;
const DIGIT_ZERO = 48;

/** The value in a new cgroup (kernel, cgroup-v2: no protection, no limit). */
export function kernelDefault(file: MemoryFile): Limit {
  return file === 'memory.high' || file === 'memory.swap.max' ? 'max' : 0n;
}

/**
 * Parses a limit as the kernel prints it: decimal digits or `max`, and at most one newline. Anything else, including an
 * empty string, is undefined: unknown, never 0.
 */
export function parseLimit(text: string): Limit | undefined {
  if (text === '0\n') return 0n;
  const end = text.charCodeAt(text.length - 1) === LINE_FEED ? text.length - 1 : text.length;
  // Values of up to 15 digits are exact as doubles, and most values are.
  if (end <= 15) return parseShortLimit(text, end);
  const digits = text.slice(0, end);
  return /^[0-9]+$/.test(digits) ? BigInt(digits) : undefined;
}

function parseShortLimit(text: string, end: number): Limit | undefined {
  if (end === 0) return undefined;
  let value = 0;
  for (let index = 0; index < end; index += 1) {
    const digit = text.charCodeAt(index) - DIGIT_ZERO;
    if (digit < 0 || digit > 9) return end === 3 && text.startsWith('max') ? 'max' : undefined;
    value = value * 10 + digit;
  }
  return BigInt(value);
}

/** The text to write for a limit: decimal digits without sign, padding or suffix, or `max`. */
export function formatLimit(limit: Limit): string {
  return limit === 'max' ? 'max' : limit.toString();
}

/** Bytes rounded down to whole pages, as the kernel keeps them. */
export function floorToPage(bytes: bigint, pageSizeBytes: number): bigint {
  const page = BigInt(pageSizeBytes);
  return bytes - (bytes % page);
}

/** The greatest byte value below `max`: at this value and above, the kernel reads back `max` (PAGE_COUNTER_MAX). */
export function greatestLimitBytes(pageSizeBytes: number): bigint {
  return floorToPage(LONG_MAX, pageSizeBytes);
}

/**
 * The value that the kernel reads back after `bytes` is written: rounded down to a page, or `max` from PAGE_COUNTER_MAX on. Desired
 * values go through this, or a plan would find the same difference forever.
 */
export function toKernelLimit(bytes: bigint, pageSizeBytes: number): Limit {
  const floored = floorToPage(bytes, pageSizeBytes);
  return floored >= greatestLimitBytes(pageSizeBytes) ? 'max' : floored;
}

/** Orders limits by size, `max` last. */
export function compareLimits(a: Limit, b: Limit): -1 | 0 | 1 {
  if (a === b) return 0;
  if (a === 'max') return 1;
  return b === 'max' || a < b ? -1 : 1;
}

/** Compares two limits that are given as text. An unknown value is not below anything. */
export function isBelow(current: string | null, other: string): boolean {
  const [found, wanted] = [parseLimit(current ?? ''), parseLimit(other)];
  return found !== undefined && wanted !== undefined && compareLimits(found, wanted) < 0;
}

/** A limit in canonical form; null if the text is not a limit. */
export function limitText(text: string): string | null {
  const limit = parseLimit(text);
  return limit === undefined ? null : formatLimit(limit);
}
