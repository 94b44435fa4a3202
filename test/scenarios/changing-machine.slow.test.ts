import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { BuiltNode, GI, runningPod } from '../fakes/node/built-node.ts';
import { nestedNode, setMemory } from '../fakes/node/nested-node.ts';
import { RecordingIo } from '../fakes/program/recording-io.ts';

const PATIENT = { timeout: 20_000, interval: 20 };
const STATUS = {
  containerStatuses: [{ name: 'app', containerID: 'containerd://c1', state: { running: {} } }],
};

/** 16Gi, of which `db` uses about 5.5. */
function built(): Promise<BuiltNode> {
  return BuiltNode.of({
    pods: [runningPod('db', '1Gi', { status: STATUS })],
    usage: { 'db/app': '5Gi' },
    kubelet: { evictionHard: { 'memory.available': '20%' }, memoryThrottlingFactor: 0.5 },
  });
}

function setMeminfo(node: BuiltNode, key: string, bytes: number): void {
  const file = `${node.root}/proc/meminfo`;
  const text = readFileSync(file, 'utf8').replace(
    new RegExp(`^${key}:.*`, 'm'),
    `${key}: ${bytes / 1024} kB`,
  );
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
}

/** Runs the steps beside an agent that has started. */
async function besideAgent(
  node: BuiltNode,
  argv: readonly string[],
  steps: (log: () => string) => Promise<void>,
): Promise<void> {
  const io = new RecordingIo();
  const agent = runProgram(
    ['run', '--root', node.root, '--listen', 'none', '--interval', '100ms', ...argv],
    io,
  );
  const log = () => io.stdout + io.stderr;
  try {
    await expect.poll(log, PATIENT).toContain('starts');
    await steps(log);
  } finally {
    io.stop.abort();
    await agent;
  }
}

describe('a running agent', () => {
  it('evicts once memory is taken away', async () => {
    const node = await built();
    node.evictAsKubelet();
    await besideAgent(node, [], async (log) => {
      setMeminfo(node, 'MemTotal', 6 * GI);
      await expect.poll(log, PATIENT).toMatch(/would evict default\/db.* memory.available is/);
      await expect
        .poll(log, PATIENT)
        .toContain('the machine has changed: it has 6Gi of memory, and had 16Gi');
    });
  });

  it('raises memory.high of a container without a limit once memory is added, and logs that once', async () => {
    const node = await built();
    const high = () => node.cgroupValue('burstable/poddb/c1/memory.high');
    await besideAgent(node, ['--enforce'], async (log) => {
      await expect.poll(high, PATIENT).toBe(8.5 * GI);
      setMeminfo(node, 'MemTotal', 32 * GI);
      await expect.poll(high, PATIENT).toBe(16.5 * GI);
      expect(log().match(/the machine has changed/g)).toHaveLength(1);
    });
  });

  it('notices added swap, but keeps an explicit memory capacity', async () => {
    const node = await built();
    await besideAgent(node, ['--memory-capacity', '16Gi'], async (log) => {
      setMeminfo(node, 'MemTotal', 6 * GI);
      setMeminfo(node, 'SwapTotal', 2 * GI);
      await expect.poll(log, PATIENT).toContain('the machine has changed: it has 2Gi of swap');
      expect(log()).not.toContain('would evict');
    });
  });

  it('finds the pods of a kubelet that starts later with a different cgroup driver than expected', async () => {
    const node = await built();
    const [kubepods, away] = [`${node.root}/sys/fs/cgroup/kubepods`, node.scratch.path('kubepods')];
    const kubelet = node.json('systemd.json', {
      ...(JSON.parse(readFileSync(node.scratch.path('kubelet.json'), 'utf8')) as object),
      cgroupDriver: 'systemd',
    });
    renameSync(kubepods, away);
    await besideAgent(node, ['--enforce', '--kubelet-config', kubelet], async (log) => {
      renameSync(away, kubepods);
      await expect.poll(() => node.cgroupValue('burstable/poddb/c1/memory.high'), PATIENT).toBe(8.5 * GI);
      expect(log()).toContain('the cgroup driver is cgroupfs, and was systemd');
    });
  });

  it("switches from the former cgroup driver's empty tree once pods run under the other driver", async () => {
    const node = await built();
    const [kubepods, away] = [`${node.root}/sys/fs/cgroup/kubepods`, node.scratch.path('kubepods')];
    node.write({ 'sys/fs/cgroup/kubepods.slice/cgroup.events': 'populated 0\nfrozen 0\n' });
    renameSync(kubepods, away);
    await besideAgent(node, ['--enforce'], async () => {
      renameSync(away, kubepods);
      await expect.poll(() => node.cgroupValue('burstable/poddb/c1/memory.high'), PATIENT).toBe(8.5 * GI);
    });
  });
});

describe('an agent on a node that is a container', () => {
  it('evicts for a leak on the node, even if other processes on the host use more memory', async () => {
    const node = await nestedNode({ anon: 1000, host: 3000 });
    await besideAgent(node, ['--profile', 'protect'], async (log) => {
      // The first plan shows that a tick has sampled the host.
      await expect.poll(log, PATIENT).toContain('would write');
      setMemory(node, { anon: 3980, host: 20 });
      await expect.poll(log, PATIENT).toContain('would evict default/web');
    });
  });
});
