import { mkdirSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import { MI } from '#test/fakes/node/built-node.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const POD = 'kubepods/burstable/poda1';
const LEAF = `${POD}/c1`;
const WITH_ID = { containerStatuses: [{ name: 'app', containerID: 'containerd://c1' }] };
const TICK = ['run', '--once', '--listen', 'none'];

let node: NodeFolder;
beforeEach(() => {
  node = new NodeFolder('empty');
  mkdirSync(node.path(`sys/fs/cgroup/${LEAF}`), { recursive: true });
  return () => {
    node.remove();
  };
});

function writeRoot(usedMib = 900): void {
  node.write('proc/meminfo', `MemTotal: 4194304 kB\nMemAvailable: ${(4096 - usedMib) * 1024} kB\n`);
  node.writeCgroup('cgroup.controllers', 'memory\n');
  node.writeCgroup('memory.stat', `anon ${usedMib * MI}\nfile 0\ninactive_file 0\n`);
}

/** What the manual lists. */
function writeLeast(): void {
  writeRoot();
  const files = { min: 0, low: 0, high: 'max', max: 'max', current: 300 * MI, stat: 'inactive_file 0' };
  for (const cgroup of ['kubepods', 'kubepods/burstable', POD, LEAF])
    for (const [name, value] of Object.entries(files))
      node.writeCgroup(`${cgroup}/memory.${name}`, `${value}\n`);
  node.writeCgroup(`${POD}/cgroup.kill`, '');
}

async function outputOf(argv: readonly string[], status: object = WITH_ID): Promise<string> {
  const resources = { requests: { memory: '200Mi' }, limits: { memory: '1000Mi' } };
  const spec = { containers: [{ name: 'app', resources }] };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'shop', uid: 'a1' }, spec, status };
  const pods = node.scratch.write('pod.json', JSON.stringify(pod));
  const { stdout, stderr, warnings } = await run(
    ...argv,
    '--root',
    node.root,
    '--pods',
    pods,
    '--throttling-factor',
    '0.9',
  );
  return [stdout, stderr, ...warnings].join('\n');
}

describe('a tree made by hand', () => {
  it.each([['apply'], TICK])('is told all that it lacks at once, by %s', async (...argv) => {
    const rest = /proc\/meminfo.*memory\.stat \(with anon.*memory\.high.*cgroup\.kill.*containerID/;
    const output = await outputOf(argv);
    expect(output).toMatch(rest);
    expect(output).toContain('cgroup.controllers');
    node.writeCgroup('cgroup.controllers', 'memory\n');
    expect(await outputOf(argv)).toMatch(rest);
  });

  it('is not told that an existing cgroup is absent', async () => {
    writeRoot();
    expect(await outputOf(['apply'])).toContain(
      `its cgroup ${POD} lacks memory.min, memory.low, memory.high`,
    );
  });

  it.each(['kubelet', 'protect'])('needs no more than the manual lists, under %s', async (profile) => {
    writeLeast();
    expect(await outputOf([...TICK, '--enforce', '--profile', profile])).toMatch(
      /wrote memory\.high .* 920Mi/,
    );
    writeRoot(4090);
    const output = await outputOf([...TICK, '--profile', profile]);
    expect(output).toContain('would evict default/shop');
    expect(output).not.toMatch(/lacks|skipped|error: |crit: /);
  });

  it('has its containers without IDs reported by the agent, unless their pod is starting', async () => {
    writeLeast();
    expect(await outputOf(TICK, {})).toContain('containers without a containerID');
    expect(await outputOf(TICK, { phase: 'Pending' })).not.toContain('containerID');
  });

  it("is told that raising a pod's usage alone makes no shortage", async () => {
    writeLeast();
    node.writeCgroup(`${POD}/memory.current`, `${4096 * MI}\n`);
    expect(await outputOf(TICK)).toMatch(/the pods use 4Gi, but kubepods only 300Mi.*--grow/);
  });
});
