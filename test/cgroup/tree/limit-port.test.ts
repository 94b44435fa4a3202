import { describe, expect, it } from 'vitest';
import { isCgroupPath, isMemoryFile } from '#cgroup/tree/limit-port.ts';

describe('the check of write targets', () => {
  it.each(['kubepods', 'kubepods.slice/kubepods-pod1.slice/a.scope', 'a/..b', 'a/.b', 'a/b..', ' '])(
    'accepts the cgroup path %j',
    (cgroup) => {
      expect(isCgroupPath(cgroup)).toBe(true);
    },
  );

  it.each(['', '/', '/a', 'a/', 'a//b', '.', './a', 'a/.', '..', 'a/..', 'a/../b', '../a', 'a\0', '\0/a'])(
    'rejects the cgroup path %j',
    (cgroup) => {
      expect(isCgroupPath(cgroup)).toBe(false);
    },
  );

  it.each(['memory.min', 'memory.low', 'memory.high', 'memory.swap.max', 'memory.oom.group'])(
    'accepts the file %s',
    (file) => {
      expect(isMemoryFile(file)).toBe(true);
    },
  );

  it.each(['memory.max', 'memory.swap.high', 'cgroup.procs', 'memory.min\n', '', undefined, null, 1])(
    'rejects the file %j',
    (file) => {
      expect(isMemoryFile(file)).toBe(false);
    },
  );
});
