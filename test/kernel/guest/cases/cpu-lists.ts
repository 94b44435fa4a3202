import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { counter, MIB, sleep, until } from '../machine.ts';
import type { KernelCase, Notes } from '../result.ts';
import { populated, WATCH_MS } from '../shortage.ts';
import { meminfoBytes } from '../swap.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { hog, Workload } from '../workload.ts';

const WORKER_MIB = 160;
/** What is free before the workers end, and after the burst. The OOM killer counts as near at about 110Mi. */
const LEFT_MIB = { before: 300, after: 220 };
/** Like `hog`, at about 300 MiB/s. Emulation reaches that only with huge pages, and a slower burst would give the lists time to drain. */
const BURST = `$| = 1; $mib = <STDIN>;
for (1 .. $mib / 8) { syscall(9, 0, ${8 * MIB}, 3, 0x8022, -1, 0) != -1 or die; select(undef, undef, undef, 0.01) }
print "done\\n"; sleep`;

function listedMib(): number {
  const counts = readFileSync('/proc/zoneinfo', 'utf8').matchAll(/count: +(\d+)/g);
  return Math.round([...counts].reduce((sum, [, pages]) => sum + Number(pages), 0) / 256);
}

const availableMib = (): number => Math.round(meminfoBytes('MemAvailable') / MIB);

async function onCpu(cpu: number, cgroup: string, mib: number): Promise<Workload> {
  const process = await hog(cgroup, 1);
  execFileSync('taskset', ['-p', String(1 << cpu), String(process.child.pid)]);
  await process.grow(mib);
  return process;
}

/** Three workers of a job end on their CPUs, and a pod on the fourth has a burst that fits. */
async function burstFits(node: TestNode, notes: Notes): Promise<void> {
  const job = node.add({ name: 'job', class: 'Burstable', request: '600Mi' });
  const store = node.add({ name: 'store', class: 'Burstable', request: '4Gi' });
  const pod = node.add({ name: 'burst', class: 'Burstable', request: '16Mi' });
  node.configure({ profile: 'protect', memoryQos: { enabled: false } });
  const burst = new Workload(pod.container, ['taskset', '1', 'perl', '-e', BURST]);
  const workers = await Promise.all([1, 2, 3].map((cpu) => onCpu(cpu, job.container, 1)));
  const filler = await onCpu(0, store.container, availableMib() - 1200);
  const agent = await node.startAgent('--enforce');
  await filler.grow(availableMib() + listedMib() - LEFT_MIB.before - 3 * WORKER_MIB);
  await sleep(10_000);

  // A CPU's list may grow by what that CPU has allocated in the last seconds, so the job is a short one.
  await Promise.all(workers.map((worker) => worker.grow(WORKER_MIB)));
  for (const { child } of workers) child.kill('SIGKILL');
  await until(() => !populated(job), 'the end of the workers');
  notes(`after the job, MemAvailable is ${availableMib()}Mi, and the lists hold ${listedMib()}Mi`);
  const startMs = performance.now();
  burst.order(availableMib() + listedMib() - LEFT_MIB.after);
  await until(() => burst.says('done') || !burst.isRunning, 'the end of the burst');
  notes(
    `after a burst of ${Math.round(performance.now() - startMs)} ms, MemAvailable is ${availableMib()}Mi, and the lists hold ${listedMib()}Mi`,
  );
  await sleep(WATCH_MS);
  assert.deepEqual(agent.records('evicting'), [], agent.said);
  assert.deepEqual([burst.isRunning, counter(node.kubepods, 'memory.events', 'oom_kill')], [true, 0]);
}

export const CPU_LIST_CASES: readonly KernelCase[] = [
  {
    name: 'profile protect: a burst that fits is not evicted while free pages wait on the per-CPU lists',
    kernels: ['qemu-6.12'],
    isFullOnly: true,
    machine: { cpus: 4, memoryMib: 4096 },
    run: (notes) => onNode((node) => burstFits(node, notes)),
  },
];
