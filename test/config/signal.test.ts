import { describe, expect, it } from 'vitest';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { conditionOf, isSignal, SIGNALS } from '#config/signal.ts';

describe('signals', () => {
  it('each map to a node condition', () => {
    expect(SIGNALS.map((signal) => `${signal} ${conditionOf(signal)}`)).toEqual([
      'allocatableMemory.available MemoryPressure',
      'containerfs.available DiskPressure',
      'containerfs.inodesFree DiskPressure',
      'imagefs.available DiskPressure',
      'imagefs.inodesFree DiskPressure',
      'memory.available MemoryPressure',
      'nodefs.available DiskPressure',
      'nodefs.inodesFree DiskPressure',
      'pid.available PIDPressure',
    ]);
  });

  it('are nine, and isSignal rejects any other name', () => {
    expect(SIGNALS.every(isSignal)).toBe(true);
    expect(['swap.available', 'memory', '', 'Memory.available'].some(isSignal)).toBe(false);
  });
});

describe('formatDiagnostic', () => {
  it('omits the parts that are unknown', () => {
    const diagnostic = { file: 'f', path: 'a.b', message: 'm' };
    expect(formatDiagnostic({ ...diagnostic, line: 1, column: 2 })).toBe('f:1:2: a.b: m');
    expect(formatDiagnostic({ ...diagnostic, line: 1 })).toBe('f:1: a.b: m');
    expect(formatDiagnostic(diagnostic)).toBe('f: a.b: m');
    expect(formatDiagnostic({ ...diagnostic, path: '' })).toBe('f: m');
  });
});
