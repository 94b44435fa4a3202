import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { counter, MIB, MOUNT, writeCgroup } from '../machine.ts';
import type { KernelCase } from '../result.ts';
import { onNode, removeCgroup, type TestNode } from '../test-node.ts';
import { readFileAgain, removeFiles } from '../workload.ts';

/** A top-level cgroup that counts as the services', and that holds neither the tests nor the agent. */
const SERVICES = 'runtime.slice';
const PAGE_BYTES = 4096;

async function counterEqualsMemoryStat(node: TestNode): Promise<void> {
  node.add({ name: 'cart', class: 'Burstable', request: '16Mi', limit: '64Mi' });
  node.configure({ mode: 'dry-run' });
  mkdirSync(`${MOUNT}/${SERVICES}`);
  try {
    const agent = await node.startAgent();
    const exported = async (): Promise<number> => {
      const series = `nodeqos_service_memory_refaulted_bytes_total{cgroup="${SERVICES}"} `;
      const line = (await agent.metrics()).split('\n').find((one) => one.startsWith(series));
      return Number(line?.slice(series.length));
    };
    const refaultedBytes = (): number =>
      counter(SERVICES, 'memory.stat', 'workingset_refault_file') * PAGE_BYTES;
    assert.equal(await exported(), 0);

    // The file does not fit under the limit, so every further round reads it back.
    writeCgroup(SERVICES, 'memory.max', '24M');
    await readFileAgain(SERVICES, 32);
    // The kernel adds up its per-CPU counts lazily, so memory.stat can still rise between two readings.
    const [before, bytes, after] = [refaultedBytes(), await exported(), refaultedBytes()];
    assert.ok(before > MIB, `only ${before} bytes were read back`);
    assert.ok(before <= bytes && bytes <= after, `${bytes} is not between ${before} and ${after}`);
  } finally {
    removeFiles();
    await removeCgroup(SERVICES);
  }
}

export const SERVICE_METRIC_CASES: readonly KernelCase[] = [
  {
    name: "the services' counter equals their memory.stat",
    run: () => onNode(counterEqualsMemoryStat),
  },
];
