import { createHash } from 'node:crypto';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';
import type { CaseCluster, CaseNode, CasePod, Labels, Manifest } from '../case.ts';

export const ZONE = 'topology.kubernetes.io/zone';
export const ZONES = ['z1', 'z2', 'z3'];
export const APPS = ['web', 'db', 'cache'];
export const WANTED = 'a/wanted';

export const NAMESPACES: readonly Manifest[] = Object.entries({
  a: { team: 'red' },
  b: { team: 'blue' },
  c: { team: 'blue', stage: 'test' },
}).map(([name, labels]) => ({
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name, labels: { 'kubernetes.io/metadata.name': name, ...labels } },
}));

/** Random choices, seeded by the name of a case. */
export class Dice extends SimRandom {
  constructor(name: string) {
    super(createHash('sha256').update(name).digest().readUInt32BE());
  }

  one<T>(items: readonly T[]): T {
    const item = this.pick(items);
    if (item === undefined) throw new Error('nothing to choose from');
    return item;
  }

  /** Between `least` and `most` different items, in random order. */
  some<T>(items: readonly T[], least: number, most = least): T[] {
    const keyed = items.map((item) => ({ item, key: this.share() })).sort((a, b) => a.key - b.key);
    return keyed.slice(0, this.whole(least, most)).map(({ item }) => item);
  }

  times<T>(least: number, most: number, make: (index: number) => T): T[] {
    return Array.from({ length: this.whole(least, most) }, (_, index) => make(index));
  }
}

type Range = readonly [least: number, most: number];

interface Shape {
  readonly nodes: Range;
  readonly podsPerNode: Range;
  /** The share of clusters whose nodes have next to no CPU left. */
  readonly fullShare: number;
}

export function timestamp(minute: number): string {
  return new Date(Date.UTC(2026, 0, 1, 0, minute)).toISOString().replace('.000', '');
}

/** Adds fields to the spec of a pod or node. */
export function specify(object: CasePod | CaseNode, fields: object): void {
  object.spec = { ...object.spec, ...fields };
}

/** A random cluster with one pending pod, to which the generators add their features. */
export class Draft {
  readonly dice: Dice;
  readonly nodes: CaseNode[];
  readonly running: CasePod[] = [];
  readonly wanted: CasePod;
  readonly pending: CasePod[];
  readonly objects: Manifest[] = [];
  /** The `app` label of the pending pod, and the most frequent one. */
  readonly app: string;

  constructor(dice: Dice, shape: Shape) {
    this.dice = dice;
    this.app = dice.one(APPS);
    const isFull = dice.chance(shape.fullShare);
    this.nodes = dice.times(...shape.nodes, (index) => this.#node(index, shape.podsPerNode, isFull));
    for (const [minute, pod] of dice.some(this.running, this.running.length).entries()) {
      pod.start = timestamp(minute);
    }
    this.wanted = this.pod(WANTED, dice.one([5, 50, 100, 1000, 1000, 1000]));
    this.wanted.labels = { ...this.wanted.labels, app: this.app };
    this.pending = [this.wanted];
  }

  pod(name: string, priority: number): CasePod {
    const { dice } = this;
    const labels = {
      app: dice.one([this.app, ...APPS]),
      rev: dice.one(['1', '2']),
      ...(dice.chance(0.15) && { canary: 'yes' }),
    };
    const memory: Labels = dice.chance(0.6) ? { memory: dice.one(['300M', '1Gi', '1536Mi']) } : {};
    return { name, priority, labels, requests: { cpu: dice.one(['1', '1', '2']), ...memory } };
  }

  podsOn(node: string | undefined): CasePod[] {
    return this.running.filter((pod) => pod.node === node);
  }

  finish(): CaseCluster {
    const pending = this.pending.map((pod, index) => ({
      ...pod,
      metadata: { ...pod.metadata, creationTimestamp: timestamp(60 + index) },
    }));
    const pods = [...this.running, ...pending];
    const namespaces = JSON.stringify(pods).includes('namespaceSelector') ? NAMESPACES : [];
    return { nodes: this.nodes, pods, objects: [...namespaces, ...this.objects] };
  }

  #node(index: number, podsPerNode: Range, isFull: boolean): CaseNode {
    const { dice } = this;
    const name = `n${index + 1}`;
    const [least, most] = podsPerNode;
    const pods = dice.times(index === 0 || isFull ? Math.max(least, 1) : least, most, (at) => {
      const namespace = dice.chance(0.85) ? 'a' : dice.one(['b', 'c']);
      const priority = dice.one([-10, 0, 0, 0, 10, 50, 100]);
      return { ...this.pod(`${namespace}/p${this.running.length + at + 1}`, priority), node: name };
    });
    this.running.push(...pods);
    const used = pods.reduce((sum, { requests }) => sum + Number(requests?.['cpu']), 0);
    const free = isFull ? dice.one([0, 0, 0, 0, 0.5, 1]) : dice.whole(1, 4);
    return {
      name,
      labels: {
        ...(dice.chance(0.94) && { [ZONE]: dice.one(ZONES) }),
        generation: dice.one(['3', '4', '10']),
      },
      allocatable: {
        cpu: String(used + free),
        memory: `${Math.ceil(pods.length * 1.5) + dice.one([1, 4, 8])}Gi`,
        pods: String(dice.chance(0.05) ? Math.max(pods.length, 1) : 110),
      },
    };
  }
}
