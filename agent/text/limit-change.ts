import { humanBytes, humanLimit } from './human.ts';

const NUMBER = /^\d+$/;

/** Formats the content of a cgroup file for display. memory.oom.group contains 0 or 1, and every other file bytes or `max`. */
export function limitValueText(file: string, value: string): string {
  return file !== 'memory.oom.group' && NUMBER.test(value) ? humanLimit(BigInt(value)) : value;
}

/** The second of two values of a file, with the difference if rounding would hide it: 512Mi + 4Ki. */
export function otherValueText(file: string, first: string, second: string): string {
  const text = limitValueText(file, second);
  if (first === second || text !== limitValueText(file, first)) return text;
  const moreBytes = BigInt(second) - BigInt(first);
  return moreBytes < 0n ? `${text} − ${humanBytes(-moreBytes)}` : `${text} + ${humanBytes(moreBytes)}`;
}

/** `max -> 1894Mi`, or `-> 1894Mi` if the old value is not known. */
export function limitChangeText(file: string, from: string | null, to: string): string {
  return from === null
    ? `-> ${limitValueText(file, to)}`
    : `${limitValueText(file, from)} -> ${otherValueText(file, from, to)}`;
}

/** The value of a cgroup file for display. memory.oom.group holds 0 or 1, and every other file bytes. */
export function fileValueText<Value>(file: string, value: Value, asBytes: (value: Value) => string): string {
  return file === 'memory.oom.group' && typeof value === 'number' ? String(value) : asBytes(value);
}
