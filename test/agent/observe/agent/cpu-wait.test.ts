import { mkdirSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { readOwnCpuWaitMs } from '#agent/observe/agent/cpu-wait.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

const SOME = 'some avg10=1.00 avg60=0.50 avg300=0.10 total=9000000\n';
const FULL = 'full avg10=0.90 avg60=0.40 avg300=0.10 total=7250000\n';

it.each([
  ['of a service', '/nodeqos.slice/nodeqos.service', SOME + FULL, 7250],
  ['of a container with its own cgroup namespace', '/', SOME + FULL, 7250],
  ['as unknown on a kernel that counts no full stalls', '/', SOME, undefined],
  ['as unknown without PSI', '/', undefined, undefined],
])('reads the wait for CPU %s', (_, cgroup, pressure, expected) => {
  const root = new TempFolder();
  onTestFinished(() => {
    root.remove();
  });
  for (const folder of ['proc/self', `sys/fs/cgroup${cgroup}`])
    mkdirSync(root.path(folder), { recursive: true });
  root.write('proc/self/cgroup', `0::${cgroup}\n`);
  if (pressure !== undefined) root.write(`sys/fs/cgroup${cgroup}/cpu.pressure`, pressure);
  expect(readOwnCpuWaitMs(root.folder)).toBe(expected);
});
