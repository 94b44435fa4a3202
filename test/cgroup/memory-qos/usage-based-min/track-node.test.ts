import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { desiredLimits } from '#agent/assembly/agent/memory-qos/desired-limits.ts';
import type { Pod } from '#agent/model/pod.ts';
import { OVERRIDES_SCHEMA, overrideSettings } from '#config/nodeqos/overrides.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { treeOf } from '#test/fakes/memory-qos/planned-nodes.ts';
import { planInputs, planOn, policyWith } from '#test/fakes/memory-qos/planning.ts';

const MIB = 2 ** 20;
const { layout } = planInputs([]);
const SAFE: MemoryQosPolicy = policyWith({ protection: 'safe', headroom: 0.1 });
const PROTECT: MemoryQosPolicy = policyWith({ ...SAFE, memoryReservationPolicy: 'Soft' });

function pod(name: string, requestMib = 1000, limitMib = requestMib): Pod {
  const size = (mib: number) => ({ cpu: '1', memory: `${mib}Mi` });
  return podOf({
    name,
    metadata: { uid: name },
    spec: { containers: [container('app', size(requestMib), size(limitMib))] },
    status: { containerStatuses: [{ name: 'app', containerID: `containerd://${name}1` }] },
  });
}

const NOTHING = { anon: 0, active: 0, inactive: 0, mapped: 0, slab: 0, refaulted: 0, reclaimed: 0 };
type Mib = typeof NOTHING;

/** An agent that makes a pass each second and writes what it wants. Pods whose names start with b are Burstable. */
class Node {
  readonly tree;
  readonly #uses = new Map<string, Mib>();
  #desired;
  #wanted: ReturnType<ReturnType<typeof desiredLimits>> | undefined;
  #atMs = 0;
  #spareBytes: bigint | undefined;
  writes = 0;
  pods: readonly Pod[];
  readonly policy: MemoryQosPolicy;

  constructor(pods: readonly Pod[], policy = SAFE) {
    this.pods = pods;
    this.policy = policy;
    this.tree = treeOf(pods);
    this.#desired = desiredLimits(planInputs([], { policy }), this.tree);
    for (const { name } of pods) this.use(name, {});
  }

  cgroupOf(name: string): string {
    return layout.podCgroup(name.startsWith('b') ? 'Burstable' : 'Guaranteed', name) ?? '';
  }

  use(name: string, changes: Partial<Mib>): this {
    const use = { ...NOTHING, ...this.#uses.get(name), ...changes };
    this.#uses.set(name, use);
    for (const below of ['', `/cri-containerd-${name}1.scope`])
      this.#show(this.cgroupOf(name) + below, (key) => use[key]);
    this.#show(layout.kubepods, (key) => [...this.#uses.values()].reduce((sum, one) => sum + one[key], 0));
    return this;
  }

  /** What the node has available above its threshold. */
  spare(mib: number): this {
    this.#spareBytes = BigInt(mib * MIB);
    return this;
  }

  #show(cgroup: string, mib: (key: keyof Mib) => number): void {
    const stat = [
      `file_mapped ${mib('mapped') * MIB}`,
      `inactive_file ${mib('inactive') * MIB}`,
      `active_file ${mib('active') * MIB}`,
      `workingset_refault_file ${mib('refaulted') * 256}`,
      `slab_reclaimable ${mib('slab') * MIB}`,
      `pgsteal ${mib('reclaimed') * 256}`,
    ];
    this.tree
      .write(
        `${cgroup}/memory.current`,
        `${(mib('anon') + mib('active') + mib('inactive') + mib('slab')) * MIB}\n`,
      )
      .write(`${cgroup}/memory.stat`, `${stat.join('\n')}\n`);
  }

  /** Computes the values anew, as after a change of the pod list. */
  list(pods: readonly Pod[]): this {
    this.pods = pods;
    this.#wanted = undefined;
    return this.run(1);
  }

  restart(): this {
    this.#desired = desiredLimits(planInputs([], { policy: this.policy }), this.tree);
    return this.list(this.pods);
  }

  run(seconds: number): this {
    for (let second = 0; second < seconds; second += 1) {
      this.#atMs += 1000;
      const updateForUsage = this.#wanted?.updateForUsage;
      if (updateForUsage === undefined)
        this.#wanted = this.#desired(this.pods, this.#atMs, { spareBytes: this.#spareBytes });
      const values =
        updateForUsage === undefined
          ? this.#wanted?.values
          : updateForUsage(this.#atMs, { spareBytes: this.#spareBytes });
      for (const { cgroup, file, desired } of values ?? []) {
        if (cgroup === null || this.#text(cgroup, file) === `${desired}\n`) continue;
        this.tree.write(`${cgroup}/${file}`, `${desired}\n`);
        this.writes += 1;
      }
    }
    return this;
  }

  #text(cgroup: string, file: string): string {
    const read = this.tree.readFile(`${cgroup}/${file}`);
    return read.kind === 'read' ? read.text : '';
  }

  mib(cgroup: string, file = 'memory.min'): number {
    return Math.round(Number(this.#text(cgroup, file)) / MIB);
  }

  get root(): number {
    return this.mib(layout.kubepods);
  }

  min(name: string): number {
    return this.mib(this.cgroupOf(name));
  }

  low(name: string): number {
    return this.mib(this.cgroupOf(name), 'memory.low');
  }

  /** What `plan` would write now. */
  planned(pods = this.pods): readonly string[] {
    return planOn(this.tree, pods, { policy: this.policy })
      .entries.filter(({ action }) => action === 'write')
      .map(({ cgroup, file }) => `${cgroup}/${file}`);
  }
}

function expectBetween(mib: number, least: number, most: number): void {
  expect(mib).toBeGreaterThanOrEqual(least);
  expect(mib).toBeLessThanOrEqual(most);
}

describe('the protection of kubepods', () => {
  it('covers what Guaranteed pods use plus 64Mi, rounded up to a step, and not their unused requests', () => {
    const node = new Node([pod('db'), pod('idle')]).use('db', { anon: 100, active: 236 }).run(1);
    expect([node.root, node.min('db'), node.min('idle')]).toEqual([410, 900, 900]);
  });

  it('drops its margin once the pods are idle, and gets it back when one grows', () => {
    const node = new Node([pod('db')]).use('db', { anon: 200 }).run(120);
    expect(node.root).toBe(205);
    expectBetween(node.use('db', { anon: 210 }).run(1).root, 274, 300);
  });

  it("never exceeds the sum of the pods' protection", () => {
    expect(new Node([pod('db')]).use('db', { anon: 990 }).run(1).root).toBe(900);
  });

  it('is raised by the next pass, ahead of the growth', () => {
    const node = new Node([pod('db')]).use('db', { anon: 100 }).run(60);
    expectBetween(node.use('db', { inactive: 100 }).run(1).root, 300, 400);
  });

  it('is lowered within seconds after memory is freed', () => {
    const node = new Node([pod('db')]).use('db', { anon: 800 }).run(60);
    expectBetween(node.use('db', { anon: 100 }).run(1).root, 800, 900);
    expectBetween(node.run(1).root, 100, 105);
  });

  it('keeps its value when a kubelet has reset the file', () => {
    const node = new Node([pod('db')]).use('db', { anon: 300 }).run(1);
    const before = node.use('db', { anon: 295 }).run(40).root;
    node.tree.write(`${layout.kubepods}/memory.min`, '0\n');
    expect(node.list(node.pods).root).toBe(before);
  });

  it('counts nothing for a pod without a cgroup, and the full protection for one that cannot be read', () => {
    const node = new Node([pod('db')]).list([pod('db'), pod('pending')]);
    expectBetween(node.root, 64, 70);
    node.tree.write(`${node.cgroupOf('db')}/memory.current`, '');
    expectBetween(node.run(30).root, 900, 1800);
  });

  it('includes a memory.low for the usage of Burstable pods within their requests', () => {
    const node = new Node([pod('b', 1000, 2000), pod('big', 100, 2000)]);
    node.use('b', { anon: 36, inactive: 200 }).use('big', { anon: 500 }).run(1);
    expect([node.root, node.mib(layout.kubepods, 'memory.low')]).toEqual([0, 469]);
  });

  it("has the same memory.low as the Burstable tier, by Soft's rule, so that unused requests protect no neighbour", () => {
    const lowsUnder = (policy: MemoryQosPolicy) => {
      const node = new Node(
        [pod('b', 300, 2000), pod('b-idle', 2000, 3000), pod('b-flood', 10, 2000)],
        policy,
      );
      node.use('b', { inactive: 200 }).use('b-flood', { inactive: 910 }).run(1);
      return [layout.kubepods, layout.burstable].map((cgroup) => node.mib(cgroup, 'memory.low'));
    };
    const others = [{ kubeletMinor: 36 }, { memoryReservationPolicy: 'Hard' }, { kubeletsRootLow: 'other' }];
    const policies = [SAFE, PROTECT, ...others.map((changes) => policyWith({ ...SAFE, ...changes }))];
    expect(policies.map(lowsUnder)).toEqual(Array(5).fill([510, 510]));
  });

  it.each([
    ['covers a Guaranteed pod under TieredReservation, as under Soft', SAFE, 1028],
    ['covers a Guaranteed pod under Soft', PROTECT, 1028],
    [
      'leaves out a Guaranteed pod beside a kubelet that rewrites it',
      policyWith({ ...SAFE, kubeletsRootLow: 'other' }),
      116,
    ],
  ])('has a memory.low that %s', (_, policy, mib) => {
    const node = new Node([pod('db'), pod('b', 1000, 2000)], policy);
    node.use('db', { anon: 890 }).use('b', { anon: 100 });
    expect(node.run(1).mib(layout.kubepods, 'memory.low')).toBe(mib);
  });

  it("under the rules of 1.34 covers a Burstable tier whose memory.min tracks its pods' usage", () => {
    const node = new Node(
      [pod('db'), pod('b', 1000, 2000), pod('big', 100, 2000)],
      policyWith({ ...SAFE, kubeletMinor: 34 }),
    );
    node.use('db', { anon: 136 }).use('b', { anon: 236 }).use('big', { anon: 500 }).run(1);
    expect([node.root, node.mib(layout.burstable), node.mib(layout.kubepods, 'memory.low')]).toEqual([
      615, 410, 739,
    ]);
    expect(node.planned()).toEqual([]);
  });
});

describe('page cache', () => {
  const loaded = (policy = SAFE) =>
    new Node([pod('db')], policy).use('db', { anon: 50 }).run(60).use('db', { inactive: 600 });

  it('that was read once is protected for 30 s, and then neither at kubepods nor at the pod', () => {
    const node = loaded().run(30);
    expect([node.root >= 650, node.min('db')]).toEqual([true, 900]);
    node.run(120);
    expectBetween(node.min('db'), 50, 130);
    expectBetween(node.run(60).root, 50, 135);
  });

  it('is pinned only as far as the node can spare it, and cache that is in use comes first', () => {
    const node = new Node([pod('db'), pod('used')]).spare(8000).run(1);
    node.use('db', { anon: 50, inactive: 600 }).use('used', { anon: 50, active: 600 }).run(1);
    expect([node.min('db'), node.min('used')]).toEqual([900, 900]);
    node.spare(1500).run(1);
    expect([node.min('db'), node.min('used')]).toEqual([50, 650]);
    expectBetween(node.root, 700, 701);
    node.spare(-10).run(1);
    expect([node.min('db'), node.min('used'), node.root]).toEqual([50, 50, 100]);
  });

  it('of a pod that has just started is protected from its first reading', () => {
    const node = new Node([pod('db')]).use('db', { inactive: 600 }).list([]);
    expectBetween(node.list([pod('db')]).root, 600, 900);
  });

  it('stays protected while the pod starts to use it', () => {
    const node = loaded().run(1);
    for (let active = 30; active <= 600; active += 30)
      expect(node.use('db', { active, inactive: 600 - active }).run(1).root).toBeGreaterThan(650);
    expect(node.min('db')).toBe(900);
  });

  it('is protected again once the pod has read 3% of it back, and for minutes', () => {
    const node = loaded().run(120).use('db', { refaulted: 25, reclaimed: 25 }).run(1);
    expect([node.root >= 650, node.min('db')]).toEqual([true, 900]);
    expect(node.run(120).root).toBeGreaterThan(650);
    expect(node.run(1800).root).toBeLessThan(210);
  });

  it('is not protected for the few pages that an idle pod reads again', () => {
    const node = loaded().run(120).use('db', { refaulted: 1, reclaimed: 300 }).run(1);
    expect(node.min('db')).toBeLessThan(170);
  });

  it('that pressure has made inactive keeps its protection', () => {
    const node = new Node([pod('db')]).use('db', { anon: 50, active: 600 }).run(60);
    node.use('db', { active: 0, inactive: 600 }).run(30);
    expect([node.root >= 650, node.min('db')]).toEqual([true, 900]);
  });

  it('that is mapped stays protected', () => {
    const node = new Node([pod('db')]).use('db', { inactive: 600, mapped: 600 }).run(600);
    expect([node.root >= 600, node.min('db')]).toEqual([true, 900]);
  });

  it("stays under the kubelet's memory.min in a pod with protection: kubelet", () => {
    const overrides = overrideSettings(
      OVERRIDES_SCHEMA.parse({ rules: [{ set: { protection: 'kubelet' } }] }),
    );
    const node = loaded(policyWith({ ...SAFE, ...(overrides && { overrides }) })).run(600);
    expectBetween(node.root, 650, 750);
    expect(node.min('db')).toBe(1000);
  });

  it('is as protected after a restart as before', () => {
    const node = new Node([pod('db'), pod('idle')])
      .use('db', { inactive: 600 })
      .use('idle', { inactive: 600 });
    node.run(60).use('db', { refaulted: 25, reclaimed: 25 }).run(30);
    const before = [node.min('db'), node.min('idle')];
    expect(before).toEqual([900, 23]);
    node.restart().run(10);
    expect([node.min('db'), node.min('idle')]).toEqual(before);
    expectBetween(node.root, 623, 750);
  });
});

describe('the reservation policy Soft with protection: safe', () => {
  const databases = () =>
    new Node([pod('db'), pod('b', 500, 2000)], PROTECT)
      .use('db', { anon: 100, active: 300 })
      .use('b', { anon: 100, inactive: 100 })
      .run(1);
  const parents = (node: Node) =>
    [layout.kubepods, layout.burstable].map((one) => node.mib(one, 'memory.low'));

  it('gives pods their requests as memory.low, and parents what the pods use plus 16Mi each', () => {
    const node = databases();
    expect([node.root, node.mib(layout.burstable), node.min('db'), node.min('b')]).toEqual([0, 0, 0, 0]);
    expect([node.low('db'), node.low('b'), ...parents(node)]).toEqual([1000, 500, 632, 216]);
  });

  it('does not lower protection over time, even if all cache looks idle and the node has no spare memory', () => {
    const node = databases().use('db', { active: 0, inactive: 300 }).spare(0);
    node.writes = 0;
    expect(node.run(3600).restart().writes).toBe(0);
  });

  it('tracks growth and a large drop by the next pass, up to the requests', () => {
    const node = databases();
    expect(parents(node.use('b', { inactive: 400 }).run(1))).toEqual([916, 500]);
    expect(parents(node.use('db', { active: 0 }).run(1))).toEqual([616, 500]);
  });

  it("gives a pod a third of its neighbours' excess as a margin for loading its cache", () => {
    expect(parents(databases().use('b', { inactive: 1000 }).run(1))).toEqual([400 + 200 + 500, 500]);
  });

  it('writes nothing for a heap that stays within the slack', () => {
    const node = databases();
    node.writes = 0;
    for (const anon of [105, 50, 80, 107, 45]) node.use('db', { anon }).run(1);
    expect(node.writes).toBe(0);
  });

  it('caps the total margin of many small pods, which would otherwise protect a neighbour', () => {
    const node = new Node(
      Array.from({ length: 50 }, (_, index) => pod(`db${index}`)),
      PROTECT,
    );
    expect(parents(node.run(1))).toEqual([64, 0]);
  });

  it('counts nothing for a pod without a cgroup, and the request of one that cannot be read', () => {
    const node = new Node([pod('db')], PROTECT);
    node.tree.write(`${node.cgroupOf('db')}/memory.current`, '');
    expect(parents(node.list([pod('db'), pod('pending')]))).toEqual([1025, 0]);
  });

  it("raises the services' memory.low ahead of their growth, but only while they grow", () => {
    const node = new Node([pod('db')], policyWith({ ...PROTECT, protectServices: true }));
    node.tree.write('system.slice/memory.low', '0\n').write('system.slice/memory.stat', 'inactive_file 0\n');
    const lows = [100, 180, 180].map((mib) => {
      node.tree.write('system.slice/memory.current', `${mib * MIB}\n`);
      return node.list(node.pods).mib('system.slice', 'memory.low');
    });
    expect(lows).toEqual([132, 420, 212]);
  });

  it('reads no pod while the usage of kubepods is unchanged', () => {
    const node = databases();
    node.tree.reads.length = 0;
    expect(node.run(20).tree.reads.filter((path) => path.includes('poddb'))).toEqual([]);
  });

  it('covers the protected usage of the pods, and agrees with plan, after any history', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(1000), fc.nat(1000)), { maxLength: 6 }), (steps) => {
        const node = new Node([pod('db'), pod('b', 500, 2000)], PROTECT);
        for (const [db, b] of steps) {
          node.use('db', { anon: db }).use('b', { inactive: b }).list(node.pods);
          const [root = 0, tier = 0] = parents(node);
          expectBetween(tier, Math.min(b, 500), 500);
          expectBetween(root - tier, db - 1, db + 90 + Math.max(0, b - 500) / 3);
          expect(node.planned()).toEqual([]);
        }
      }),
      { numRuns: 30 },
    );
  });
});

describe('a memory.min under TieredReservation', () => {
  it('excludes the filesystem metadata cached by a directory walk, although it is active', () => {
    const node = new Node([pod('db')]).use('db', { anon: 50, active: 200 }).run(1);
    node.use('db', { active: 350, slab: 600 }).run(600);
    expectBetween(node.min('db'), 250, 320);
    expect(node.use('db', { slab: 10, refaulted: 10 }).run(31).min('db')).toBe(900);
  });

  it('never pins more than half of the spare memory', () => {
    const mib = fc.nat(330);
    const use = fc.record({ anon: mib, active: mib, inactive: mib, slab: mib });
    const step = fc.tuple(use, use, fc.integer({ min: -100, max: 3000 }));
    fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 6 }), (steps) => {
        const node = new Node([pod('db'), pod('other')]);
        for (const [db, other, spareMib] of steps) {
          // Long enough for both pods to be read anew.
          node.use('db', db).use('other', other).spare(spareMib).run(31);
          const pinnedMib =
            Math.max(node.min('db') - db.anon, 0) + Math.max(node.min('other') - other.anon, 0);
          expect(pinnedMib).toBeLessThanOrEqual(Math.max(spareMib, 0) / 2 + 1);
          expect(node.root).toBeLessThanOrEqual(node.min('db') + node.min('other') + 1);
        }
      }),
      { numRuns: 30 },
    );
  });
});

describe('a steady node', () => {
  it('reads a pod only once in 30 passes', () => {
    const node = new Node([pod('db')]).use('db', { anon: 300 }).run(1);
    node.tree.reads.length = 0;
    node.use('db', { anon: 302 }).run(60);
    expect(node.tree.reads.filter((path) => path.endsWith('poddb.slice/memory.stat'))).toHaveLength(2);
  });

  it('causes no writes for a heap that grows and shrinks periodically', () => {
    const node = new Node([pod('db')]).use('db', { anon: 400, inactive: 300 });
    const breathe = (minutes: number) => {
      for (let second = 0; second < 60 * minutes; second += 1)
        node.use('db', { anon: 400 + 2 * (second % 30) }).run(1);
    };
    breathe(2);
    node.writes = 0;
    breathe(20);
    expect(node.writes).toBe(0);
  });
});

describe('plan beside the agent', () => {
  const mib = fc.integer({ min: 0, max: 330 });
  const use = fc.record({
    anon: mib,
    active: mib,
    inactive: mib,
    refaulted: fc.integer({ min: 0, max: 20 }),
  });

  it('has nothing to write once the agent has settled', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(use, use, use), { minLength: 1, maxLength: 3 }), (steps) => {
        const node = new Node([pod('db'), pod('other'), pod('b', 500, 2000)]);
        for (const [db, other, b] of steps) node.use('db', db).use('other', other).use('b', b).run(5);
        expect(node.run(700).planned()).toEqual([]);
      }),
      { numRuns: 30 },
    );
  });

  it('raises a lowered value once the pod has outgrown it, or was resized', () => {
    const node = new Node([pod('db'), pod('b', 500, 2000)]).use('db', { anon: 50, inactive: 600 }).run(60);
    const [podMin, rootLow] = [`${node.cgroupOf('db')}/memory.min`, `${layout.kubepods}/memory.low`];
    const resized = node.planned([pod('db', 2000), pod('b', 600, 2000)]);
    expect(resized).toEqual(expect.arrayContaining([podMin, `${node.cgroupOf('db')}/memory.low`]));
    const outgrown = node.use('db', { anon: 300 }).use('b', { anon: 300 }).planned();
    expect(outgrown.toSorted()).toEqual([
      `${layout.burstable}/memory.low`,
      podMin,
      rootLow,
      `${layout.kubepods}/memory.min`,
    ]);
  });
});
