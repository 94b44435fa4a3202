import { existsSync } from 'node:fs';
import { KUBELET_CONF, LivingNode, type LivingPod, TOKEN_KUBECONFIG } from '#test/fakes/node/living-node.ts';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';

/** What the service's api.kubeconfig is: the kubelet's own, one with a token, or not set. */
export type Credentials = 'certificate' | 'token' | 'none';

export interface Setup {
  readonly name: string;
  readonly credentials: Credentials;
  /** nodeqos.yaml keeps the recommended setup with a throttling factor, and the node is full of page cache under the multi-generational LRU. */
  readonly isRecommended: boolean;
}

/** Every pod source knows the request of this pod. */
export const GUARANTEED_POD = 'vault';
const PODS: readonly LivingPod[] = [
  { name: GUARANTEED_POD, requestMib: 512, limitMib: 512, anonMib: 200 },
  { name: 'shop', requestMib: 256, limitMib: 1024, anonMib: 300 },
  { name: 'cron', anonMib: 40 },
];
const USUAL_FILE = '/var/lib/kubelet/config.yaml';
const OTHER_FILE = '/etc/kubernetes/kubelet/config.json';
const DROP_INS = '/etc/kubernetes/conf.d';
const K3S_AGENT = '/var/lib/rancher/k3s/agent';
const K3S_DROP_INS = `${K3S_AGENT}/etc/kubelet.conf.d`;
const SAFE = 'memoryQos: {reservationPolicy: Soft, throttlingFactor: 0.8, protection: safe}';
const PROTECT = 'profile: protect';
const ACT = 'eviction: {alongsideKubelet: act, thresholds: {hard: {memory.available: 700Mi}}}';

/** A node with the random changes of its life. Each one is added to `story`. */
export class ChangingNode {
  readonly node: LivingNode;
  readonly random: SimRandom;
  readonly story: string[] = [];
  readonly #credentials: Credentials;
  readonly #isK3s: boolean;
  readonly #isRecommended: boolean;
  #settings: readonly string[] = [];
  /** Absent: it has never been there. */
  readonly #isUp: Partial<Record<'kubelet' | 'runtime' | 'api' | 'certificate', boolean>> = {};

  private constructor(seed: number, { name, credentials, isRecommended }: Setup) {
    this.node = new LivingNode(name, PODS);
    this.random = new SimRandom(seed);
    this.#credentials = credentials;
    this.#isRecommended = isRecommended;
    this.#isK3s = this.random.chance(0.2);
    this.story.push(`${this.#isK3s ? 'k3s' : 'kubeadm'} node ${name}; credentials: ${credentials}`);
  }

  static async create(seed: number, setup: Setup): Promise<ChangingNode> {
    const scene = new ChangingNode(seed, setup);
    // The API server takes its port, for the kubeconfigs.
    await scene.node.startApi();
    await scene.node.api.stop();
    scene.node.fillRuntime('kubelet');
    scene.#configure();
    scene.#flood();
    return scene;
  }

  get isSafe(): boolean {
    return this.#settings.some((line) => line.includes('protection: safe'));
  }

  get isProtect(): boolean {
    return this.#settings.includes(PROTECT);
  }

  async change(): Promise<void> {
    const changes: readonly (() => Promise<void> | void)[] = [
      this.#startKubelet.bind(this),
      this.#startKubelet.bind(this),
      this.#stopKubelet.bind(this),
      () => this.#setApi(this.#isUp.api !== true),
      () => this.#setRuntime(this.#isUp.runtime !== true),
      () => {
        this.#setCertificate(this.#isUp.certificate !== true || this.random.chance(0.5));
      },
      this.#writeKubeletFile.bind(this),
      this.#publish.bind(this),
      this.#configure.bind(this),
      this.#changeMachine.bind(this),
    ];
    await this.random.pick(changes)?.();
    this.#flood();
  }

  #flood(): void {
    if (this.#isRecommended) this.node.flood();
  }

  /** An agent keeps what it last knew of a peer that is away, so the two are compared while the peers answer. */
  async bringPeersBack(): Promise<void> {
    const hasCluster = this.#credentials !== 'none';
    if (hasCluster && this.#isUp.api !== true) await this.#setApi(true);
    if (this.#isUp.runtime !== true) await this.#setRuntime(true);
    if (!(this.#isUp.kubelet ?? !hasCluster)) this.#startKubelet();
    if (!(this.#isUp.certificate ?? !hasCluster)) this.#setCertificate(true);
    if (this.node.api.store.get('nodes', this.node.name) === undefined) this.#publish();
  }

  #startKubelet(): void {
    const { node, random } = this;
    this.#isUp.kubelet = true;
    if (this.#isK3s) {
      this.#requireFile(this.#anyKubeletFile());
      node.startK3s();
      this.story.push('k3s starts');
      return;
    }
    const file = random.pick([USUAL_FILE, USUAL_FILE, OTHER_FILE]);
    const flags = [
      `--config=${file}`,
      `--kubeconfig=${KUBELET_CONF}`,
      ...(random.chance(0.5) ? [`--config-dir=${DROP_INS}`] : []),
      ...(random.chance(0.3) ? [`--eviction-hard=memory.available<${random.pick([200, 400])}Mi`] : []),
      ...(random.chance(0.3) ? [`--system-reserved=memory=${random.pick([256, 512])}Mi`] : []),
    ];
    this.#requireFile(file);
    node.startKubelet(...flags);
    this.story.push(`the kubelet starts with ${flags.join(' ')}`);
  }

  #stopKubelet(): void {
    if (this.#isUp.kubelet !== true) return;
    this.#isUp.kubelet = false;
    this.node.stopKubelet();
    this.story.push('the kubelet stops');
  }

  /** A file that is there stays as it is, so that only the flags tell of a restart. */
  #requireFile(path: string): void {
    if (!existsSync(this.node.path(path))) this.#writeKubeletFile(path);
  }

  #writeKubeletFile(path = this.#anyKubeletFile()): void {
    const { random } = this;
    const fields = {
      ...(random.chance(0.7) && { memoryThrottlingFactor: random.pick([0.6, 0.7, 0.9]) }),
      ...(random.chance(0.4) && { evictionHard: { 'memory.available': `${random.pick([150, 250])}Mi` } }),
      ...(random.chance(0.3) && { kubeReserved: { memory: '300Mi' } }),
    };
    this.node.writeKubeletFile(path, fields);
    this.story.push(`${path} is ${JSON.stringify(fields)}`);
  }

  #anyKubeletFile(): string {
    if (this.#isK3s) return `${K3S_DROP_INS}/00-k3s-defaults.conf`;
    return this.random.pick([
      USUAL_FILE,
      OTHER_FILE,
      `${DROP_INS}/10-memory.conf`,
      `${DROP_INS}/20-more.conf`,
    ]);
  }

  async #setApi(isUp: boolean): Promise<void> {
    this.#isUp.api = isUp;
    await (isUp ? this.node.api.start() : this.node.api.stop());
    this.story.push(`the API server ${isUp ? 'starts' : 'stops'}`);
  }

  async #setRuntime(isUp: boolean): Promise<void> {
    this.#isUp.runtime = isUp;
    if (isUp) await this.node.runtime.start();
    else this.node.runtime.stop();
    this.story.push(`the runtime ${isUp ? 'starts' : 'stops'}`);
  }

  #setCertificate(isThere: boolean): void {
    this.#isUp.certificate = isThere;
    if (isThere) this.node.issueCertificate(this.#kubeletKubeconfig);
    else this.node.revokeCertificate();
    this.story.push(`the certificate is ${isThere ? 'issued' : 'deleted'}`);
  }

  get #kubeletKubeconfig(): string {
    return this.#isK3s ? `${K3S_AGENT}/kubelet.kubeconfig` : KUBELET_CONF;
  }

  #publish(): void {
    const withheldMib = this.random.pick([100, 350, 600]);
    this.node.publish(withheldMib);
    this.story.push(`the Node withholds ${withheldMib}Mi from pods`);
  }

  #changeMachine(): void {
    const change = this.random.pick(['systemd', 'cgroupfs', 6144, 12_288] as const);
    if (typeof change === 'number') this.node.resize(change);
    else this.node.useDriver(change);
    this.story.push(typeof change === 'number' ? `the machine has ${change}Mi` : `the driver is ${change}`);
  }

  #anySetup(): readonly string[] {
    const memoryQos = this.random.pick([
      'memoryQos: {reservationPolicy: TieredReservation}',
      'memoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.8}',
      'memoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.8, protection: safe}',
      SAFE,
    ]);
    return [memoryQos, ...this.random.pick([[], [], [ACT], [PROTECT]])];
  }

  /** Every setting that needs a restart stays as it is. */
  #configure(): void {
    const { node, random } = this;
    const kubeconfig = { certificate: this.#kubeletKubeconfig, token: TOKEN_KUBECONFIG, none: undefined }[
      this.#credentials
    ];
    const source = random.pick([
      'auto',
      'auto',
      kubeconfig === undefined ? `cri:${node.runtime.socket}` : 'api',
    ]);
    const lines = [
      'mode: enforce',
      `pods: {source: "${source}"}`,
      ...(kubeconfig === undefined ? [] : [`api: {kubeconfig: ${kubeconfig}, conditions: true}`]),
      ...(this.#isRecommended ? [SAFE] : this.#anySetup()),
    ];
    node.configure(...lines);
    this.#settings = lines;
    this.story.push(`nodeqos.yaml is ${lines.join('; ')}`);
  }
}
