import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { LIMIT_FILES } from '#agent/tools/demo/cgroup-files.ts';
import { type FakeKubelet, startFakeKubelet, stopFakeKubelet } from '#agent/tools/demo/fake-kubelet.ts';
import { type FakeNodeInputs, fakeNodeFiles, writeFakeNode } from '#agent/tools/demo/fake-node.ts';
import { buildFakeTree } from '#agent/tools/demo/fake-tree-command.ts';
import { usageOf } from '#agent/tools/demo/memory-usage.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { CgroupDriver } from '#config/kubelet/settings.ts';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '../api-server/agent-client.ts';
import { ApiServer } from '../api-server/api-server.ts';
import { EventWrites } from '../api-server/events.ts';
import { Evictions } from '../api-server/eviction.ts';
import { NodePatches } from '../api-server/node-status.ts';
import { REQUEST_DEADLINE_MS } from '../clocks/patient-clock.ts';
import { FakeCriServer } from '../peers/cri-server.ts';
import { NodeFolder } from './node-folder.ts';

const MIB = 2 ** 20;
const CAPACITY_MIB = 8192;
export const KUBELET_CONF = '/etc/kubernetes/kubelet.conf';
export const TOKEN_KUBECONFIG = '/etc/nodeqos/kubeconfig';
const CERTIFICATE = '/var/lib/kubelet/pki/kubelet-client-current.pem';

/** A pod with one container. Amounts are in Mi; its page cache is active, so the kubelet counts it as used. */
export interface LivingPod {
  readonly name: string;
  readonly priority?: number;
  readonly requestMib?: number;
  readonly limitMib?: number;
  readonly anonMib: number;
  readonly cacheMib?: number;
}

function containerIdOf(pod: string): string {
  return Buffer.from(pod).toString('hex').padEnd(64, '0');
}

/** A fake node of 8Gi whose kubelet, container runtime and API server start and stop. At first, none of them runs. */
export class LivingNode extends NodeFolder {
  readonly name: string;
  readonly api = new ApiServer();
  readonly evictions = new Evictions(this.api);
  readonly runtime = new FakeCriServer(this.path('run/crio/crio.sock'));
  /** The pods that were killed through their cgroups, or stopped through the runtime. */
  readonly killed: string[] = [];
  readonly #pods: Map<string, LivingPod>;
  readonly #sandboxes = new Map<string, string>();
  #inputs: FakeNodeInputs;
  #outsideMib = 0;
  #process: FakeKubelet | undefined;
  #lastPid = 900;

  constructor(name: string, pods: readonly LivingPod[]) {
    super('empty');
    this.name = name;
    this.#pods = new Map(pods.map((pod) => [pod.name, pod]));
    const items = pods.map((pod) => this.#manifestOf(pod));
    const list = this.scratch.write('list.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    const memoryCapacityBytes = BigInt(CAPACITY_MIB * MIB);
    this.#inputs = buildFakeTree({ dir: this.root, pods: list, memoryCapacityBytes }, { warn: () => {} });
    this.#render();
    mkdirSync(dirname(this.runtime.socket), { recursive: true });
    for (const item of items) this.api.store.put('pods', item);
    this.api.tokens.set(SECRET_TOKEN, AGENT);
    this.evictions.kubeletMs = undefined;
    new NodePatches(this.api);
    new EventWrites(this.api);
    const deadline = { deadline: `${REQUEST_DEADLINE_MS}ms` };
    const deadlines = { api: deadline, kubelet: deadline, runtime: deadline };
    this.write('etc/nodeqos/nodeqos.yaml.d/90-deadlines.yaml', JSON.stringify(deadlines));
  }

  /** The pods that were killed, or evicted through the API server. */
  get lost(): readonly string[] {
    return [...new Set([...this.killed, ...this.evictions.told.map(({ uid }) => uid)])];
  }

  /** Writes nodeqos.yaml. */
  configure(...lines: readonly string[]): void {
    const head = ['apiVersion: nodeqos.dev/v1alpha1', 'kind: NodeQosConfiguration'];
    this.write('etc/nodeqos/nodeqos.yaml', [...head, ...lines].join('\n'));
  }

  /** Writes a KubeletConfiguration, or a drop-in. */
  writeKubeletFile(path: string, fields: object): void {
    const head = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
    this.write(path, JSON.stringify({ ...head, ...fields }));
  }

  delete(path: string): void {
    rmSync(this.path(path), { recursive: true, force: true });
  }

  /** Starts or restarts the kubelet, and gives its new PID. */
  startKubelet(...flags: readonly string[]): number {
    this.#start('kubelet', ['kubelet', ...flags]);
    return this.#lastPid;
  }

  /** k3s embeds its kubelet, which shows only by its socket. */
  startK3s(): void {
    this.#start('k3s-server', ['k3s server']);
  }

  stopKubelet(): void {
    if (this.#process !== undefined) stopFakeKubelet(this.root, this.#process);
    this.#process = undefined;
  }

  /** Starts the API server, and writes a kubeconfig with a token for it. */
  async startApi(): Promise<void> {
    await this.api.start();
    this.write(TOKEN_KUBECONFIG, JSON.stringify(kubeconfigOf(this.api)));
  }

  /** Ends a TLS bootstrap, or rotates the certificate. The API server must have run once, so that its port is known. */
  issueCertificate(kubeconfig = KUBELET_CONF): void {
    const { certificate, key } = this.api.authority.issue({
      commonName: `system:node:${this.name}`,
      use: 'client',
    });
    this.write(CERTIFICATE, certificate + key);
    const users = [{ name: 'agent', user: { 'client-certificate': CERTIFICATE, 'client-key': CERTIFICATE } }];
    this.write(kubeconfig, JSON.stringify({ ...kubeconfigOf(this.api), users }));
  }

  revokeCertificate(): void {
    this.delete(CERTIFICATE);
  }

  /** Registers or updates the Node, as a kubelet does that keeps this much memory from pods. */
  publish(withheldMib: number, name = this.name): void {
    const before = this.api.store.get('nodes', name);
    const amounts = {
      capacity: { memory: `${CAPACITY_MIB}Mi` },
      allocatable: { memory: `${CAPACITY_MIB - withheldMib}Mi` },
    };
    const status = { ...(before?.['status'] as object | undefined), ...amounts };
    this.api.store.put('nodes', {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name },
      spec: {},
      ...before,
      status,
    });
  }

  /** Gives the runtime the pods, as made by a kubelet or by something else. */
  fillRuntime(maker: 'kubelet' | 'other'): void {
    const annotations: Record<string, string> =
      maker === 'kubelet' ? { 'kubernetes.io/config.source': 'api' } : {};
    for (const pod of this.#inputs.running) {
      const { name, namespace, uid } = pod;
      const { limitMib = 0 } = this.#pods.get(name) ?? {};
      const sandbox = { name, namespace, uid, annotations, qosClass: qosClassInForce(pod) };
      this.#sandboxes.set(
        name,
        this.runtime.pod(sandbox, { id: containerIdOf(name), name: 'app', memoryLimitBytes: limitMib * MIB }),
      );
    }
  }

  /** Builds kubepods anew, as a kubelet does that comes up with this driver. */
  useDriver(driver: CgroupDriver): void {
    this.#inputs = { ...this.#inputs, layout: cgroupLayout(driver, '/') };
    this.runtime.driver = driver;
    this.#render();
  }

  /** Adds or takes memory, as a hypervisor does. */
  resize(capacityMib: number): void {
    this.#inputs = { ...this.#inputs, memoryCapacityBytes: BigInt(capacityMib * MIB) };
    this.#render();
  }

  /** Lets a pod's memory or page cache, or a process outside the pods, grow until this much is available to the kubelet. */
  fill(what: { readonly anonOf: string } | { readonly cacheOf: string } | 'outside', leftMib: number): void {
    const stat = this.read('sys/fs/cgroup/memory.stat');
    const mibOf = (key: string) => Number(new RegExp(`^${key} (\\d+)`, 'm').exec(stat)?.[1]) / MIB;
    const moreMib = Math.floor(
      CAPACITY_MIB - mibOf('anon') - mibOf('file') + mibOf('inactive_file') - leftMib,
    );
    if (what === 'outside') this.#outsideMib += moreMib;
    else {
      const [name, key] =
        'anonOf' in what ? ([what.anonOf, 'anonMib'] as const) : ([what.cacheOf, 'cacheMib'] as const);
      const pod = this.#pods.get(name);
      if (pod !== undefined) this.#pods.set(name, { ...pod, [key]: (pod[key] ?? 0) + moreMib });
    }
    this.#render();
  }

  /** Lets a pod's memory push out all page cache, and grow until this much is left. */
  exhaust(pod: string, leftMib: number): void {
    this.#inputs = { ...this.#inputs, isCacheReclaimed: true };
    this.#render();
    this.fill({ anonOf: pod }, leftMib);
  }

  /** Gives the node the multi-generational LRU, and lets page cache take its free memory, also after `free`. */
  flood(): void {
    this.#inputs = { ...this.#inputs, lru: 'multi-generational', kernelRelease: '6.12.9', isFull: true };
    this.#render();
  }

  /** Adds to the free memory, as a reclaim does. */
  free(bytes: number): void {
    const freeKib = Math.ceil((this.meminfoBytes('MemFree') + bytes) / 1024);
    this.write('proc/meminfo', this.read('proc/meminfo').replace(/(?<=^MemFree: +)\d+/m, String(freeKib)));
  }

  meminfoBytes(key: string): number {
    return Number(new RegExp(`^${key}: +(\\d+)`, 'm').exec(this.read('proc/meminfo'))?.[1]) * 1024;
  }

  get kubepods(): string {
    return this.#inputs.layout.kubepods;
  }

  cgroupOf(name: string): string {
    const pod = this.#inputs.running.find((one) => one.name === name);
    if (pod === undefined) throw new Error(`no pod ${name} is running`);
    return this.#inputs.layout.podCgroup(qosClassInForce(pod), pod.cgroupUid ?? '');
  }

  /** The number in a file of kubepods or of a cgroup below it, such as `burstable`. */
  limitOf(cgroup: 'kubepods' | 'burstable', file: string): number {
    return Number(this.read(`sys/fs/cgroup/${this.#inputs.layout[cgroup]}/${file}`));
  }

  /** Plays the kernel and the runtime for the pods that the agent has killed or stopped. */
  endKilledPods(): void {
    const { layout, pods, running } = this.#inputs;
    const ended = running.filter((pod) => {
      const kill = `${this.mount}/${layout.podCgroup(qosClassInForce(pod), pod.cgroupUid ?? '')}/cgroup.kill`;
      const isStopped = this.runtime.asked.includes(`StopPodSandbox ${this.#sandboxes.get(pod.name)}`);
      return isStopped || (existsSync(kill) && readFileSync(kill, 'utf8').startsWith('1'));
    });
    if (ended.length === 0) return;
    this.killed.push(...ended.map(({ name }) => name));
    const isLeft = ({ name }: { readonly name: string }) => !this.killed.includes(name);
    this.#inputs = { ...this.#inputs, pods: pods.filter(isLeft), running: running.filter(isLeft) };
    this.#render();
  }

  async end(): Promise<void> {
    await this.api.stop();
    this.runtime.remove();
    this.remove();
  }

  #start(name: string, commandLine: readonly string[]): void {
    this.stopKubelet();
    this.#lastPid += 1;
    this.#process = { pid: this.#lastPid, name, commandLine };
    startFakeKubelet(this.root, this.#process);
  }

  #manifestOf({ name, priority = 0, requestMib, limitMib }: LivingPod) {
    const amounts = (mib?: number) => (mib === undefined ? {} : { cpu: '100m', memory: `${mib}Mi` });
    const resources = { requests: amounts(requestMib), limits: amounts(limitMib) };
    const containerID = `containerd://${containerIdOf(name)}`;
    return {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, namespace: 'default', uid: name },
      spec: { nodeName: this.name, priority, containers: [{ name: 'app', image: 'app', resources }] },
      status: { phase: 'Running', containerStatuses: [{ name: 'app', containerID }] },
    };
  }

  #render(): void {
    const bytes = (mib = 0) => BigInt(mib * MIB);
    const usage = new Map(
      [...this.#pods.values()].map(({ name, anonMib, cacheMib }) => [
        `default/${name}/app`,
        { ...usageOf(bytes(anonMib), bytes(cacheMib), 0n), inactiveFileBytes: 0n },
      ]),
    );
    const files = new Map(fakeNodeFiles({ ...this.#inputs, usage }));
    const add = (file: string, keys: RegExp, amount: number) =>
      files.set(
        file,
        (files.get(file) ?? '').replace(keys, (old) => String(Math.max(0, Number(old) + amount))),
      );
    add('sys/fs/cgroup/memory.stat', /(?<=^anon )\d+/m, this.#outsideMib * MIB);
    add('proc/meminfo', /(?<=^Mem(?:Free|Available): +)\d+/gm, -this.#outsideMib * 1024);
    writeFakeNode(this.root, files, [...LIMIT_FILES, 'cgroup.kill', 'cgroup.freeze']);
  }
}
