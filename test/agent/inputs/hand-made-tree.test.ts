import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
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

async function outputOf(
  argv: readonly string[],
  status: object = WITH_ID,
  more: object = {},
): Promise<string> {
  const resources = { requests: { memory: '200Mi' }, limits: { memory: '1000Mi' } };
  const spec = { containers: [{ name: 'app', resources }], ...more };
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

describe('a hand-made cgroup tree', () => {
  it.each([['apply'], TICK])('gets one warning from %s that lists all missing files', async (...argv) => {
    const rest =
      /proc lacks meminfo.*memory\.stat \(with anon.*memory\.high.*cgroup\.kill.*docs\/reference\/inputs\.md/s;
    const output = await outputOf(argv);
    expect(output).toMatch(rest);
    expect(output).toContain('cgroup.controllers');
    expect(output).not.toMatch(/metadata\.uid|containerID/);
    node.writeCgroup('cgroup.controllers', 'memory\n');
    expect(await outputOf(argv)).toMatch(rest);
  });

  it('gets a warning about a container without an ID', async () => {
    expect(await outputOf(['apply'], {})).toContain('pod default/shop needs {name: app, containerID: ');
  });

  it('gets a warning about a sidecar without an ID', async () => {
    const initContainers = [{ name: 'proxy', restartPolicy: 'Always' }];
    expect(await outputOf(['apply'], WITH_ID, { initContainers })).toMatch(
      /needs \{name: proxy, .* in status.initContainerStatuses/,
    );
  });

  it('is reported to have no kubelet, without a warning that the kubelet may write the same files', async () => {
    writeLeast();
    const output = await outputOf([
      ...TICK,
      '--profile',
      'protect',
      '--kubelet-config',
      'examples/kubelet.yaml',
    ]);
    expect(output).toContain('this node has no kubelet');
    expect(output).not.toContain('may write the same files');
  });

  it('gets no warning about missing files in ignored directories', async () => {
    for (const path of ['kubepods/spare', `${POD}/spare`]) mkdirSync(node.path(`sys/fs/cgroup/${path}`));
    expect(await outputOf(['apply'])).not.toContain('spare');
  });

  it('gets a warning about a misnamed directory even if no file is missing', async () => {
    writeLeast();
    const [from, to] = [node.path(`sys/fs/cgroup/${POD}/app`), node.path(`sys/fs/cgroup/${LEAF}`)];
    renameSync(to, from);
    const output = await outputOf(['apply', '--dry-run']);
    expect(output).toContain(`move ${from} to ${to}`);
    expect(output).not.toContain('lacks');
  });

  it('gets a list of the missing files for a pod cgroup that exists', async () => {
    writeRoot();
    expect(await outputOf(['apply'])).toContain(
      `its cgroup ${POD} lacks memory.min, memory.low, memory.high`,
    );
  });

  it.each(['kubelet', 'protect'])(
    'works with only the files that the manual lists, under the profile %s',
    async (profile) => {
      writeLeast();
      expect(await outputOf([...TICK, '--enforce', '--profile', profile])).toMatch(
        /wrote memory\.high .* 920Mi/,
      );
      writeRoot(4090);
      const output = await outputOf([...TICK, '--profile', profile]);
      expect(output).toContain('would evict default/shop');
      expect(output).not.toMatch(/lacks|skipped|error: |crit: /);
    },
  );

  it('has its containers without IDs reported by the agent, unless their pod is starting', async () => {
    writeLeast();
    expect(await outputOf(TICK, {})).toContain('containers without a containerID');
    expect(await outputOf(TICK, { phase: 'Pending' })).not.toContain('containerID');
  });

  it('gets a warning if the pods use more than kubepods, with a hint at --grow', async () => {
    writeLeast();
    node.writeCgroup(`${POD}/memory.current`, `${4096 * MI}\n`);
    expect(await outputOf(TICK)).toMatch(/the pods use 4Gi, but kubepods only 300Mi.*--grow/);
  });
});

const CONTENTS: Readonly<Record<string, string>> = {
  meminfo: 'MemTotal: 4194304 kB\nMemAvailable: 3145728 kB',
  'cgroup.controllers': 'memory',
  'memory.stat': 'anon 0\nfile 0\ninactive_file 0',
  'memory.high': 'max',
  'memory.max': 'max',
};

/** Does what a line of the error says. It fails if that is there already. */
function follow(line: string): void {
  const [, from, to = ''] = /^move (\S+) to (\S+)$/.exec(line) ?? [];
  if (from !== undefined) {
    expect(existsSync(to), line).toBe(false);
    mkdirSync(dirname(to), { recursive: true });
    renameSync(from, to);
  }
  const [, directory, files = ''] = /^(?:create )?(\S+) (?:lacks|with) (.*)$/.exec(line) ?? [];
  if (directory === undefined) return;
  mkdirSync(directory, { recursive: true });
  for (const file of files.replaceAll(/ \(.*?\)/g, '').split(', '))
    writeFileSync(`${directory}/${file}`, `${CONTENTS[file] ?? 0}\n`, { flag: 'wx' });
}

/** Named after their classes, as people name them for a trial. */
const THREE_PODS = Object.entries({
  guaranteed: { limits: { cpu: '1', memory: '1Gi' } },
  burstable: { requests: { memory: '200Mi' }, limits: { memory: '1000Mi' } },
  besteffort: {},
}).map(([name, resources], at) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, uid: `a-${at}` },
  spec: { containers: [{ name: 'app', resources }] },
  status: WITH_ID,
}));

it.each([
  ['kubepods.slice', 1],
  ['cgroup/kubepods/burstable/poda-1/c1', 1],
  ['kubepods.slice/burstable/poda-1/app', 4],
  ['sys/fs/cgroup/kubepods/guaranteed/poda-0/app', 2],
  ['sys/fs/cgroup/kubepods/Burstable/pod-a-1/main', 3],
  ['sys/fs/cgroup/kubepods/burstable/poda-2/cri-containerd-c1.scope', 2],
  ['sys/fs/cgroup/kubepods.slice/kubepods-poda-0.slice/c1', 2],
])('a tree first laid out as %s works after following the printed hints', async (path, moves) => {
  rmSync(node.path('sys'), { recursive: true });
  mkdirSync(node.path(path), { recursive: true });
  node.write(`${path}/memory.max`, 'max\n');
  const pods = node.scratch.write(
    'pods.json',
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items: THREE_PODS }),
  );
  const argv = ['apply', '--root', node.root, '--pods', pods, '--throttling-factor', '0.9'];
  const first = await run(...argv);
  const lines = first.stderr.split('\n');
  expect(first.status).toBe(69);
  expect(lines.findIndex((line) => !line.startsWith('move '))).toBe(moves);
  for (const line of lines) follow(line);
  const second = await run(...argv);
  expect(second.stdout).toMatch(/\n2 values written, \d+ already as planned\n$/);
  expect(second.warnings.join('\n')).not.toContain('tree');
});
