import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ClusterNode, MIB, NODE_NAME, runWithWarnings } from '#test/fakes/node/cluster-node.ts';

const FACTOR = 'memoryThrottlingFactor: 0.7';
const RANCHER_DEFAULTS = 'evictionHard: {nodefs.available: 5%, imagefs.available: 5%}';
const LEFT_BY_KUBEADM = 'evictionHard: {memory.available: 2Gi}\nmemoryThrottlingFactor: 0.5';
const USUAL_FILE = 'var/lib/kubelet/config.yaml';
const K3S_DROP_INS = 'var/lib/rancher/k3s/agent/etc/kubelet.conf.d';
const FLAGS = [
  ...['--kubelet-arg', '--eviction-hard', 'memory.available<640Mi'],
  ...['--kubelet-arg', 'kube-reserved+=memory=1536Mi'],
];
/** What every node below amounts to. The pod has no limit, so its memory.high shows the factor and the reservations. */
const EXPECTED = {
  thresholdBytes: 640 * MIB,
  allocatableBytes: (8192 - 1536) * MIB,
  highBytes: Math.floor(((512 + 0.7 * (8192 - 1536 - 512)) * MIB) / 4096) * 4096,
};

function rancherAnnotation(distribution: string, ...words: readonly string[]) {
  return { [`${distribution}.io/node-args`]: JSON.stringify(['server', ...words]) };
}

/** Each lays out a node, and gives the annotations of its Node. */
const NODES: Record<string, (node: ClusterNode) => object | undefined> = {
  'kubeadm with a drop-in and a flag': (node) => {
    node.writeKubeletFile(USUAL_FILE, 'evictionHard: {memory.available: 640Mi}');
    node.writeKubeletFile('etc/kubelet.d/10.conf', FACTOR);
    const flags = [
      `--config=/${USUAL_FILE}`,
      '--config-dir=/etc/kubelet.d',
      '--system-reserved=memory=1536Mi',
    ];
    node.runProcess('kubelet', 'kubelet', ...flags);
    return undefined;
  },
  'k3s beside a file that kubeadm has left': (node) => {
    node.writeKubeletFile(USUAL_FILE, LEFT_BY_KUBEADM);
    node.writeKubeletFile(`${K3S_DROP_INS}/00-k3s-defaults.conf`, `${RANCHER_DEFAULTS}\n${FACTOR}`);
    node.runProcess('k3s-server', 'k3s server');
    return rancherAnnotation('k3s', ...FLAGS);
  },
  'k3s with a data directory that only its Node names': (node) => {
    node.writeKubeletFile('srv/k3s/agent/etc/kubelet.conf.d/00.conf', `${RANCHER_DEFAULTS}\n${FACTOR}`);
    return rancherAnnotation('k3s', '-d', '/srv/k3s', ...FLAGS);
  },
  'an older k3s, which has no drop-ins and passes a file to its kubelet': (node) => {
    node.writeKubeletFile('etc/rancher/k3s/kubelet.yaml', `${RANCHER_DEFAULTS}\n${FACTOR}`);
    node.runProcess('k3s-server', 'k3s server');
    return rancherAnnotation('k3s', '--kubelet-arg', 'config=/etc/rancher/k3s/kubelet.yaml', ...FLAGS);
  },
  'RKE2 whose kubelet is down': (node) => {
    node.writeKubeletFile(USUAL_FILE, LEFT_BY_KUBEADM);
    node.writeKubeletFile('srv/rke2/agent/etc/kubelet.conf.d/00.conf', `${RANCHER_DEFAULTS}\n${FACTOR}`);
    return rancherAnnotation('rke2', '--data-dir', '/srv/rke2', ...FLAGS);
  },
  'a kubelet whose files are out of sight': (node) => {
    node.write('etc/nodeqos/nodeqos.yaml.d/factor.yaml', 'memoryQos: {throttlingFactor: 0.7}');
    return undefined;
  },
};

interface Threshold {
  readonly signal: string;
  readonly value: { readonly quantity: number };
}

function memoryThresholdIn(thresholds: readonly Threshold[]) {
  return thresholds.find(({ signal }) => signal === 'memory.available')?.value.quantity;
}

/** What each command makes of the node at this root. */
async function answersOf(root: string, ...args: readonly string[]) {
  const warnings: string[] = [];
  const ask = async (...command: readonly string[]) => {
    const { stdout, stderr } = await runWithWarnings(
      ...command,
      '--root',
      root,
      '--node-name',
      NODE_NAME,
      ...args,
    );
    warnings.push(stderr);
    return stdout;
  };
  const json = async (...command: readonly string[]) => JSON.parse(await ask(...command, '-o', 'json'));
  const { effective } = await json('check');
  const reserved = Object.values({ ...effective.kubeReserved, ...effective.systemReserved }).join();
  const plan = await json('plan');
  const doctor = await json('doctor');
  const answers = {
    check: [memoryThresholdIn(effective.evictionThresholds), reserved, effective.memoryThrottlingFactor],
    status: memoryThresholdIn((await json('status', '--listen', 'none')).thresholds),
    rank: (await json('rank')).verdict.state,
    doctor: /threshold of (\w+)/.exec(doctor.checks.find(({ id }) => id === 'memory-room').found)?.[1],
    plan: [
      plan.node.memoryAllocatableBytes,
      Number(
        plan.entries.find(({ container, file }) => container === 'app' && file === 'memory.high').desired,
      ),
    ],
  };
  return { answers, warnings: warnings.join('') };
}

const AGREED = {
  check: [EXPECTED.thresholdBytes, expect.stringMatching(/^(1536Mi|1610612736)$/), 0.7],
  status: EXPECTED.thresholdBytes,
  rank: 'due',
  doctor: '640Mi',
  plan: [EXPECTED.allocatableBytes, EXPECTED.highBytes],
};

describe.each(Object.entries(NODES))('on %s', (_name, layOut) => {
  it.each(['the API server', '--node'])(
    'the agent, every command and a capture have the same kubelet settings, with the Node from %s',
    async (source) => {
      const node = await ClusterNode.start();
      const nodeFile = node.publish(1536, 640, layOut(node));
      // 492Mi are left, which is short only by the right threshold.
      node.write('sys/fs/cgroup/memory.stat', `anon ${7700 * MIB}\nfile 0\ninactive_file 0\n`);
      const args = source === '--node' ? ['--node', nodeFile] : [];
      if (source !== '--node') node.useApi();
      node.write('etc/nodeqos/nodeqos.yaml.d/evictor.yaml', 'eviction: {evictor: dry}');

      const { answers, warnings } = await answersOf(node.root, ...args);
      expect(answers).toEqual(AGREED);
      expect(warnings).not.toMatch(/memory\.available \(100Mi\)|its Node implies/);

      const archive = join(node.inputs.folder, 'node.tar.gz');
      expect(await node.run('capture', archive, ...args)).toMatchObject({ ended: 0 });
      expect((await answersOf(archive)).answers).toEqual(AGREED);

      const agent = await node.run('run', '--once', '--enforce', ...args);
      expect(agent.stderr).not.toMatch(/memory\.available \(100Mi\)|its Node implies/);
      expect(agent.stdout + agent.stderr).toMatch(/492Mi.* 640Mi/);
      const container = 'kubepods-burstable.slice/kubepods-burstable-poda1.slice/cri-containerd-c1.scope';
      expect(node.readCgroup(`kubepods.slice/${container}/memory.high`)).toBe(String(EXPECTED.highBytes));
    },
  );
});

async function k3sNode(...words: readonly string[]) {
  const node = await ClusterNode.start();
  node.writeKubeletFile(`${K3S_DROP_INS}/00-k3s-defaults.conf`, RANCHER_DEFAULTS);
  node.runProcess('k3s-agent', 'k3s agent');
  node.publish(1536, 640, rancherAnnotation('k3s', ...words));
  node.useApi();
  return node;
}

async function reportOf(node: ClusterNode, ...args: readonly string[]) {
  const { ended, stdout } = await node.run(...args, '-o', 'json');
  return { ended, ...JSON.parse(stdout) };
}

describe('k3s', () => {
  it.each([
    ['max-pods=many', '--max-pods'],
    ['eviction-minimum-reclaim=memory.available=lots', '--eviction-minimum-reclaim'],
  ])('warns of the unreadable flag %s, and keeps the others', async (flag, name) => {
    const report = await reportOf(await k3sNode('--kubelet-arg', flag, ...FLAGS), 'check');
    expect(report).toMatchObject({ ended: 0, effective: { kubeReserved: { memory: '1536Mi' } } });
    expect(report.warnings[0].message).toContain(`leaves out the flag ${name}, and uses the others`);
  });

  it('finds the data directory in its own configuration without a Node, and says that the flags are missing', async () => {
    const node = await ClusterNode.start();
    node.writeKubeletFile(USUAL_FILE, LEFT_BY_KUBEADM);
    node.writeKubeletFile('srv/new/agent/etc/kubelet.conf.d/00.conf', FACTOR);
    node.write('etc/rancher/k3s/config.yaml', 'data-dir: /srv/old');
    node.write('etc/rancher/k3s/config.yaml.d/10-disk.yaml', 'data-dir: /srv/new');
    node.runProcess('k3s-server', '/usr/local/bin/k3s server');
    expect(await reportOf(node, 'check')).toMatchObject({
      effective: { memoryThrottlingFactor: 0.7 },
      notes: [expect.stringContaining('its flags from kubelet-arg show only on its Node')],
    });
    node.runProcess('k3s', 'k3s', 'kubectl', 'get', 'pods');
    expect((await reportOf(node, 'check')).effective.memoryThrottlingFactor).toBe(0.5);
  });

  it('advises changing the flag, not evictionHard, where a flag sets the hard thresholds', async () => {
    const node = await k3sNode('--kubelet-arg', 'eviction-hard=nodefs.available<1Gi');
    node.publish(0, 0, rancherAnnotation('k3s', '--kubelet-arg', 'eviction-hard=nodefs.available<1Gi'));
    const { checks } = await reportOf(node, 'doctor');
    expect(checks.find(({ id }) => id === 'memory-room').remedy).toMatch(
      /^set one in the kubelet's flag --eviction-hard/,
    );
  });

  it("reads a named file without the Node's flags, and only the agent warns that it differs from the Node", async () => {
    const node = await k3sNode(...FLAGS);
    const named = ['--kubelet-config', node.inputs.kubelet('evictionHard: {memory.available: 300Mi}')];
    const { effective } = await reportOf(node, 'check', ...named);
    expect([memoryThresholdIn(effective.evictionThresholds), effective.kubeReserved]).toEqual([
      300 * MIB,
      {},
    ]);
    const { stdout, stderr } = await node.run('run', '--once', ...named);
    expect(stdout + stderr).toContain(
      'has no memory reserved and a hard threshold of 300Mi, but its Node implies',
    );
  });
});

describe('without the Node', () => {
  it.each([
    ['denies it', (node: ClusterNode) => void node.server.forbidden.add('get nodes')],
    ['is down', (node: ClusterNode) => node.server.stop()],
  ])('check and doctor succeed and say what is missing if the API server %s', async (_what, breakServer) => {
    const node = await k3sNode(...FLAGS);
    await breakServer(node);
    const check = await reportOf(node, 'check');
    expect(check.ended).toBe(0);
    expect(JSON.stringify(check.warnings)).toContain('is not checked against its Node');
    const doctor = await reportOf(node, 'doctor');
    expect(doctor.ended).toBe(0);
    expect(doctor.checks.find(({ id }) => id === 'kubelet-node')).toMatchObject({ state: 'not-known' });
  });

  it('plan warns that the Node was forbidden', async () => {
    const node = await k3sNode(...FLAGS);
    node.server.forbidden.add('get nodes');
    const { stderr } = await runWithWarnings('plan', '--root', node.root, '--node-name', NODE_NAME);
    expect(stderr).toMatch(/is not checked against its Node: .*get nodes/);
  });

  it('status does not ask for the pods once the request for the Node has timed out', async () => {
    const node = await k3sNode(...FLAGS);
    node.write('etc/nodeqos/nodeqos.yaml.d/deadline.yaml', 'api: {deadline: 1s}');
    node.server.misbehave({ kind: 'hang' }, { times: 10 });
    await node.run('status', '--listen', 'none');
    expect(node.server.requests).toHaveLength(1);
  });
});
