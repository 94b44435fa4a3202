// A fake node under the recommended setup and a throttling factor, with its agent. The test plays the kernel's counters of reclaim and rereads.
import { dirname } from 'node:path';
import { onTestFinished } from 'vitest';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podDocument } from '#test/fakes/cluster/pods.ts';
import { THROTTLING_SETUP } from '#test/fakes/memory-qos/throttling-setup.ts';
import { BuiltNode, MI } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { beside } from './agent-on-node.ts';
import { answerOf } from './http-answer.ts';

const PAGES_PER_MIB = 256;

type Mode = 'enforce' | 'dry-run';

/** A pod with the label `app: NAME`, and one container that is called `app` by default. Without a request, it is BestEffort. */
export interface PodSize {
  readonly used: string;
  readonly request?: string;
  readonly limit?: string;
  readonly container?: string;
}

/** What happens to a pod's container between two readings. */
interface Turnover {
  readonly reclaimedMib?: number;
  readonly rereadMib?: number;
  /** The pod meets its own memory.max, or the container its memory.high. */
  readonly meets?: 'max' | 'high';
}

interface Recipe {
  readonly mode: Mode;
  readonly pods: Readonly<Record<string, PodSize>>;
  /** More of nodeqos.yaml. */
  readonly settings?: PlainRecord;
  /** Fields of the KubeletConfiguration. */
  readonly kubelet?: PlainRecord;
  /** The agent will not be able to write all its values, so nothing waits for that. */
  readonly isObstructed?: boolean;
  /** Changes the node before the agent starts. */
  readonly prepare?: (node: RereadingNode) => void;
}

export class RereadingNode {
  readonly files: BuiltNode;
  readonly socket: string;
  readonly pageSocket: string;
  agent: RunningNodeqos;
  readonly #recipe: Recipe;

  /** Resolves once the agent counts causes. */
  static async start(recipe: Recipe): Promise<RereadingNode> {
    const sizes = Object.entries(recipe.pods);
    const files = await BuiltNode.of({
      pods: sizes.map(([name, size]) => podOfSize(name, size)),
      kubelet: recipe.kubelet,
      usage: Object.fromEntries(
        sizes.map(([name, size]) => [`${name}/${size.container ?? 'app'}`, size.used]),
      ),
    });
    await run('fake-tree', '--dir', files.root, '--kubelet-state', 'running');
    const node = new RereadingNode(files, recipe);
    await node.#untilMode(recipe.mode);
    return node;
  }

  private constructor(files: BuiltNode, recipe: Recipe) {
    this.files = files;
    this.#recipe = recipe;
    this.socket = files.scratch.path('agent.sock');
    this.pageSocket = files.scratch.path('page.sock');
    this.#writeSettings(recipe.mode);
    recipe.prepare?.(this);
    this.agent = this.#startAgent();
    onTestFinished(async () => {
      await this.agent.kill();
    });
  }

  /** Ends the agent with this signal, lets `meanwhile` change the node, and starts the next agent. */
  async restart(signal: 'SIGTERM' | 'SIGKILL', meanwhile?: () => Promise<void> | void): Promise<void> {
    await this.agent.kill(signal);
    await meanwhile?.();
    this.agent = this.#startAgent();
    await this.#untilMode(this.#recipe.mode);
  }

  /** Like `restart`, but the next agent has another mode. */
  async restartIn(mode: Mode, meanwhile?: () => Promise<unknown>): Promise<void> {
    await this.agent.kill('SIGTERM');
    await meanwhile?.();
    this.#writeSettings(mode);
    this.agent = this.#startAgent();
    await this.#untilMode(mode);
  }

  async setMode(mode: Mode): Promise<void> {
    this.#writeSettings(mode);
    await this.#untilMode(mode);
  }

  /** Changes a pod's request in place, and waits until the agent protects the new one. */
  async resize(pod: string, requestMib: number): Promise<void> {
    const items = Object.entries(this.#recipe.pods).map(([name, size]) =>
      podOfSize(name, name === pod ? { ...size, request: `${requestMib}Mi` } : size),
    );
    this.files.write(PODS_FILE, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    const low = `${this.cgroupOf(pod)}/memory.low`;
    await this.agent.until(() => Number(this.files.read(low)) === requestMib * MI, 'the new memory.low');
  }

  /** Replaces the recipe's settings, and waits for the ticks that follow the reload. */
  async reconfigure(mode: Mode, settings: PlainRecord): Promise<void> {
    this.#writeSettings(mode, settings);
    await this.agent.says(/reloaded/);
    await this.#untilMode(mode);
  }

  /** The path of a pod's container below the node's root. */
  cgroupOf(pod: string): string {
    const tier = this.#recipe.pods[pod]?.request === undefined ? 'besteffort' : 'burstable';
    return `sys/fs/cgroup/kubepods/${tier}/pod${pod}/main`;
  }

  turnOver(byPod: Readonly<Record<string, Turnover>>): void {
    this.agent.whileStopped(() => {
      this.count(byPod);
    });
  }

  /** `turnOver` for a time in which no agent runs. Like a kernel, it counts a `low` event for reclaim within a memory.low. */
  count(byPod: Readonly<Record<string, Turnover>>): void {
    for (const [pod, { reclaimedMib = 0, rereadMib = 0, meets }] of Object.entries(byPod)) {
      const leaf = this.cgroupOf(pod);
      for (let cgroup = leaf; cgroup.includes('kubepods'); cgroup = dirname(cgroup)) {
        this.#add(`${cgroup}/memory.stat`, 'pgsteal', reclaimedMib * PAGES_PER_MIB);
        this.#add(`${cgroup}/memory.stat`, 'workingset_refault_file', rereadMib * PAGES_PER_MIB);
      }
      const bytesIn = (file: string): number => Number(this.files.read(`${leaf}/${file}`));
      const isWithinLow = reclaimedMib > 0 && bytesIn('memory.current') <= bytesIn('memory.low');
      const event = meets ?? (isWithinLow ? 'low' : undefined);
      if (event === 'max') this.#add(`${dirname(leaf)}/memory.events.local`, 'max', 1);
      else if (event !== undefined)
        for (const file of ['events', 'events.local']) this.#add(`${leaf}/memory.${file}`, event, 1);
    }
  }

  /** Waits until the rereads that have a cause add up to so many Mi. */
  async untilCounted(mib: number): Promise<void> {
    await this.agent.until(async () => {
      const { text } = await answerOf({ socketPath: this.socket }, '/metrics');
      const amounts = text.match(/(?<=^nodeqos_container_memory_reread_bytes_total\S+ )\d+/gm) ?? [];
      return amounts.map(Number).reduce((sum, bytes) => sum + bytes, 0) === mib * MI;
    }, `${mib}Mi of rereads`);
  }

  /** The output of a command, on one line. It is repeated if a busy agent has missed the command's deadline. */
  async ask(...args: readonly string[]): Promise<string> {
    let text = '';
    await this.agent.until(async () => {
      const { stdout, stderr } = await beside([...args, '--root', this.files.root]);
      text = `${stdout}${stderr}`.replaceAll(/\s+/g, ' ');
      return !/does not answer|whose state is not known/.test(text);
    }, 'an answer');
    return text;
  }

  #startAgent(): RunningNodeqos {
    return new RunningNodeqos(['run', '--root', this.files.root, '--interval', '200ms']);
  }

  #writeSettings(mode: Mode, own = this.#recipe.settings): void {
    const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
    const addresses = { listen: `unix:${this.socket}`, page: { listen: `unix:${this.pageSocket}` } };
    const settings = { ...head, mode, ...addresses, memoryQos: THROTTLING_SETUP, ...own };
    this.files.write('etc/nodeqos/nodeqos.yaml', JSON.stringify(settings));
  }

  /** Causes are counted from the second tick of a mode. */
  async #untilMode(mode: Mode): Promise<void> {
    const ticks = new Set<string>();
    await this.agent.until(async () => {
      const answer = await answerOf({ socketPath: this.socket }, '/state').catch(() => undefined);
      if (answer?.status !== 200) return false;
      const { agent, memoryQos } = JSON.parse(answer.text) as {
        agent: { mode: Mode; lastTickAt: string };
        memoryQos: { write: number } | null;
      };
      if (
        agent.mode === mode &&
        (mode === 'dry-run' || this.#recipe.isObstructed === true || (memoryQos?.write ?? 0) === 0)
      )
        ticks.add(agent.lastTickAt);
      return ticks.size > 1;
    }, `two ticks in ${mode} mode`);
  }

  #add(file: string, key: string, amount: number): void {
    this.files.edit(file, (text) =>
      text.replace(new RegExp(`(?<=^${key} )\\d+`, 'm'), (old) => String(Number(old) + amount)),
    );
  }
}

function podOfSize(pod: string, { request, limit, container: name = 'app' }: PodSize): PlainRecord {
  const memory = (amount: string | undefined): PlainRecord =>
    amount === undefined ? {} : { memory: amount };
  return podDocument({
    name: pod,
    metadata: { uid: pod, labels: { app: pod } },
    spec: { nodeName: 'n1', containers: [container(name, memory(request), memory(limit))] },
    status: {
      phase: 'Running',
      containerStatuses: [{ name, containerID: 'containerd://main', state: { running: {} } }],
    },
  });
}
