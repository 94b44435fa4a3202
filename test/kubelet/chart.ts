// What a user of the Helm chart meets in the first week, on one node of a whole cluster.
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { binary } from '../cluster/binaries.ts';
import type { ControlPlane } from '../cluster/control-plane.ts';
import { CHART, helm } from '../cluster/helm.ts';
import { BINARY } from '../e2e/support/binary.ts';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { MIB, type Pod } from './objects.ts';

const DATA = { volumes: [{ name: 'data', hostPath: { path: '/var/data' } }] };
const MOUNTS = { volumeMounts: [{ name: 'data', mountPath: '/data' }] };
/** Memory outside the pods fills the node to this much above a threshold, since pods are slow to take it on User-mode Linux. */
const ROOM_MIB = 400;
const KUBELET_CONFIG = '/var/lib/kubelet/config.yaml';
const FLOOR_MIB = 280;
const PROFILE_THRESHOLD_MIB = FLOOR_MIB + 200;
/** Below the agent's floor, and above the running kubelet's threshold of 100Mi: neither it nor the kernel has cause to act. */
const LEFT_MIB = 200;

/** Anonymous memory, which dd holds while nobody reads its pipe. */
const hold = (mib: string): string => `dd if=/dev/zero bs=${mib}M count=1 2>/dev/null`;

/** Takes as much as a file says and keeps it, since a return to an earlier peak is no gain. As PID 1 it ignores SIGTERM. */
const LEAK = `until [ -s /data/leak ]; do sleep 0.2; done
${hold('$(cat /data/leak)')} | { head -c 1 >/dev/null; touch /data/leaked; sleep 1000000; }`;

interface AgentState {
  readonly agent: { readonly lastTickAt: string; readonly evictions: string };
  readonly signals: readonly {
    readonly signal: string;
    readonly available: number;
    readonly honestBytes: number;
  }[];
}

interface EvictionRecord {
  readonly kind: 'evicting' | 'eviction';
  readonly name: string;
  readonly outcome?: string;
}

export class ChartOnNode {
  readonly #plane: ControlPlane;
  readonly #node: KubeletNode;
  #agent: Pod | undefined;

  constructor(plane: ControlPlane, node: KubeletNode) {
    this.#plane = plane;
    this.#node = node;
  }

  async helm(...args: readonly string[]): Promise<string> {
    return await helm(this.#plane.folder, ...args, '-n', 'nodeqos');
  }

  async install(values: string, ...options: readonly string[]): Promise<void> {
    const args = ['upgrade', '--install', 'nodeqos', CHART, '--create-namespace', '--set', values];
    this.#agent = await this.#node.rollOut(() => this.helm(...args, ...options));
  }

  /**
   * A leak is stopped only at the floor, where the kubelet would compete with a starved agent. So the kubelet's file gets a higher
   * threshold, which the agent goes by and the running kubelet does not see. Returns the function that restores the file.
   */
  async raiseFloor(): Promise<() => Promise<unknown>> {
    const { machine } = this.#node;
    const write = (config: object) => machine.succeed(`echo '${JSON.stringify(config)}' >${KUBELET_CONFIG}`);
    const config = JSON.parse(await machine.succeed(`cat ${KUBELET_CONFIG}`)) as object;
    await write({ ...config, evictionHard: { 'memory.available': `${FLOOR_MIB}Mi` } });
    return () => write(config);
  }

  /** A BestEffort pod rereads a file until, as the kubelet counts, less than the threshold is available. */
  async expectPageCacheHarmless(thresholdMib = PROFILE_THRESHOLD_MIB): Promise<void> {
    const node = this.#node;
    // With memory to spare the kernel reclaims nothing, so that all of the file stays active.
    await node.machine.succeed(
      'mkdir -p /var/data; touch /var/data/file; sync; echo 1 >/proc/sys/vm/drop_caches',
    );
    const script = 'while :; do dd if=/data/file of=/dev/null bs=1M 2>/dev/null; sleep 1; done';
    await node.create({ name: 'reader', spec: podSpec(script) });
    await this.#fillTo(thresholdMib + ROOM_MIB);
    const sizeMib = Math.round((await this.#memoryMib()).counted - thresholdMib + 90);
    await node.machine.succeed(`truncate -s ${sizeMib}M /var/data/file`);
    await node.until('the page cache counts as a shortage, or a pod is evicted', async () => {
      return (await this.#memoryMib()).counted < thresholdMib || (await this.#evictions()).length > 0;
    });
    await this.#ticks(3);
    expect(await this.#evictions()).toEqual([]);
    expect((await this.#state()).agent.evictions).toBe('on');
    await node.machine.succeed('truncate -s 0 /var/data/file; rm /ballast/taken');
    await node.api.send('DELETE', `${PODS}/reader?gracePeriodSeconds=0`);
  }

  async expectCommandsToSeeTheNode(): Promise<void> {
    const inPod = async (command: string): Promise<string> =>
      (await this.#plane.kubectl('exec', '-n', 'nodeqos', 'daemonset/nodeqos', '--', 'nodeqos', command))
        .stdout;
    const plan = await inPod('plan');
    expect(plan).toContain('driver systemd');
    expect(plan).toMatch(/^default\/report +Burstable\n +\(pod\) +low +16Mi /m);
    expect(await inPod('rank')).toMatch(/default\/report +.* 4\d(\.\d)?Mi /);
    const { folder } = this.#plane;
    const env = { PATH: dirname(binary('kubectl')), HOME: folder, KUBECONFIG: join(folder, 'kubeconfig') };
    const fromLaptop = async (...args: readonly string[]): Promise<string> =>
      (
        await promisify(execFile)(process.execPath, [BINARY, ...args, '--from-cluster', this.#node.name], {
          env,
        })
      ).stdout;
    expect(await fromLaptop('rank')).toContain('default/report');
    expect(await fromLaptop('check', '--profile', 'protect')).toContain('The configuration is valid');
  }

  /** The only replica under a budget leaks beside a small BestEffort pod, whose memory would not last a second. */
  async expectNoStandInForBudget(): Promise<void> {
    const node = this.#node;
    const selector = { matchLabels: { app: 'replica' } };
    await node.create({ name: 'bystander', spec: podSpec(`${hold('60')} | sleep 1000000`) });
    await node.api.send('POST', '/apis/apps/v1/namespaces/default/deployments', {
      metadata: { name: 'replica' },
      spec: { selector, template: leakerTemplate('replica', 'Always') },
    });
    const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
    await node.api.send('POST', budgets, {
      metadata: { name: 'replica' },
      spec: { minAvailable: 1, selector },
    });
    await this.#plane.kubectl(
      'wait',
      'pdb/replica',
      '--for=jsonpath={.status.currentHealthy}=1',
      '--timeout=10m',
    );
    await this.#plane.kubectl('wait', 'pod/bystander', '--for=condition=Ready', '--timeout=10m');
    await this.#leak();
    const hasLeaked = async (): Promise<boolean> =>
      (await node.machine.run('test -e /var/data/leaked')).status === 0;
    await node.until('the replica has leaked, and the budget has refused', async () => {
      return (await hasLeaked()) && (await this.#evictions()).some(({ kind }) => kind === 'eviction');
    });
    await this.#ticks(3);
    const records = await this.#evictions();
    expect(
      records.filter(
        ({ name, outcome = 'refused' }) => !name.startsWith('replica-') || outcome !== 'refused',
      ),
    ).toEqual([]);
    await node.until("the Deployment's description has the refusal", async () => {
      const { stdout } = await this.#plane.kubectl('describe', 'deployment/replica');
      return /EvictionRefused .* Pod replica-/.test(stdout);
    });
    await this.#untilNoneFrozen();
    await node.machine.succeed('rm /var/data/leak /var/data/leaked /ballast/taken');
    await this.#plane.kubectl(
      'delete',
      'deployment/replica',
      'pod/bystander',
      '--cascade=foreground',
      '--now',
    );
  }

  async expectJobEvicted(): Promise<void> {
    const node = this.#node;
    await node.api.send('POST', '/apis/batch/v1/namespaces/default/jobs', {
      metadata: { name: 'import' },
      spec: { backoffLimit: 0, template: leakerTemplate('import', 'Never') },
    });
    await this.#leak();
    await node.until("the Job's description has the eviction", async () => {
      const { stdout } = await this.#plane.kubectl('describe', 'job/import');
      return /Evicting .* Pod import-/.test(stdout);
    });
    // Not the outcome in the agent's records: a starved kubelet confirms later than the agent waits.
    const names = async (): Promise<readonly string[]> =>
      (await node.pods()).map(({ metadata }) => metadata.name);
    await node.until(
      "the Job's pod is gone",
      async () => !(await names()).some((name) => name.startsWith('import-')),
    );
    await node.machine.succeed('rm /ballast/taken');
    expect(await names()).toEqual(['database', 'report']);
  }

  /** The Node is still marked, and Helm takes the role away before the agent has stopped. */
  async expectCleanRemoval(): Promise<void> {
    const node = this.#node;
    const marks = async (): Promise<readonly string[]> =>
      JSON.stringify(await node.api.send('GET', `/api/v1/nodes/${node.name}`), [
        'spec',
        'taints',
        'key',
        'status',
        'conditions',
        'type',
      ]).match(/nodeqos\.dev\/[\w-]+/g) ?? [];
    await node.until('the Node is marked', async () => (await marks()).length === 2);
    // A stopped agent removes nothing, like a dead one.
    await node.machine.succeed("kill -STOP $(pgrep -of 'nodeqos run')");
    await this.helm('uninstall', 'nodeqos');
    expect(await marks()).toEqual([]);
    await node.machine.run("kill -KILL $(pgrep -of 'nodeqos run')");
    await this.#untilNoneFrozen();
    const kinds = 'daemonsets,jobs,clusterroles,clusterrolebindings,validatingadmissionpolicies';
    await node.until('no object of the chart is left', async () => {
      return !(await this.#plane.kubectl('get', kinds, '-A', '-o', 'name')).stdout.includes('nodeqos');
    });
  }

  async #leak(): Promise<void> {
    await this.#fillTo(FLOOR_MIB + ROOM_MIB);
    const leakMib = Math.round((await this.#memoryMib()).honest - LEFT_MIB);
    await this.#node.machine.succeed(`echo ${leakMib} >/var/data/leak`);
  }

  async #fillTo(leftMib: number): Promise<void> {
    await this.#ticks(1);
    const takenMib = Math.max(1, Math.round((await this.#memoryMib()).honest - leftMib));
    await this.#node.machine.succeed(`fallocate -l ${takenMib}M /ballast/taken`);
    await this.#ticks(1);
  }

  async #untilNoneFrozen(): Promise<void> {
    const node = this.#node;
    const frozen = 'grep -rx --include=cgroup.freeze 1 /sys/fs/cgroup/kubepods.slice || true';
    await node.until('no pod is frozen', async () => (await node.machine.succeed(frozen)) === '');
  }

  async #state(): Promise<AgentState> {
    const url = `http://${this.#agent?.status.podIP ?? ''}:9477/state`;
    return JSON.parse(await this.#node.machine.succeed(`busybox wget -qO- ${url}`)) as AgentState;
  }

  async #memoryMib(): Promise<{ readonly counted: number; readonly honest: number }> {
    const memory = (await this.#state()).signals.find(({ signal }) => signal === 'memory.available');
    if (memory === undefined) throw new Error('the agent does not report memory.available');
    return { counted: memory.available / MIB, honest: memory.honestBytes / MIB };
  }

  /** Waits until the agent has decided this many more times. */
  async #ticks(count: number): Promise<void> {
    const seen = new Set<string>();
    await this.#node.until(
      'the agent ticks',
      async () => seen.add((await this.#state()).agent.lastTickAt).size > count,
      300,
    );
  }

  async #evictions(): Promise<readonly EvictionRecord[]> {
    const lines = await this.#node.machine.succeed(
      `grep -E '"kind":"evicti(ng|on)".*}$' /var/lib/nodeqos/audit.jsonl || true`,
    );
    return lines.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as EvictionRecord]));
  }
}

function podSpec(script: string, memory?: string) {
  const resources = memory === undefined ? {} : { requests: { memory } };
  const container = {
    name: 'main',
    image: 'localhost/busybox:1',
    command: ['sh', '-c', script],
    resources,
    ...MOUNTS,
  };
  return { containers: [container], ...DATA };
}

/** It tolerates the taint that an earlier shortage has left. */
function leakerTemplate(app: string, restartPolicy: string): object {
  const spec = {
    ...podSpec(LEAK, '64Mi'),
    restartPolicy,
    hostNetwork: true,
    terminationGracePeriodSeconds: 1,
  };
  return {
    metadata: { labels: { app } },
    spec: { ...spec, tolerations: [{ key: 'nodeqos.dev/memory-pressure', operator: 'Exists' }] },
  };
}
