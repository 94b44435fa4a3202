// Each case provokes a reason for not evicting, and follows its remedy. The remedy must then be gone.
import { expect, it } from 'vitest';
import { podOf } from '../fakes/cluster/pods.ts';
import { type Life, live, rising } from '../fakes/eviction/growing-pods.ts';
import { ShortNode } from '../fakes/eviction/short-node.ts';

it.each<[string, number, (request: number) => Life]>([
  [
    'search',
    2000,
    (request) => ({
      left: 800,
      // An agent gives this advice only once it has watched for an hour.
      seconds: 3615,
      tickSeconds: (second) => (second < 3600 ? 5 : 0.1),
      pods: {
        search: { holds: 2000, request },
        db: { holds: (second) => rising(200, 0, 1000)(second - 3600), request: 1000 },
      },
    }),
  ],
  [
    'job',
    890,
    (request) => ({ left: 1000, pods: { job: { holds: rising(800, 0, 890), request, limit: 890 } } }),
  ],
])('raising the request of %s to its usage ends the advice to raise it', (name, usageMi, lifeWith) => {
  const before = live({ seconds: 15, ...lifeWith(10) });
  expect(before.reasons).toContain(`raise the memory request of default/${name}`);
  const after = live({ seconds: 15, ...lifeWith(usageMi) });
  expect(after.reasons).not.toContain('raise');
  expect(after.dead).toEqual([]);
});

it.each(['perMinute', 'perHour'])('raising eviction.limits.%s allows the next eviction', async (limit) => {
  const node: ShortNode = new ShortNode(() => ({
    name: 'cgroup',
    evict: ({ pod }) => {
      node.pods = node.pods.filter(({ uid }) => uid !== pod.uid);
      return Promise.resolve({ kind: 'gone' });
    },
  }));
  const names = ['a', 'b'];
  node.pods = names.map((name) => podOf({ metadata: { name, uid: name } }));
  node.used = new Map(names.map((name) => [name, 4096n]));
  const runWith = async (count: number, fromSecond: number) => {
    node.policy = { ...node.policy, limits: { ...node.policy.limits, [limit]: count } };
    for (let second = 0; second < 10; second += 1) await node.look(fromSecond + second);
  };

  await runWith(1, 0);
  expect(node.pods).toHaveLength(1);
  const reasons = node.events.flatMap((event) => (event.kind === 'no-eviction' ? event.why : []));
  expect(reasons.at(-1)).toContain(`raise eviction.limits.${limit}`);
  await runWith(2, 10);
  expect(node.pods).toEqual([]);
});
