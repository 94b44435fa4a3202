import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane, WHOLE_CLUSTER_NODE } from '../cluster/control-plane.ts';
import { CHART, helm } from '../cluster/helm.ts';
import { VERSION } from '../package/support/built.ts';
import { KubeletNode } from './kubelet-node.ts';
import { flagsOfMachine, LAYOUTS, type Layout } from './layouts.ts';
import { MIB, type Pod } from './objects.ts';
import { Registry } from './registry.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { useWholeCluster } from './whole-cluster.ts';

type Amounts = Readonly<Record<string, string>>;
type Configz = Partial<Record<'evictionHard' | 'evictionSoft' | 'kubeReserved' | 'systemReserved', Amounts>>;

interface AgentState {
  readonly thresholds: readonly {
    signal: string;
    type: string;
    value: { quantity?: number; percentage?: number };
  }[];
  readonly troubles: readonly string[];
}

const HEAD = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
const NODE = `/api/v1/nodes/${WHOLE_CLUSTER_NODE}`;

/** One machine, whose kubelet is restarted as each platform would start it. */
class Platforms {
  readonly #plane: ControlPlane;
  readonly #node: KubeletNode;
  readonly #image: string;
  agent: Pod | undefined;

  constructor(plane: ControlPlane, node: KubeletNode, image: string) {
    this.#plane = plane;
    this.#node = node;
    this.#image = image;
  }

  async restartKubelet({ program = 'kubelet', files, flags, k3sArguments }: Layout): Promise<void> {
    const { machine, api } = this.#node;
    const before = await this.#node.facts();
    const copies = Object.entries(files).map(([path, fields], index) => {
      const content = { ...(index === 0 ? before.configuration : HEAD), ...fields };
      writeFileSync(join(machine.shared, `layout-${index}`), JSON.stringify(content));
      return `mkdir -p ${dirname(path)}; install -m 600 /host/layout-${index} ${path}`;
    });
    const all = [...flags, ...(copies.length === 0 ? flagsOfMachine(this.#plane.kubeletPort) : [])];
    await machine.succeed(`
      systemctl stop kubelet
      rm -rf /var/lib/kubelet/config.yaml /etc/kubernetes/kubelet /home/kubernetes /etc/default/kubeletconfig.json /var/lib/rancher
      ${copies.join('\n')}
      ln -sf /k8s/kubelet /run/${program}
      systemd-run --quiet --setenv=GOGC=300 --setenv=GODEBUG=asyncpreemptoff=1 --property=TasksMax=infinity --unit=kubelet \\
        --property=StandardOutput=append:/run/kubelet.log /run/${program} --kubeconfig=/host/kubeconfig --node-ip=10.0.2.100 \\
        ${all.map((flag) => `'${flag}'`).join(' ')}`);
    const annotations = {
      'k3s.io/node-args': k3sArguments === undefined ? null : JSON.stringify(k3sArguments),
    };
    await api.send('PATCH', NODE, { metadata: { annotations } });
    await this.#node.until('the Node has the new allocatable', async () => {
      return (await this.#node.facts()).allocatable !== before.allocatable;
    });
  }

  async install(platform: string): Promise<void> {
    const values = ['--set', `platform=${platform}`, '--set', this.#image];
    this.agent = await this.#node.rollOut(() =>
      this.#helm('install', 'nodeqos', CHART, '--create-namespace', ...values),
    );
  }

  async uninstall(): Promise<void> {
    await this.#helm('uninstall', 'nodeqos');
    await this.#node.until('the agent is gone', async () => {
      return (await this.#node.api.list('/api/v1/namespaces/nodeqos/pods')).length === 0;
    });
  }

  /** The thresholds of the running agent, and the reservations of a plan in its pod. */
  async seen(): Promise<{
    thresholds: Record<string, number>;
    reservedMib: number;
    troubles: readonly string[];
  }> {
    const { thresholds, troubles } = JSON.parse(await this.ask('state')) as AgentState;
    const { node } = JSON.parse((await this.inPod('plan', '-o', 'json')).stdout) as {
      node: Record<'memoryCapacityBytes' | 'memoryAllocatableBytes', number>;
    };
    const entries = thresholds
      .filter(({ signal }) => /^(?:memory|nodefs|pid)\./.test(signal))
      .map(({ signal, type, value: { quantity, percentage = 0 } }) => [
        `${type} ${signal}`,
        quantity === undefined ? Math.round(percentage * 100) : quantity / MIB,
      ]);
    return {
      thresholds: Object.fromEntries(entries) as Record<string, number>,
      reservedMib: (node.memoryCapacityBytes - node.memoryAllocatableBytes) / MIB,
      troubles: troubles.filter((one) => one.startsWith('kubelet')),
    };
  }

  /** The same by the kubelet's /configz, whose amounts are all in Mi or percent. */
  async configured(): Promise<{ thresholds: Record<string, number>; reservedMib: number }> {
    const { kubeletconfig: own } = await this.#node.api.send<{ kubeletconfig: Configz }>(
      'GET',
      `${NODE}/proxy/configz`,
    );
    const entries = Object.entries({ hard: own.evictionHard, soft: own.evictionSoft }).flatMap(
      ([type, amounts = {}]) =>
        Object.entries(amounts)
          .filter(([signal]) => !signal.startsWith('imagefs'))
          .map(([signal, amount]) => [`${type} ${signal}`, Number.parseInt(amount, 10)] as const),
    );
    const mib = (amounts: Amounts | undefined): number => Number.parseInt(amounts?.['memory'] ?? '0', 10);
    return {
      thresholds: Object.fromEntries(entries),
      reservedMib: mib(own.kubeReserved) + mib(own.systemReserved),
    };
  }

  async ask(route: string): Promise<string> {
    return await this.#node.machine.succeed(
      `busybox wget -qO- http://${this.agent?.status.podIP ?? ''}:9477/${route}`,
    );
  }

  async inPod(...args: readonly string[]): Promise<{ readonly stdout: string; readonly stderr: string }> {
    return await this.#plane.kubectl('exec', '-n', 'nodeqos', 'daemonset/nodeqos', '--', 'nodeqos', ...args);
  }

  async log(): Promise<string> {
    return (await this.#plane.kubectl('logs', '-n', 'nodeqos', 'daemonset/nodeqos')).stdout;
  }

  async #helm(...args: readonly string[]): Promise<string> {
    return await helm(this.#plane.folder, ...args, '-n', 'nodeqos');
  }
}

/** Pushes the image, and boots a node that has to pull it. */
async function withPushedImage(
  act: (platforms: Platforms, node: KubeletNode) => Promise<void>,
): Promise<void> {
  const plane = await ControlPlane.startWhole();
  onTestFinished(() => plane.stop());
  const registry = await Registry.start(plane.folder);
  onTestFinished(registry.stop);
  const image = await registry.push();
  const { digest, architectures } = await registry.index(VERSION);
  expect([architectures, image]).toEqual([
    ['amd64', 'arm64'],
    `image.repository=${registry.address}/nodeqos,image.digest=${digest}`,
  ]);
  const options = {
    name: WHOLE_CLUSTER_NODE,
    linux: '6.1',
    memoryMib: 2048,
    driver: 'systemd',
    runtime: 'runc',
    configuration: {},
  } as const;
  await KubeletNode.use(plane, options, async (node) => {
    // containerd takes plain HTTP only from its own loopback.
    await node.machine.succeed(`systemd-run --quiet --unit=registry --socket-property=ListenStream=${registry.address} \\
      /lib/systemd/systemd-socket-proxyd 10.0.2.2:${registry.port}`);
    const platforms = new Platforms(plane, node, image);
    await act(platforms, node);
    expect(platforms.agent?.status.containerStatuses).toMatchObject([
      { imageID: `${registry.address}/nodeqos@${digest}` },
    ]);
  });
}

async function withImportedImage(
  act: (platforms: Platforms, node: KubeletNode) => Promise<void>,
): Promise<void> {
  const plane = await ControlPlane.startWhole();
  onTestFinished(() => plane.stop());
  await useWholeCluster(plane, 2048, (node) =>
    act(new Platforms(plane, node, 'image.pullPolicy=Never'), node),
  );
}

it.runIf(IS_LONG)(
  "the chart runs a pushed image by its digest, and has the kubelet's amounts under each platform's layout",
  () =>
    withPushedImage(async (platforms) => {
      for (const [index, [name, layout]] of Object.entries(LAYOUTS).entries()) {
        if (index > 0) await platforms.uninstall();
        await platforms.restartKubelet(layout);
        await platforms.install(layout.platform);
        const configured = await platforms.configured();
        console.log(`${name}: ${JSON.stringify(configured)}`);
        expect.soft(await platforms.seen(), name).toEqual({ ...configured, troubles: [] });
      }
    }),
  NODE_TIMEOUT_MS,
);

it.runIf(IS_LONG)(
  "an agent reports a wrong platform or files that disagree with the Node, and without any files uses the Node's values",
  () =>
    withImportedImage(async (platforms, node) => {
      const ofEks = { thresholds: { 'hard memory.available': 300 }, reservedMib: 305 };
      await platforms.restartKubelet(LAYOUTS.eks);
      await platforms.install('gke');
      expect(await platforms.seen()).toMatchObject({
        ...ofEks,
        troubles: [expect.stringMatching(/value platform=eks$/)],
      });
      expect((await platforms.log()).match(/platform=eks/g)).toHaveLength(1);

      await platforms.uninstall();
      await platforms.install('other');
      expect(await platforms.seen()).toMatchObject({ ...ofEks, troubles: [] });
      expect(await platforms.log()).toContain('the settings are inferred from the Node: 305Mi reserved');

      // The drop-in is changed, and the kubelet not restarted.
      await platforms.uninstall();
      await platforms.install('eks');
      await node.machine.succeed(
        'sed -i s/300Mi/120Mi/ /etc/kubernetes/kubelet/config.json.d/40-nodeadm.conf',
      );
      const hasTrouble = async () =>
        (await platforms.ask('metrics')).includes('nodeqos_trouble{part="kubelet"} 1');
      await node.until('the metric shows it', hasTrouble);
      const sentence =
        /threshold of 120Mi, but its Node implies 305Mi reserved and a hard threshold of 300Mi/;
      expect(await platforms.log()).toMatch(sentence);
      expect((await platforms.inPod('status')).stdout.replaceAll(/\s+/g, ' ')).toMatch(sentence);
      expect(await platforms.seen()).toMatchObject(ofEks);

      await node.machine.succeed('systemctl restart kubelet');
      await node.until('the agent has seen the Node follow', async () => !(await hasTrouble()));
      expect(await platforms.seen()).toEqual({ ...(await platforms.configured()), troubles: [] });
    }),
  NODE_TIMEOUT_MS,
);
