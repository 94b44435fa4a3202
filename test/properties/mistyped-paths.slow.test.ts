// The real agent, enforcing, with one mistyped path in nodeqos.yaml. The kubelet's defaults would remove this node's protection and
// evict a pod.

import { readdirSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { healthInput } from '#agent/assembly/agent/report/http.ts';
import { health, readiness } from '#agent/report/http/health.ts';
import { BuiltNode, MI, runningPod } from '../fakes/node/built-node.ts';
import { run } from '../fakes/program/run-command.ts';
import { logOf } from '../fakes/program/ticking-agent.ts';

const KUBELET = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
const NODEQOS = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
const PATHS = {
  'kubeletConfiguration.file': '/etc/kubelet/main.yaml',
  'kubeletConfiguration.dropInDir': '/etc/kubelet/conf.d',
  'pods.source': '/pods.json',
  'stats.source': '/etc/stats/summary.json',
  'kubelet.tokenFile': '/etc/nodeqos/token',
  'kubelet.caFile': '/etc/nodeqos/ca.crt',
  'kubelet.clientCertificateFile': '/etc/nodeqos/client.crt',
  'kubelet.clientKeyFile': '/etc/nodeqos/client.key',
  'api.kubeconfig': '/etc/nodeqos/kubeconfig',
  'runtime.endpoint': '/run/runtime.sock',
  'taints.node': '/etc/nodeqos/node.json',
};
type Key = keyof typeof PATHS;
const KEYS = Object.keys(PATHS) as Key[];

async function fullNode(): Promise<BuiltNode> {
  const pods = [runningPod('web', '100Mi'), runningPod('db', '1Gi')];
  const node = await BuiltNode.of({ pods, usage: { 'web/app': '2Gi', 'db/app': '900Mi' } });
  const { signals } = await node.ask('status');
  const available = signals.find(({ signal }) => signal === 'memory.available')?.available ?? 0;
  node.edit('sys/fs/cgroup/memory.stat', (text) =>
    text.replace(/^anon (\d+)/m, (_, bytes) => `anon ${Number(bytes) + available - 40 * MI}`),
  );
  node.edit('proc/meminfo', (text) => text.replace(/(?<=^Mem(?:Free|Available): +)\d+/gm, `${40 * 1024}`));
  for (const key of KEYS.slice(3)) node.write(PATHS[key].slice(1), '{}');
  const files = {
    'etc/kubelet/main.yaml': { ...KUBELET, memoryReservationPolicy: 'TieredReservation' },
    'etc/kubelet/conf.d/10.conf': { ...KUBELET, evictionHard: { 'memory.available': '10Mi' } },
    'etc/nodeqos/node.json': { apiVersion: 'v1', kind: 'Node', metadata: { name: 'n1' } },
  };
  for (const [path, document] of Object.entries(files)) node.write(path, JSON.stringify(document));
  return node;
}

/** Besides the kubelet's files, it states only the path that is tried. */
function configure(node: BuiltNode, key: Key, path: string): void {
  const [section = '', name = ''] = key.split('.');
  const kubeletConfiguration = {
    file: PATHS['kubeletConfiguration.file'],
    dropInDir: PATHS['kubeletConfiguration.dropInDir'],
  };
  const sections: Record<string, object> = { kubeletConfiguration, taints: { evict: key === 'taints.node' } };
  sections[section] = { ...sections[section], [name]: key === 'stats.source' ? `summary:${path}` : path };
  if (name.startsWith('client')) {
    const pair = { clientCertificateFile: PATHS['kubelet.clientCertificateFile'] };
    sections[section] = { ...pair, clientKeyFile: PATHS['kubelet.clientKeyFile'], ...sections[section] };
  }
  node.write('etc/nodeqos/nodeqos.yaml', JSON.stringify({ ...NODEQOS, ...sections }));
}

function limitsOf(node: BuiltNode): Record<string, string> {
  const files = readdirSync(`${node.root}/sys/fs/cgroup`, { recursive: true, encoding: 'utf8' });
  const limits = files.filter((file) => /memory\.(min|low|high)$|cgroup\.kill$/.test(file));
  return Object.fromEntries(limits.map((file) => [file, node.read(`sys/fs/cgroup/${file}`)]));
}

/** A letter is left out, doubled or put in upper case. */
function typosOf(path: string): fc.Arbitrary<string> {
  const letters = [...path.matchAll(/[a-z]/g)].map(({ index }) => index);
  return fc.tuple(fc.constantFrom(...letters), fc.nat(2)).map(([at, kind]) => {
    const letter = path.charAt(at);
    return `${path.slice(0, at)}${['', letter + letter, letter.toUpperCase()][kind] ?? ''}${path.slice(at + 1)}`;
  });
}

async function protectedNode(): Promise<BuiltNode> {
  const node = await fullNode();
  configure(node, 'pods.source', PATHS['pods.source']);
  await node.run('apply');
  expect(node.cgroupValue('memory.low')).toBe(1124 * MI);
  return node;
}

/** The answers of /healthz and /readyz. */
function probesOf(daemon: Daemon) {
  const input = { ...healthInput(daemon), nowMs: daemon.agent.last?.atMs ?? 0 };
  return [health(input), readiness(input)];
}

describe('a mistyped path', () => {
  it.each(KEYS.slice(0, 3))(
    'in %s removes no value and evicts no pod, at the start or in a reload',
    async (key) => {
      const node = await protectedNode();
      const before = limitsOf(node);
      const reloadWith = (path: string) => (daemon: Daemon) => {
        configure(node, key, path);
        daemon.reload.request();
      };
      const property = fc.asyncProperty(typosOf(PATHS[key]), async (typo) => {
        configure(node, key, typo);
        const fault = `nodeqos.yaml:1:\\d+: ${key}: there is no \\w+ \\S*${typo}; check the path`;
        const { status, stdout } = await node.run('check');
        expect([status, stdout]).toEqual([1, expect.stringMatching(`error: \\S*${fault}`)]);
        const log = await logOf(node, reloadWith(PATHS[key]), reloadWith(typo));
        expect(log).toMatch(
          new RegExp(
            `${fault}\\. Until it appears.*configuration: recovered.*configuration rejected.*${fault}`,
            's',
          ),
        );
        expect(log).not.toMatch(/evicting|would evict|wrote|would write/);
        expect(limitsOf(node)).toEqual(before);
      });
      await fc.assert(property, { numRuns: 2 });
    },
  );

  it('puts the agent on hold, which fails its readiness', async () => {
    const node = await protectedNode();
    configure(node, 'kubeletConfiguration.dropInDir', '/etc/kubelet/cnof.d');
    const answers = [];
    const probe = (daemon: Daemon) => void answers.push(...probesOf(daemon));
    await logOf(
      node,
      probe,
      () => {
        renameSync(`${node.root}/etc/kubelet/conf.d`, `${node.root}/etc/kubelet/cnof.d`);
      },
      probe,
    );
    const onHold = { ok: false, why: expect.stringMatching(/^on hold: .*no directory \S*cnof.d/) };
    expect(answers).toEqual([{ ok: true }, onHold, { ok: true }, { ok: true }]);
  });

  it.each(KEYS.slice(4, -1))(
    'in %s, which this agent does not need, is only an error of check',
    async (key) => {
      const node = await fullNode();
      configure(node, key, `${PATHS[key]}x`);
      const { status, stdout } = await node.run('check');
      expect([status, stdout]).toEqual([1, expect.stringContaining(`${key}: there is no`)]);
      const look = async (daemon: Daemon) => {
        await daemon.agent.idle();
        expect([node.cgroupValue('memory.low'), daemon.agent.config.eviction.evictions]).toEqual([
          1124 * MI,
          // A kubeconfig marks the node as a kubelet's.
          key === 'api.kubeconfig' ? 'dry' : 'on',
        ]);
        expect(probesOf(daemon)).toEqual([{ ok: true }, { ok: true }]);
        daemon.reload.request();
      };
      expect(await logOf(node, look, look)).not.toContain('rejected');
    },
  );

  it.each(['stats.source', 'taints.node'] as const)(
    'in %s, which the agent needs, is reported, and evicts no pod',
    async (key) => {
      const node = await protectedNode();
      const before = limitsOf(node);
      configure(node, key, `${PATHS[key]}x`);
      const { stderr } = await node.run('run', '--once', '--enforce', '--listen', 'none');
      expect([stderr, limitsOf(node)]).toEqual([expect.stringContaining(`${PATHS[key]}x`), before]);
    },
  );

  it.each([['plan'], ['apply'], ['run', '--once', '--enforce', '--listen', 'none']])(
    'makes %s exit with status 66',
    async (...argv) => {
      const node = await protectedNode();
      configure(node, 'kubeletConfiguration.file', '/etc/kubelet/mian.yaml');
      const { status, stderr } = await node.run(...argv);
      expect([status, node.cgroupValue('memory.low')]).toEqual([66, 1124 * MI]);
      expect(stderr).toContain('kubeletConfiguration.file: there is no file');
    },
  );

  it('is only a warning in a nodeqos.yaml that is checked away from its node', async () => {
    const node = await fullNode();
    const file = node.json('nodeqos.yaml', { ...NODEQOS, api: { kubeconfig: '/etc/nodeqos/nowhere' } });
    const { status, stdout } = await run('check', file);
    expect([status, stdout]).toEqual([
      0,
      expect.stringMatching(/warning: .*api.kubeconfig: there is no file/),
    ]);
  });
});

describe('a configured file', () => {
  it('is waited for, and read as soon as it appears', async () => {
    const node = await fullNode();
    configure(node, 'kubeletConfiguration.file', '/etc/kubelet/late.yaml');
    const appears = () => {
      expect(node.cgroupValue('memory.low')).toBe(0);
      renameSync(`${node.root}/etc/kubelet/main.yaml`, `${node.root}/etc/kubelet/late.yaml`);
    };
    const log = await logOf(node, appears, ({ agent }) => agent.idle());
    expect([log, node.cgroupValue('memory.low')]).toEqual([expect.stringContaining('recovered'), 1124 * MI]);
  });

  it('may have .. in its path', async () => {
    const node = await fullNode();
    configure(node, 'kubeletConfiguration.file', '/etc/nodeqos/../kubelet/main.yaml');
    expect((await node.run('check', '--all')).stdout).toMatch(/is valid.*TieredReservation/s);
  });

  it('is needed: with the defaults instead, this node would evict a pod', async () => {
    const node = await fullNode();
    node.write('etc/nodeqos/nodeqos.yaml', JSON.stringify(NODEQOS));
    expect(await node.eviction()).toMatchObject({ name: 'web' });
  });
});

describe('check of a drop-in on its own', () => {
  it.each([
    [{ memoryQos: { throttlingFactor: 0.8 } }, 0, 'is valid'],
    [{ memoryQos: { throttlingFactor: '0.8' } }, 1, 'expected a number'],
    [{ mode: 'enforce', memoryQOS: {} }, 1, 'memoryQOS'],
  ])('%j', async (dropIn, status, text) => {
    const node = await fullNode();
    const checked = await node.run('check', node.json('80-own.yaml', dropIn));
    expect([checked.status, checked.stdout]).toEqual([status, expect.stringContaining(text)]);
  });
});

it('check reads a directory of drop-ins, recognises a drop-in despite a mistyped key, and warns of a wrong suffix', async () => {
  const node = await fullNode();
  const typo = node.write('copy/nodeqos.yaml.d/10.yaml', 'evicton: {enabled: false}');
  for (const path of [dirname(typo), node.write('typo.yaml', 'evicton: {enabled: false}')]) {
    const { status, stdout } = await run('check', path);
    expect(status).toBe(1);
    expect(stdout).toMatch(/^error: .*did you mean eviction\?/m);
  }
  node.write('etc/nodeqos/nodeqos.yaml.d/10-off.yml', 'mode: dry-run');
  expect((await node.run('check')).stdout).toMatch(/10-off\.yml: is not read/);
  expect((await node.run('plan')).warnings).toContainEqual(
    expect.stringContaining('10-off.yml: is not read'),
  );
});
