/** The value of a cgroup file for display. memory.oom.group holds 0 or 1, and every other file bytes. */
export function fileValueText<Value>(file: string, value: Value, asBytes: (value: Value) => string): string {
  return file === 'memory.oom.group' && typeof value === 'number' ? String(value) : asBytes(value);
}
