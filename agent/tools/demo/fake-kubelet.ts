// Simulates a kubelet on a fake node, as a process and a listening socket in the node's proc directory. That is all that nodeqos
// checks to detect a real kubelet.

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface FakeKubelet {
  readonly pid: number;
  /** The process's comm. It is not `kubelet` in a distribution that embeds the kubelet in its own binary. */
  readonly name: string;
  readonly commandLine: readonly string[];
}

/** A kubelet without flags, so that nodeqos reads the KubeletConfiguration from its default path. */
const PLAIN_KUBELET: FakeKubelet = { pid: 700, name: 'kubelet', commandLine: ['kubelet'] };
const STATUS = 'State:\tS (sleeping)\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\n';
const SOCKETS =
  '0000000000000000: 00000002 00000000 00010000 0001 01 7000 /var/lib/kubelet/device-plugins/kubelet.sock\n';

/** Creates the process's directory atomically, since a running agent may be reading proc. Throws system errors. */
export function startFakeKubelet(directory: string, kubelet: FakeKubelet = PLAIN_KUBELET): void {
  const { pid, name, commandLine } = kubelet;
  const staged = join(directory, `.process-${pid}`);
  mkdirSync(staged, { recursive: true });
  writeFileSync(join(staged, 'comm'), `${name}\n`);
  writeFileSync(join(staged, 'cmdline'), commandLine.map((word) => `${word}\0`).join(''));
  writeFileSync(join(staged, 'status'), STATUS);
  stopFakeKubelet(directory, kubelet);
  renameSync(staged, join(directory, 'proc', String(pid)));
  mkdirSync(join(directory, 'proc/net'), { recursive: true });
  writeFileSync(join(directory, 'proc/net/unix'), SOCKETS);
}

export function stopFakeKubelet(directory: string, { pid }: FakeKubelet = PLAIN_KUBELET): void {
  for (const path of ['net/unix', String(pid)])
    rmSync(join(directory, 'proc', path), { recursive: true, force: true });
}
