// Runs in the machine: agents on real cgroups, whose memory is a file in a tmpfs for each container.
import { ftruncateSync, mkdirSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { API_VERSION } from '#config/api-version.ts';
import { startNode, usageOf } from '#test/bench/bench-agent.ts';
import { listPods, POD_LIST, serveEntries } from '#test/bench/support/guest.ts';
import { answerOf } from '#test/e2e/support/http-answer.ts';
import { MIB, MOUNT, writeCgroup } from '#test/kernel/guest/machine.ts';
import { type TestPod, testPod, tiers } from '#test/kernel/guest/pod.ts';
import { makeParent } from '#test/kernel/guest/test-node.ts';
import { compare, type MeasuredAgent } from '../compare.ts';
import type { KernelRun } from '../real-kernel.ts';
import { wanderer } from '../usage-random-walk.ts';

const PODS = 30;
const USUAL_BYTES = 16 * MIB;
const CLASSES = [
  { class: 'Guaranteed', request: '64Mi', limit: '64Mi' },
  { class: 'Burstable', request: '48Mi', limit: '256Mi' },
  { class: 'BestEffort' },
] as const;

const zeros = Buffer.alloc(2 * USUAL_BYTES);
const wander = wanderer();

function enter(cgroup: string): void {
  writeCgroup(cgroup, 'cgroup.procs', String(process.pid));
}

/** Creates its cgroups, and returns a function that moves its usage. */
function startPod({ name, cgroup, container }: TestPod): () => void {
  makeParent(cgroup);
  mkdirSync(`${MOUNT}/${container}`);
  const file = openSync(`/dev/shm/${name}`, 'w');
  let [offsetBytes, heldBytes] = [0, 0];
  return () => {
    offsetBytes = wander(offsetBytes);
    const bytes = Math.max(MIB, USUAL_BYTES + offsetBytes);
    if (bytes > heldBytes) {
      // A page is charged to the cgroup of the process that writes it.
      enter(container);
      writeSync(file, zeros, 0, bytes - heldBytes, heldBytes);
    } else ftruncateSync(file, bytes);
    heldBytes = bytes;
  };
}

/** In dry-run, since the agents share one tree. */
async function startAgent(entry: string, index: number): Promise<MeasuredAgent> {
  const stateDir = `/run/agent-${index}`;
  const [config, socketPath] = [`${stateDir}.yaml`, `${stateDir}.sock`];
  const settings = { profile: 'protect', stateDir, listen: `unix:${socketPath}` };
  writeFileSync(
    config,
    JSON.stringify({ apiVersion: API_VERSION, kind: 'NodeQosConfiguration', ...settings }),
  );
  const child = startNode(process.execPath, [entry, 'run', '--config', config, '--pods', POD_LIST]);
  const ask = (path: string) => answerOf({ socketPath }, path).catch(() => undefined);
  while ((await ask('/readyz'))?.status !== 200) {
    if (child.exitCode !== null) throw new Error(`${entry} has exited with status ${child.exitCode}`);
    await sleep(1000);
  }
  return { ask, usage: () => usageOf(child) };
}

await serveEntries(async (json) => {
  const { entries, seconds } = JSON.parse(json) as KernelRun;
  writeCgroup('', 'cgroup.subtree_control', '+memory +pids');
  for (const tier of tiers('cgroupfs')) makeParent(tier);
  const pods = Array.from({ length: PODS / CLASSES.length }, () => CLASSES)
    .flat()
    .map((size, index) => testPod({ name: `pod-${index}`, ...size }, 'cgroupfs', index));
  const movers = pods.map(startPod);
  const move = (): void => {
    for (const one of movers) one();
    enter('');
  };
  move();
  listPods(pods.map((pod) => ({ pod })));
  return await compare(await Promise.all(entries.map(startAgent)), seconds, move);
});
