import { describe, expect, it } from 'vitest';
import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import { fallbackEvictors } from '#agent/decide/node/eviction-mode.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { container, podOf } from '../fakes/cluster/pods.ts';
import { hard, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI } from '../fakes/eviction/ranking.ts';
import { ShortNode } from '../fakes/eviction/short-node.ts';
import { API_TROUBLES, SimApi } from '../fakes/simulation/sim-api.ts';

/** A node below its hard threshold with a database within its request, and an API server that ends pods at once. */
class Shop {
  readonly api = new SimApi();
  readonly node = new ShortNode((clock) =>
    createApiEvictor({ client: this.api.client(clock, () => undefined), clock }),
  );
  readonly ended: string[] = [];
  #seconds = 0;

  constructor() {
    this.node.policy = { ...this.node.policy, neverKills: true };
    this.add('db', 900, { request: '1Gi' });
    this.api.pods = () => this.node.pods;
    this.api.terminate = (pod) => {
      this.end(pod);
    };
  }

  /** The owner is the name up to its dash. */
  add(name: string, usedMi: number, { request = '0', priority = 0 } = {}): this {
    const ownerReferences = [{ kind: 'ReplicaSet', name: name.split('-')[0] ?? '', controller: true }];
    const spec = { priority, containers: [container('main', { memory: request })] };
    this.node.pods = [
      ...this.node.pods,
      podOf({ metadata: { namespace: 'shop', name, uid: name, ownerReferences }, spec }),
    ];
    this.node.used = new Map([...this.node.used, [name, BigInt(usedMi) * MI]]);
    return this;
  }

  /** Only the end of a hog ends the shortage. */
  end({ name }: Pod): void {
    this.ended.push(name);
    this.node.pods = this.node.pods.filter((pod) => pod.name !== name);
    if (name.startsWith('hog')) this.node.available = '15Gi';
  }

  fallBackTo(name: 'cri' | 'cgroup', outcome: EvictionOutcome = { kind: 'gone' }): void {
    const evict = ({ pod }: { pod: Pod }) => {
      if (outcome.kind === 'gone') this.end(pod);
      return Promise.resolve(outcome);
    };
    this.node.fallbacks = [...this.node.fallbacks, { name, evict }];
  }

  limit(limits: Partial<ShortNode['policy']['limits']>): void {
    this.node.policy = { ...this.node.policy, limits: { ...this.node.policy.limits, ...limits } };
  }

  async run(seconds: number): Promise<void> {
    for (const until = this.#seconds + seconds; this.#seconds < until; this.#seconds += 0.5) {
      await this.node.look(this.#seconds);
    }
  }

  get requests(): string[] {
    return this.node.events.flatMap((event) => (event.kind === 'evicting' ? [event.order.pod.name] : []));
  }

  get limitsMet(): string[] {
    return this.node.events.flatMap((event) => (event.kind === 'no-eviction' ? (event.limit ?? []) : []));
  }

  get log(): string[] {
    const lines = this.node.events.map((event) => eventLine({ event, wallMs: 0, mode: 'enforce' }));
    return lines.filter(({ level }) => level !== 'debug').map(({ line }) => line);
  }
}

const OUTAGES = API_TROUBLES.filter((trouble) => trouble !== 'loses-answers');

describe('trouble with the API server', () => {
  it.each(OUTAGES)(
    '%s: only the same eviction is retried, with pauses, and it succeeds once the outage is over',
    async (trouble) => {
      const shop = new Shop().add('hog', 14_000).add('batch', 30);
      shop.limit({ perMinute: 2 });
      shop.api.trouble = trouble;
      await shop.run(5);
      shop.add('newcomer', 15_000);
      await shop.run(115);
      shop.api.trouble = undefined;
      await shop.run(17);
      expect(shop.ended).toEqual(['hog']);
      expect(new Set(shop.requests)).toEqual(new Set(['hog']));
      expect(shop.requests.length).toBeLessThan(30);
      expect(
        shop.log
          .filter((line) => !line.startsWith('no eviction for'))
          .map((line) => line.split(/[:;,]| \(was: /)[0]),
      ).toEqual([
        'MemoryPressure is True (memory.available)',
        'evicting shop/hog',
        'evictor',
        'evicted shop/hog',
        'no eviction is waiting for the API server or the runtime any more',
      ]);
    },
  );

  it('evicts no pod when the shortage ends before the outage does', async () => {
    const shop = new Shop().add('hog', 14_000);
    shop.api.trouble = 'down';
    await shop.run(10);
    shop.node.available = '1Gi';
    shop.api.trouble = undefined;
    await shop.run(40);
    expect(shop.ended).toEqual([]);
    expect(shop.log.at(-1)).toMatch(/^no eviction is waiting/);
  });

  it.each(OUTAGES)('%s: the fallback evictor stops the pod on the node after 15 s', async (trouble) => {
    const shop = new Shop().add('hog', 14_000);
    shop.fallBackTo('cgroup');
    shop.api.trouble = trouble;
    await shop.run(15);
    expect(shop.ended).toEqual([]);
    await shop.run(1);
    expect(shop.ended).toEqual(['hog']);
  });

  it.each(['unreachable', 'refused'] as const)(
    'falls back to the cgroup evictor if the runtime is %s too',
    async (kind) => {
      const shop = new Shop().add('hog', 14_000).add('batch', 30);
      shop.fallBackTo('cri', { kind, why: 'no' });
      shop.fallBackTo('cgroup');
      shop.api.trouble = 'down';
      await shop.run(17);
      expect(shop.ended).toEqual(['hog']);
      expect(shop.log.join()).toContain('no (evictor cri)');
    },
  );

  it('evicts no small pod in place of a leaking pod that started during the outage, and evicts that pod once it is listed', async () => {
    const shop = new Shop().add('batch', 377);
    shop.fallBackTo('cgroup');
    shop.api.trouble = 'down';
    shop.node.unlistedPods = 1;
    await shop.run(100);
    shop.api.trouble = undefined;
    shop.add('hog', 14_000).node.unlistedPods = 0;
    await shop.run(10);
    expect(shop.ended).toEqual(['hog']);
  });

  it('has no fallback at a soft threshold', async () => {
    const shop = new Shop().add('hog', 14_000);
    shop.node.policy = policyOf([soft('memory.available', '100Mi', 1)]);
    shop.fallBackTo('cgroup');
    shop.api.trouble = 'down';
    await shop.run(60);
    expect([shop.requests[0], shop.ended]).toEqual(['hog', []]);
  });

  it.each([
    ['auto', 'api', true, false, ['cri', 'cgroup']],
    ['auto', 'api', true, true, ['cri']],
    ['auto', 'api', false, true, []],
    ['auto', 'cri', true, false, ['cgroup']],
    ['auto', 'cgroup', true, false, []],
    ['api', 'api', true, false, []],
  ] as const)(
    'evictor %s (%s), runtime %s, kubelet %s: falls back to %j',
    (setting, chosen, hasRuntime, hasKubelet, to) => {
      expect(fallbackEvictors(setting, chosen, { hasRuntime, hasKubelet })).toEqual(to);
    },
  );
});

describe('a pod within its request', () => {
  it('is not evicted in place of a leaking pod whose budget refuses, and no fallback overrides the budget', async () => {
    const shop = new Shop().add('hog', 14_000).add('batch', 30);
    shop.fallBackTo('cgroup');
    shop.api.budgets.add('hog');
    await shop.run(200);
    expect(shop.ended).toEqual(['batch']);
    expect(shop.log.at(-1)).toMatch(/shop\/hog is first in line.*budgetRefused: delete/);
    expect(shop.log.length).toBeLessThan(10);
    shop.api.budgets.clear();
    await shop.run(7);
    expect(shop.ended).toEqual(['batch', 'hog']);
    expect(shop.log.at(-1)).toMatch(/^no refused eviction is outstanding/);
  });

  it('is protected by a refusal that is reported once, even if the backoff ends between two requests', async () => {
    const shop = new Shop().add('hog', 14_000);
    shop.node.policy = { ...shop.node.policy, backOffMs: 1000 };
    shop.api.budgets.add('hog');
    await shop.run(1);
    shop.node.stopFile = '/state/stop-evictions';
    await shop.run(5);
    const reports = shop.node.events.filter((event) => event.kind === 'trouble' && event.part === 'refusals');
    expect(reports).toMatchObject([{ over: false }]);
  });

  it('is not evicted in place of a leaking pod that stays terminating', async () => {
    const shop = new Shop().add('hog', 14_000);
    shop.api.terminate = ({ name }) => {
      shop.node.pods = shop.node.pods.map((pod) => (pod.name === name ? { ...pod, terminating: true } : pod));
    };
    await shop.run(200);
    expect(shop.requests).toEqual(['hog']);
  });

  it('is evicted last, once the list is complete and only pods that are never evicted exceed theirs', async () => {
    const shop = new Shop().add('proxy', 100, { priority: 2_000_001_000 });
    shop.node.unlistedPods = 1;
    await shop.run(5);
    expect(shop.requests).toEqual([]);
    shop.node.unlistedPods = 0;
    await shop.run(1);
    expect(shop.ended).toEqual(['db']);
  });

  it('is never evicted with withinRequests: never', async () => {
    const shop = new Shop().add('batch', 30);
    shop.node.policy = { ...shop.node.policy, withinRequests: 'never' };
    await shop.run(20);
    expect(shop.ended).toEqual(['batch']);
    expect(shop.log.at(-1)).toContain('1 within request');
  });
});

describe('limits on harm', () => {
  it.each([
    ['perMinute', 60],
    ['perHour', 3600],
  ] as const)('%s blocks evictions until earlier ones have left its window', async (limit, seconds) => {
    const shop = new Shop().add('a', 3).add('b', 2).add('c', 1);
    shop.limit({ [limit]: 2 });
    await shop.run(seconds);
    expect([shop.ended, shop.limitsMet]).toEqual([['a', 'b'], [limit]]);
    await shop.run(1);
    expect(shop.ended).toEqual(['a', 'b', 'c']);
  });

  it('perOwner stops a loop of evicted replacements, and only a pod that ranks earlier is evicted meanwhile', async () => {
    const shop = new Shop().add('batch', 30);
    for (let round = 0; round < 7; round += 1) {
      shop.add(`hog-${round}`, 7000).node.available = '50Mi';
      await shop.run(15);
    }
    expect(shop.ended).toEqual([0, 1, 2, 3, 4, 5].map((round) => `hog-${round}`));
    expect(shop.limitsMet).toEqual(['perOwner']);
    expect(shop.log.at(-1)).toMatch(
      /^shop\/hog-6 is not evicted.*ReplicaSet shop\/hog keep coming back.*api.taints/,
    );
    await shop.add('important', 9000, { priority: 10 }).run(20);
    await shop.add('worse', 8000).run(20);
    expect(shop.ended.slice(6)).toEqual(['worse']);
  });

  it('perOwner does not count replicas that were there all along', async () => {
    const shop = new Shop();
    for (let index = 0; index < 20; index += 1) shop.add(`web-${index}`, 1);
    await shop.run(30);
    expect([shop.ended.length, shop.limitsMet]).toEqual([21, []]);
  });

  it('the stop file holds back retries and the fallback too, until it is removed', async () => {
    const shop = new Shop().add('hog', 14_000);
    shop.fallBackTo('cgroup');
    shop.api.trouble = 'down';
    await shop.run(0.5);
    shop.node.stopFile = '/state/stop-evictions';
    await shop.run(20);
    expect([shop.requests, shop.limitsMet]).toEqual([['hog'], ['stopFile']]);
    shop.node.stopFile = undefined;
    await shop.run(1);
    expect(shop.ended).toEqual(['hog']);
  });
});

it('names the victim in its record when more than ten pods are skipped before it', async () => {
  const shop = new Shop().add('hog', 14_000);
  for (let index = 0; index < 12; index += 1) shop.add(`gone-${index}`, 1);
  shop.node.used = new Map([['hog', 14_000n * MI]]);
  await shop.run(1);
  expect(shop.log.find((line) => line.startsWith('evicting'))).toContain('it uses 13.7Gi');
});

it('does not report a resumed eviction as failed while it is pending', async () => {
  const shop = new Shop().add('hog', 14_000);
  shop.node.pods = shop.node.pods.map((pod) => ({ ...pod, terminating: pod.name === 'hog' }));
  const trigger = {
    kind: 'threshold',
    threshold: hard('memory.available', '100Mi'),
    available: 0n,
    capacity: MI,
  } as const;
  shop.node.turn.adopt({
    pending: [
      {
        namespace: 'shop',
        name: 'hog',
        uid: 'hog',
        evictedAtMs: -20_000,
        gracePeriodSeconds: 1,
        usage: undefined,
        unfinished: { trigger },
      },
    ],
  });
  const failures = () =>
    shop.log.filter(
      (line) => !line.startsWith('no eviction for') && line.includes('is still running, and it is not known'),
    );
  for (let second = 0; second < 40; second += 1) {
    await shop.run(1);
    expect(failures().length + shop.node.turn.pending.length).toBeLessThan(2);
  }
  expect([failures().length, shop.requests]).toEqual([1, []]);
});

describe('an eviction that the kubelet does not carry out', () => {
  it('blocks further evictions until that pod has ended', async () => {
    const shop = new Shop().add('a', 4000).add('b', 2000).add('c', 1100);
    shop.api.terminate = ({ name }) => {
      shop.node.pods = shop.node.pods.map((pod) => (pod.name === name ? { ...pod, terminating: true } : pod));
    };
    await shop.run(200);
    expect(shop.requests).toEqual(['a']);
    expect(shop.log.join('\n')).toContain('the eviction of shop/a is overdue, and the pod is still running');
    shop.node.pods = shop.node.pods.filter(({ name }) => name !== 'a');
    await shop.run(1);
    expect(shop.requests).toEqual(['a', 'b']);
  });
});

describe('budgetRefused: retry', () => {
  const refused = async () => {
    const shop = new Shop().add('hog', 9000).add('other', 5000);
    shop.node.policy = { ...shop.node.policy, retriesBudgets: true };
    shop.api.budgets.add('hog');
    await shop.run(5);
    return shop;
  };

  it('repeats the request, and evicts no other pod meanwhile', async () => {
    const shop = await refused();
    shop.api.budgets.clear();
    await shop.run(8);
    expect(shop.ended).toEqual(['hog']);
  });
  it('skips the pod once its retries are used up', async () => {
    const shop = await refused();
    await shop.run(20);
    expect(shop.ended).toEqual(['other']);
  });
  it.each<[string, (shop: Shop) => unknown]>([
    ['the shortage has ended', ({ node }) => (node.available = '15Gi')],
    ['the stop file exists', ({ node }) => (node.stopFile = '/state/stop-evictions')],
    [
      'the pod is protected',
      ({ node }) =>
        (node.policy = { ...node.policy, protected: { namespaces: ['shop'], labels: new Map() } }),
    ],
  ])('does not ask again once %s', async (_, change) => {
    const shop = await refused();
    const asked = shop.requests.length;
    change(shop);
    shop.api.budgets.clear();
    await shop.run(30);
    expect([shop.requests.length, shop.ended]).toEqual([asked, []]);
  });
});
