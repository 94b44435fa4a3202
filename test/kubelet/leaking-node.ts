import { basename } from 'node:path';
import type { ControlPlane } from '../cluster/control-plane.ts';
import { CHART, helm } from '../cluster/helm.ts';
import { adminKubeconfig, KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, type Pod } from './objects.ts';

const AGENTS = '/api/v1/namespaces/nodeqos';
const NOTES = '/run/leaks';
const POLL_MS = 250;
export const THRESHOLD_MIB = 500;
/** The step that takes memory below the threshold at once. */
export const SQUEEZE = `squeeze ${THRESHOLD_MIB - 60}`;
/** The step in which the hog grows through the threshold, since a pod that does not grow is never frozen. */
export const FALL = `fall ${THRESHOLD_MIB}`;
/** Leaks stop here, so that no story depends on winning a race against the kernel. */
const LEAKS_STOP_AT_MIB = 150;

/**
 * Ignores SIGTERM, but notes it. Its memory is an unlinked file, which is quick to fill in these machines and is freed when the
 * process ends. A freeze interrupts fallocate. At each further order it starts from what the first made it take.
 */
const LEAKER = `
trap 'echo SIGTERM >>${NOTES}/$POD' TERM
exec 3>/held/file
rm /held/file
taken=0 goal=0 kept=0
while :; do
  if [ -s ${NOTES}/$POD.go ]; then
    read step pause more <${NOTES}/$POD.go
    rm ${NOTES}/$POD.go
    if [ $kept = 0 ]; then kept=$more; else truncate -s $((kept << 20)) /proc/1/fd/3; taken=$kept; fi
    goal=$((taken + more))
  fi
  [ $taken -lt $goal ] || { sleep 0.2; continue; }
  { read _; read _; read _ kib _; } </proc/meminfo
  if [ $kib -lt ${LEAKS_STOP_AT_MIB * 1024} ]; then sleep 0.2; continue; fi
  fallocate -o $((taken << 20)) -l $((step << 20)) /proc/1/fd/3 && taken=$((taken + step))
  [ $taken -lt $goal ] || : >${NOTES}/$POD.full
  [ $pause = 0 ] || sleep $pause
done`;

/** The fields of an audit record of kind `eviction` that the stories look at. */
export interface EvictionRecord {
  readonly kind: string;
  readonly name: string;
  readonly outcome: string;
  readonly frozenMs?: number;
  readonly killedBecause?: string;
  readonly graceGrantedMs?: number;
  readonly handedOver?: boolean;
}

/** A node with a real kubelet, pods that leak when they are told to, and the chart with `profile: protect`. */
export class LeakingNode {
  readonly plane: ControlPlane;
  readonly node: KubeletNode;

  static async use(
    plane: ControlPlane,
    files: readonly [image: string, ...others: string[]],
    act: (node: LeakingNode) => Promise<void>,
  ): Promise<void> {
    const configuration = {
      featureGates: { MemoryQoS: false, KubeletCrashLoopBackOffMax: true },
      crashLoopBackOff: { maxContainerRestartPeriod: '1s' },
      evictionHard: { 'memory.available': '20Mi' },
    };
    const options = {
      name: 'leaking',
      linux: '6.1',
      memoryMib: 2048,
      driver: 'systemd',
      runtime: 'runc',
    } as const;
    await KubeletNode.use(plane, { ...options, configuration, files }, async (kubeletNode) => {
      const node = new LeakingNode(plane, kubeletNode);
      await kubeletNode.machine.succeed(`ctr -n k8s.io images import /app/${basename(files[0])}`);
      await node.steps('prepare');
      await act(node);
    });
  }

  private constructor(plane: ControlPlane, node: KubeletNode) {
    this.plane = plane;
    this.node = node;
  }

  /** Installs or upgrades it, and stands in for the scheduler and for the controller that publishes the cluster's authority. */
  async installChart(...values: readonly string[]): Promise<void> {
    const { api, folder } = this.plane;
    await this.plane.kubectl('apply', '-f', 'systemd/kustomize/base/namespace.yaml');
    const name = 'kube-root-ca.crt';
    const authority = atob(adminKubeconfig(this.plane).clusters[0].cluster['certificate-authority-data']);
    if ((await api.status(`${AGENTS}/configmaps/${name}`)) !== 200)
      await api.send('POST', `${AGENTS}/configmaps`, { metadata: { name }, data: { 'ca.crt': authority } });
    const set = [
      'profile=protect',
      'mode=enforce',
      `evict.memoryAvailable=${THRESHOLD_MIB}Mi`,
      ...values,
    ].join();
    await helm(folder, 'upgrade', '--install', 'nodeqos', CHART, '-n', 'nodeqos', '--set', set);
    // Also that of a machine whose kernel failed.
    await api.send(
      'DELETE',
      `${AGENTS}/pods?gracePeriodSeconds=0&fieldSelector=spec.nodeName=${this.node.name}`,
    );
    const { metadata } = await this.until('the DaemonSet has a pod', () => this.agent());
    const binding = { metadata: { name: metadata.name }, target: { name: this.node.name } };
    await api.send('POST', `${AGENTS}/pods/${metadata.name}/binding`, binding);
    await this.untilAgentTicks(0);
  }

  /** No garbage collector runs here, so this deletes the DaemonSet's pod. */
  async removeAgent(): Promise<void> {
    await this.plane.api.send(
      'DELETE',
      '/apis/apps/v1/namespaces/nodeqos/daemonsets?propagationPolicy=Background',
    );
    await this.plane.api.send('DELETE', `${AGENTS}/pods`);
  }

  async agent(): Promise<Pod | undefined> {
    return (await this.plane.api.list<Pod>(`${AGENTS}/pods`))[0];
  }

  /** Waits until more runs of the agent than these have started, and the last has a pod list. Its readiness probe is slower. */
  async untilAgentTicks(runsBefore: number): Promise<void> {
    await this.until('the agent has started', async () => (await this.records('start')).length > runsBefore);
    const probe =
      'nsenter -n -t $(pgrep -of "nodeqos(.mjs)? run") busybox wget -qO- http://127.0.0.1:9477/readyz';
    await this.until('the agent is ready', async () => (await this.node.machine.run(probe)).status === 0);
  }

  /** Starts pods that wait to be told to leak. */
  async stage(names: readonly string[], container: object = {}, metadata: object = {}): Promise<void> {
    const main = {
      name: 'main',
      image: 'localhost/busybox:1',
      imagePullPolicy: 'Never',
      command: ['/bin/busybox', 'sh', '-c', LEAKER],
      env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
      resources: { requests: { memory: '16Mi' } },
      volumeMounts: [
        { name: 'notes', mountPath: NOTES },
        { name: 'held', mountPath: '/held' },
      ],
      ...container,
    };
    const volumes = [
      { name: 'notes', hostPath: { path: NOTES } },
      { name: 'held', emptyDir: { medium: 'Memory' } },
    ];
    const spec = {
      nodeName: this.node.name,
      hostNetwork: true,
      automountServiceAccountToken: false,
      volumes,
    };
    await this.steps('unsqueeze', 'fill 9999');
    for (const name of names)
      await this.plane.api.send('POST', PODS, {
        metadata: { name, ...metadata },
        spec: { ...spec, containers: [main] },
      });
    await this.until('the leakers run', async () => {
      const pods = await this.node.pods();
      return names.every((name) => pods.some((pod) => pod.metadata.name === name && isReady(pod)));
    });
  }

  /** Starts a pod that exceeds its request by more than `SQUEEZE` lacks of the threshold. */
  async stageHog(name: string, container: object = {}, metadata: object = {}): Promise<void> {
    await this.stage([name], container, metadata);
    await this.steps(`make_hog ${name} 160`);
  }

  /** Leaves the node at rest, that far above the threshold. The agent remembers a fall of memory for a second. */
  async fill(leadMib: number): Promise<void> {
    await this.steps(`fill ${THRESHOLD_MIB + leadMib}`, 'nap 2');
  }

  /** Runs steps of guest/freezing.sh. */
  async steps(...steps: readonly string[]): Promise<string> {
    return await this.node.machine.succeed(
      `bash /app/guest/freezing.sh ${steps.map((step) => `'${step}'`).join(' ')}`,
    );
  }

  async records(kind: string): Promise<readonly EvictionRecord[]> {
    const { stdout } = await this.node.machine.run(
      `grep '^{[^{]*"kind":"${kind}".*}$' /var/lib/nodeqos/audit.jsonl`,
    );
    return stdout.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line) as EvictionRecord)));
  }

  /** The first record of the pod's eviction that has one of these outcomes. */
  async outcome(name: string, ...outcomes: readonly string[]): Promise<EvictionRecord> {
    return await this.until(`the eviction of ${name} is ${outcomes.join(' or ')}`, async () =>
      (await this.records('eviction')).find((one) => one.name === name && outcomes.includes(one.outcome)),
    );
  }

  /** What the pod has noted: its hook and its signal. */
  async notes(name: string): Promise<readonly string[]> {
    return (await this.node.machine.run(`cat ${NOTES}/${name}`)).stdout
      .split('\n')
      .filter((line) => line !== '');
  }

  async pod(name: string): Promise<Pod | undefined> {
    return (await this.node.pods()).find(({ metadata }) => metadata.name === name);
  }

  async remove(name: string): Promise<void> {
    await this.plane.api.send('DELETE', `${PODS}?gracePeriodSeconds=1&fieldSelector=metadata.name=${name}`);
    await this.until(`${name} is gone`, async () => (await this.pod(name)) === undefined);
  }

  async untilThawed(): Promise<void> {
    await this.until('no pod is frozen', async () => (await this.steps('frozen')) === '');
  }

  async until<Found>(what: string, find: () => Promise<Found | false | undefined>): Promise<Found> {
    return await this.node.until(what, find, POLL_MS);
  }
}
