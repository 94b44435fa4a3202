import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from '../cluster/api.ts';
import { binary } from '../cluster/binaries.ts';
import { type ControlPlane, WHOLE_CLUSTER_NODE } from '../cluster/control-plane.ts';
import { until } from '../cluster/until.ts';
import { KernelFailure } from '../kernel/machine/guest-process.ts';
import { Machine, type MachineOptions } from '../kernel/machine/machine.ts';
import { type Container, isReady, type Pod, type Summary, type Workload } from './objects.ts';
import type { NodeFacts } from './recording.ts';

export const NODEQOS = '/opt/guest/node /app/nodeqos.mjs';
export const KUBELET_URL = 'http://127.0.0.1:10255';
export const PODS = '/api/v1/namespaces/default/pods';

/** Only a failing test waits this long. */
const PATIENCE_MS = 600_000;
/** More at once would run into the timeouts of the runtime on a busy host. */
const PODS_AT_ONCE = 4;
const STUCK_AFTER_RETRIES = 5;

export interface NodeOptions {
  readonly name: string;
  /** If it is not the Node's name. */
  readonly hostname?: string;
  readonly linux?: MachineOptions['linux'];
  readonly memoryMib: number;
  readonly driver: 'systemd' | 'cgroupfs';
  readonly runtime: 'runc' | 'crun';
  /** If it is not the kubelet's. */
  readonly runtimeDriver?: 'systemd' | 'cgroupfs';
  /** Fields of the KubeletConfiguration. */
  readonly configuration: object;
  readonly flags?: readonly string[];
  readonly kernelArgs?: readonly string[];
  /** Files of the host, which the machine has in /app. */
  readonly files?: readonly string[];
}

const BASE_CONFIGURATION = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  staticPodPath: '/etc/kubernetes/manifests',
  address: '127.0.0.1',
  readOnlyPort: 10255,
  failSwapOn: false,
  // A container with a limit of a few millicores would take minutes to start.
  cpuCFSQuota: false,
  makeIPTablesUtilChains: false,
  runtimeRequestTimeout: '10m',
};

interface Kubeconfig {
  readonly clusters: readonly [
    { readonly cluster: { readonly server: string; readonly 'certificate-authority-data': string } },
  ];
}

export function adminKubeconfig({ folder }: ControlPlane): Kubeconfig {
  return readKubeconfig(join(folder, 'kubeconfig'));
}

function readKubeconfig(path: string): Kubeconfig {
  return JSON.parse(readFileSync(path, 'utf8')) as Kubeconfig;
}

/** Has slirp4netns forward a port of the host's loopback to the same port of the machine. */
async function forwardPort(control: string, port: number): Promise<void> {
  const route = { proto: 'tcp', host_addr: '127.0.0.1', host_port: port, guest_port: port };
  const socket = connect(control).end(JSON.stringify({ execute: 'add_hostfwd', arguments: route }));
  const answer = String(await once(socket, 'data'));
  if (!answer.includes('"return"')) throw new Error(`slirp4netns does not forward port ${port}: ${answer}`);
}

/** A kubelet that only the API server may call. */
function servingOn(port: number): object {
  return {
    address: '0.0.0.0',
    port,
    authentication: { x509: { clientCAFile: '/host/ca.crt' }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
  };
}

/** A test machine with containerd and a real kubelet. The control plane runs on the host, where it is many times faster. */
export class KubeletNode {
  readonly machine: Machine;
  readonly api: Api;
  readonly name: string;
  readonly #configuration: object;

  /** Boots a node for `act`. An error comes with the end of the node's logs. */
  static async use<Result>(
    plane: ControlPlane,
    options: NodeOptions,
    act: (node: KubeletNode) => Promise<Result>,
  ): Promise<Result> {
    const socket = join(plane.folder, `${options.name}.sock`);
    const control = `${socket}.control`;
    const port = options.name === WHOLE_CLUSTER_NODE ? plane.kubeletPort : undefined;
    const configuration = { ...(port !== undefined && servingOn(port)), ...options.configuration };
    const hardware = {
      linux: options.linux ?? '6.12',
      memoryMib: options.memoryMib,
      files: ['test/kubelet/guest', ...(options.files ?? [])],
      mounts: { '/k8s': dirname(realpathSync(binary('kubelet'))) },
      kernelArgs: [`vec0:transport=bess,dst=${socket},depth=128,gro=1`, ...(options.kernelArgs ?? [])],
    };
    return await Machine.use(hardware, async (machine) => {
      const node = new KubeletNode(machine, plane.api, { ...options, configuration });
      for (const path of [socket, control]) rmSync(path, { force: true });
      // Bound to the loopback, the machine's connections cannot leave the host.
      const args = [
        '--target-type=bess',
        '--disable-dns',
        '--outbound-addr=127.0.0.1',
        `--api-socket=${control}`,
        socket,
      ];
      const network = spawn('slirp4netns', args, { stdio: 'ignore' });
      try {
        await until('slirp4netns listens', () => existsSync(socket));
        copyFileSync(join(plane.folder, 'ca.crt'), join(machine.shared, 'ca.crt'));
        await node.#start(
          readKubeconfig(join(plane.folder, port === undefined ? 'kubeconfig' : 'node-kubeconfig')),
          options,
        );
        if (port !== undefined) await forwardPort(control, port);
        return await act(node);
      } catch (error) {
        const logs = await machine.run(
          'tail -n 25 /run/*.log /var/log/pods/nodeqos_*/*/*.log | cut -c 1-400',
        );
        console.error(logs.stdout);
        throw error;
      } finally {
        network.kill('SIGKILL');
        await plane.api.send('DELETE', `/api/v1/nodes?fieldSelector=metadata.name=${node.name}`);
        await plane.api.send('DELETE', `${node.#podsPath}&gracePeriodSeconds=0`);
      }
    });
  }

  private constructor(machine: Machine, api: Api, { name, driver, configuration }: NodeOptions) {
    this.machine = machine;
    this.api = api;
    this.name = name;
    this.#configuration = { ...BASE_CONFIGURATION, cgroupDriver: driver, ...configuration };
  }

  async facts(): Promise<NodeFacts> {
    const { status } = await this.api.send<{
      readonly status: {
        readonly capacity: { readonly memory: string };
        readonly allocatable: { readonly memory: string };
        readonly nodeInfo: { readonly kubeletVersion: string };
      };
    }>('GET', `/api/v1/nodes/${this.name}`);
    return {
      kubeletVersion: status.nodeInfo.kubeletVersion,
      capacity: status.capacity.memory,
      allocatable: status.allocatable.memory,
      configuration: this.#configuration,
    };
  }

  /** Each as `key:effect`. */
  async taints(): Promise<readonly string[]> {
    const { spec } = await this.api.send<{
      readonly spec: { readonly taints?: readonly { readonly key: string; readonly effect: string }[] };
    }>('GET', `/api/v1/nodes/${this.name}`);
    return (spec.taints ?? []).map(({ key, effect }) => `${key}:${effect}`);
  }

  /** The workloads of this node as the API server has them. */
  async pods(): Promise<readonly Pod[]> {
    return await this.api.list<Pod>(this.#podsPath);
  }

  /** Resolves when all of them are ready. */
  async startPods(workloads: readonly Workload[]): Promise<void> {
    const readyAtLeast = async (count: number): Promise<boolean> => {
      const pods = await this.pods();
      const failed = pods.find(({ status }) => status.phase === 'Failed');
      if (failed !== undefined)
        throw new Error(`${failed.metadata.name} failed: ${JSON.stringify(failed.status)}`);
      return pods.filter(isReady).length >= count;
    };
    for (const [index, workload] of workloads.entries()) {
      // An init container exits, which containerd has to handle in time, so its pod starts alone.
      const isAlone = [workload, workloads[index - 1]].some((one) => one?.spec.initContainers !== undefined);
      await this.until('another pod is ready', () => readyAtLeast(index + 1 - (isAlone ? 1 : PODS_AT_ONCE)));
      await this.create(workload);
    }
    await this.until('all pods are ready', () => readyAtLeast(workloads.length));
  }

  /** Does not wait for it to start. */
  async create({ name, spec, isStatic = false }: Workload): Promise<void> {
    const withImage = (container: Container): object => ({
      image: 'localhost/busybox:1',
      ...container,
      imagePullPolicy: 'Never',
    });
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name },
      spec: {
        ...spec,
        containers: spec.containers.map(withImage),
        initContainers: spec.initContainers?.map(withImage),
        nodeName: this.name,
        hostNetwork: true,
        automountServiceAccountToken: false,
        terminationGracePeriodSeconds: 1,
      },
    };
    if (isStatic)
      await this.machine.succeed(
        `cp ${this.#share(`${name}.json`, pod)} /etc/kubernetes/; mv /etc/kubernetes/{${name}.json,manifests}`,
      );
    else await this.api.send('POST', PODS, pod);
  }

  /** Waits until the agent that `install` leads to passes its readiness probe, and gives its pod. */
  async rollOut(install: () => Promise<unknown>): Promise<Pod> {
    const agents = (): Promise<readonly Pod[]> =>
      this.api.list<Pod>('/api/v1/namespaces/nodeqos/pods?labelSelector=app.kubernetes.io/name=nodeqos');
    const earlier = (await agents()).map(({ metadata }) => metadata.uid);
    await install();
    const isNew = (pod: Pod): boolean => !earlier.includes(pod.metadata.uid) && isReady(pod);
    return await this.until('a new agent is ready', async () => (await agents()).find(isNew));
  }

  /** The JSON document of a nodeqos command that runs on the node. */
  async nodeqos<Document>(args: string): Promise<Document> {
    return JSON.parse(await this.machine.succeed(`${NODEQOS} ${args} -o json`)) as Document;
  }

  /** Undefined while the kubelet has no statistics. */
  async summary(): Promise<Summary | undefined> {
    const { status, stdout } = await this.machine.run(`busybox wget -qO- ${KUBELET_URL}/stats/summary`);
    return status === 0 ? (JSON.parse(stdout) as Summary) : undefined;
  }

  /** Polls until `find` gives something. Fails at once if the kubelet or the machine has died. */
  async until<Found>(
    what: string,
    find: () => Promise<Found | false | undefined>,
    pauseMs = 1000,
  ): Promise<Found> {
    const endMs = performance.now() + PATIENCE_MS;
    for (let polls = 1; performance.now() < endMs; polls += 1) {
      const found = await find();
      if (found !== false && found !== undefined) return found;
      if (polls % 10 === 0) await this.#requireHealth();
      await sleep(pauseMs);
    }
    throw new Error(`timed out waiting until ${what}`);
  }

  /**
   * On a starved host containerd 1.6 can time out handling a container's exit, and then fail every retry, so that the container
   * runs forever for the kubelet. Like a hung kernel that says nothing about nodeqos, and the test starts over on a new machine.
   */
  async #requireHealth(): Promise<void> {
    const failedRetries = await this.machine.succeed(`
      test -d /sys/fs/cgroup/system.slice/kubelet.service
      grep -c 'Failed to handle backOff event' /run/containerd.log || true`);
    if (Number(failedRetries) >= STUCK_AFTER_RETRIES)
      throw new KernelFailure('containerd lost the exit of a container');
  }

  get #podsPath(): string {
    return `${PODS}?fieldSelector=spec.nodeName=${this.name}`;
  }

  async #start(
    kubeconfig: Kubeconfig,
    { driver, runtimeDriver = driver, runtime, flags = [], hostname = this.name }: NodeOptions,
  ): Promise<void> {
    const [entry] = kubeconfig.clusters;
    const { port } = new URL(entry.cluster.server);
    const cluster = { ...entry.cluster, server: `https://10.0.2.2:${port}`, 'tls-server-name': 'localhost' };
    this.#share('kubeconfig', { ...kubeconfig, clusters: [{ ...entry, cluster }] });
    this.#share('kubelet.json', this.#configuration);
    await this.machine.succeed(
      `hostname ${hostname}; bash /app/guest/start-node.sh ${port} ${runtimeDriver} ${runtime} ${flags.join(' ')}`,
    );
    for (const path of [`nodes/${this.name}`, 'namespaces/default/serviceaccounts/default']) {
      await this.until(`${path} exists`, async () => (await this.api.status(`/api/v1/${path}`)) === 200);
    }
  }

  /** Writes JSON into the shared folder, and gives its path in the machine. */
  #share(name: string, content: object): string {
    writeFileSync(join(this.machine.shared, name), JSON.stringify(content));
    return `/host/${name}`;
  }
}
