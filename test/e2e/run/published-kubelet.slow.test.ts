import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { type AgentOnNode, beside, onCalmNode } from '../support/agent-on-node.ts';

const MIB = 2 ** 20;
const FILE = 'var/lib/kubelet/config.yaml';
const HEAD = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';
const { items: PODS } = parse(readFileSync('test/fixtures/node/pods.yaml', 'utf8')) as {
  items: { metadata: { name: string } }[];
};

/** The fixture's node has 2Gi, and its kubelet's file 256Mi reserved and a threshold of 200Mi. The Node has this threshold. */
function withNode(
  thresholdMib: number,
  test: (on: AgentOnNode, server: ApiServer) => Promise<void>,
  annotations = {},
) {
  return onCalmNode(async (on) => {
    const server = new ApiServer();
    await server.start();
    try {
      for (const pod of PODS) server.store.put('pods', pod);
      server.store.put('nodes', {
        metadata: { name: 'mill-1', annotations },
        status: { capacity: { memory: '2Gi' }, allocatable: { memory: `${2048 - 256 - thresholdMib}Mi` } },
      });
      server.tokens.set(SECRET_TOKEN, AGENT);
      on.node.write('etc/nodeqos/kubeconfig', JSON.stringify(kubeconfigOf(server)));
      on.configure('profile: protect', 'api: {kubeconfig: /etc/nodeqos/kubeconfig, deadline: 60s}');
      await test(on, server);
    } finally {
      await server.stop();
    }
  });
}

function runKubelet(on: AgentOnNode, ...flags: string[]) {
  on.node.write('proc/900/comm', 'kubelet\n');
  on.node.write('proc/900/status', 'State:\tS (sleeping)\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\n');
  on.node.write('proc/900/cmdline', ['kubelet', ...flags].join('\0'));
}

/** The options and variables of a pod that mounts these paths. As a runtime does, it makes a directory of a missing one. */
function mounting(on: AgentOnNode, { file, dropIns }: { file?: string; dropIns?: string }) {
  const mounts = [
    ['--kubelet-config', 'NODEQOS_KUBELET_CONFIG', file],
    ['--kubelet-config-dir', 'NODEQOS_KUBELET_CONFIG_DIR', dropIns],
  ].flatMap(([option = '', variable = '', path]) =>
    path === undefined ? [] : [{ option, variable, path: on.node.path(path) }],
  );
  for (const { path } of mounts) if (!existsSync(path)) mkdirSync(path, { recursive: true });
  return {
    args: mounts.flatMap(({ option, path }) => [option, path]),
    env: Object.fromEntries(mounts.map(({ variable, path }) => [variable, path])),
  };
}

/** Starts the agent, and gives the kubelet's threshold as it takes it, with what it says of that. */
async function observed(on: AgentOnNode, { args, env } = mounting(on, {})) {
  const agent = await on.started(['--node-name', 'mill-1', ...args], env);
  const state = await on.state(agent, ({ thresholds }) => thresholds.length > 0, 'thresholds');
  const troubles = state.troubles.filter((one) => one.startsWith('kubelet'));
  return { agent, kubeletMib: kubeletMibIn(state), troubles };
}

/** The profile's threshold for the pods is the kubelet's and a margin of 200Mi. */
function kubeletMibIn({ thresholds }: { thresholds: readonly object[] }) {
  const [ofPods] = thresholds as { value: { quantity: number } }[];
  return Number(ofPods?.value.quantity) / MIB - 200;
}

function runKubelet138(on: AgentOnNode): void {
  on.node.write('usr/bin/kubelet', 'v1.38.0\0v1.38.0\0');
  runKubelet(on, `--config=/${FILE}`);
  symlinkSync(on.node.path('usr/bin/kubelet'), on.node.path('proc/900/exe'));
}

it(
  "the agent keeps its settings if a later edit of the kubelet's file is invalid, and doctor reports that file",
  onCalmNode(async (on) => {
    const file = (period: string): string =>
      `${HEAD}cgroupDriver: systemd\nevictionMaxPodGracePeriod: ${period}`;
    on.node.write(FILE, file('60'));
    runKubelet138(on);
    on.configure(recommendedSettings());
    const agent = await on.started(['--enforce']);
    await on.written(agent);

    on.node.write(FILE, file('120s'));
    await agent.says(/configuration rejected.*evictionMaxPodGracePeriod/);
    expect(agent.stdout + agent.stderr).not.toContain('nodeqos continues');
    expect(await beside(['doctor', '--root', on.node.root])).toMatchObject({ status: 69 });
  }),
);

it(
  'beside a running kubelet 1.38, the agent starts with a file that check rejects, and warns',
  onCalmNode(async (on) => {
    const rejected = 'featureGates: {NodeSwap: true}\nsystemReserved: {hugepages-2Mi: 3Mi}\nmaxPods: auto';
    on.node.write(FILE, `${HEAD}cgroupDriver: systemd\n${rejected}`);
    runKubelet138(on);
    on.configure(recommendedSettings());
    expect(await beside(['check', '--root', on.node.root])).toMatchObject({ status: 1 });

    const agent = await on.started(['--enforce']);
    await on.written(agent);
    await agent.says(/NodeSwap: unknown feature gate, so kubelet 1\.38 /);
    await agent.says(/hugepages-2Mi: 3Mi is not a whole number of pages.*vendor's build.*nodeqos continues/);
    await agent.says(/maxPods: expected a whole number.*nodeqos continues/);

    // That file is no reason to reject a later reload.
    on.configure('memoryQos: {reservationPolicy: Soft}');
    await on.recorded(agent, 'reload');
    expect(agent.stdout + agent.stderr).not.toContain('configuration rejected');
  }),
);

describe.concurrent("the kubelet's configuration, checked against its Node", () => {
  it(
    'says in the log, status and a metric that the file disagrees, takes the higher threshold, and recovers',
    withNode(300, async (on) => {
      const pod = mounting(on, { file: FILE });
      const { agent, kubeletMib } = await observed(on, pod);
      const sentence =
        'has 256Mi reserved and a hard threshold of 200Mi, but its Node implies 256Mi reserved and a hard threshold of 300Mi';
      expect(kubeletMib).toBe(300);
      expect(`${agent.stdout}${agent.stderr}`).toContain(sentence);
      expect((await on.ask('/metrics')).text).toContain('nodeqos_trouble{part="kubelet"} 1');
      const args = ['status', '--root', on.node.root, '--node-name', 'mill-1', '-o', 'json', ...pod.args];
      const status = new RunningNodeqos(args, [], pod.env);
      await status.ended;
      expect(status.stderr).toContain(sentence);
      expect(kubeletMibIn(JSON.parse(status.stdout) as { thresholds: object[] })).toBe(300);

      on.node.write(FILE, readFileSync(on.node.path(FILE), 'utf8').replace('200Mi', '300Mi'));
      await on.state(agent, ({ troubles }) => !troubles.join().includes(sentence), 'agreement');
      expect((await on.ask('/metrics')).text).toContain('nodeqos_trouble{part="kubelet"} 0');
    }),
  );

  it(
    "merges the mounted drop-ins and the kubelet's flags over the mounted file",
    withNode(350, async (on) => {
      on.node.write(
        'drop-ins/40-own.conf',
        `${HEAD}evictionHard: {memory.available: 350Mi}\nkubeReserved: {memory: 1Gi}`,
      );
      runKubelet(
        on,
        '--config=/etc/config.json',
        '--config-dir=/etc/config.json.d',
        '--kube-reserved=memory=128Mi',
      );
      const seen = await observed(on, mounting(on, { file: FILE, dropIns: 'drop-ins' }));
      expect(seen).toMatchObject({ kubeletMib: 350, troubles: [] });
    }),
  );

  it(
    'uses only the flags if the kubelet reads no file',
    withNode(350, async (on) => {
      runKubelet(on, '--eviction-hard=memory.available<350Mi', '--kube-reserved=memory=256Mi');
      expect(await observed(on, mounting(on, { file: FILE }))).toMatchObject({
        kubeletMib: 350,
        troubles: [],
      });
    }),
  );

  it(
    'takes the flags of k3s from its annotation',
    withNode(
      350,
      async (on) => {
        on.node.write('drop-ins/00-k3s-defaults.conf', `${HEAD}evictionHard: {nodefs.available: 5%}`);
        const seen = await observed(on, mounting(on, { dropIns: 'drop-ins' }));
        expect(seen).toMatchObject({ kubeletMib: 350, troubles: [] });
      },
      {
        'k3s.io/node-args': JSON.stringify([
          ...['agent', '--token', '********', '--kubelet-arg', 'eviction-hard=memory.available<350Mi'],
          ...[
            '--kubelet-arg',
            '--system-reserved=cpu=1,memory=256Mi',
            '--kubelet-arg',
            'config=/etc/own.conf',
          ],
        ]),
      },
    ),
  );

  it.each([
    [['--config=/home/kubernetes/kubelet-config.yaml'], 'platform=gke'],
    [['--config-dir', '/var/lib/rancher/rke2/agent/etc/kubelet.conf.d'], 'platform=rke2'],
    [['--config=/opt/kubelet.yaml'], 'kubeletConfig=/opt/kubelet.yaml, or platform=other'],
    [[], 'platform, to other if none fits'],
  ])(
    "on the wrong platform falls back to the Node's values, and for %j suggests the value %s",
    (flags, value) =>
      withNode(350, async (on) => {
        runKubelet(on, ...flags);
        const { kubeletMib, troubles } = await observed(on, mounting(on, { file: 'missing.yaml' }));
        expect(kubeletMib).toBe(350);
        expect(troubles.map((one) => one.split('; ').at(-1))).toEqual([`set the chart's value ${value}`]);
      })(),
  );

  it(
    "falls back to the Node's values without a trouble if nothing is mounted",
    withNode(350, async (on) => {
      rmSync(on.node.path(FILE));
      const { agent, ...seen } = await observed(on);
      expect(seen).toEqual({ kubeletMib: 350, troubles: [] });
      expect(agent.stderr).toContain(
        'the settings are inferred from the Node: 256Mi reserved and a hard threshold of 350Mi',
      );
    }),
  );

  it.each([
    ['whose reservation is out of sight', 350, [], 350],
    [
      'whose flags differ from its file',
      200,
      [`--config=/${FILE}`, '--eviction-hard=memory.available<400Mi'],
      400,
    ],
  ])('notices a kubelet that starts after the agent, and %s', (_, nodeMib, flags, kubeletMib) =>
    withNode(nodeMib, async (on) => {
      const limit = 'sys/fs/cgroup/kubepods.slice/memory.max';
      if (flags.length === 0) rmSync(on.node.path(FILE));
      on.node.write(limit, 'max\n');
      const { agent, ...before } = await observed(on);
      expect(before.kubeletMib).not.toBe(kubeletMib);
      runKubelet(on, ...flags);
      on.node.write(limit, `${(2048 - 256) * MIB}\n`);
      await on.state(agent, (state) => kubeletMibIn(state) === kubeletMib, "the kubelet's threshold");
    })(),
  );

  it(
    'uses the file, and says so, under a role that may not get the Node',
    withNode(350, async (on, server) => {
      server.forbidden.add('get nodes');
      const { agent, ...seen } = await observed(on);
      expect(seen).toEqual({ kubeletMib: 200, troubles: [] });
      expect(agent.stderr).toMatch(/not checked against its Node: .* the verb "get" on nodes/);
    }),
  );
});
