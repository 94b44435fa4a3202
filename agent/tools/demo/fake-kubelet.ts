// The kubelet of a fake node: a process in its proc directory, which is all that nodeqos sees of a real one.

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Below those of the fake pods. */
const KUBELET_PID = 700;

export interface FakeProcess {
  readonly pid: number;
  readonly name: string;
  readonly commandLine: readonly string[];
}

/** Without flags, so that the KubeletConfiguration is read from the usual place. */
export const FAKE_KUBELET: FakeProcess = { pid: KUBELET_PID, name: 'kubelet', commandLine: ['kubelet'] };

/** Starts a process of root. It appears whole, since an agent may be looking. Throws system errors. */
export function startFakeProcess(directory: string, process: FakeProcess): void {
  const { pid, name, commandLine } = process;
  const staged = join(directory, `.process-${pid}`);
  mkdirSync(staged, { recursive: true });
  writeFileSync(join(staged, 'comm'), `${name}\n`);
  writeFileSync(join(staged, 'cmdline'), commandLine.map((word) => `${word}\0`).join(''));
  writeFileSync(join(staged, 'status'), 'State:\tS (sleeping)\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\n');
  stopFakeProcess(directory, process);
  renameSync(staged, join(directory, 'proc', String(pid)));
}

export function stopFakeProcess(directory: string, { pid }: Pick<FakeProcess, 'pid'>): void {
  rmSync(join(directory, 'proc', String(pid)), { recursive: true, force: true });
}
