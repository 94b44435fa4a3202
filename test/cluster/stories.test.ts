import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { apiClient } from '#agent/peers/api/api-client.ts';
import { beside } from '../e2e/support/agent-on-node.ts';
import { podOf } from '../fakes/cluster/pods.ts';
import { BINDINGS, Cluster, SERVICE_ACCOUNT } from './cluster.ts';
import { CREDENTIALS } from './cluster-node.ts';
import { play, type Story } from './story.ts';
import { until } from './until.ts';

const FIRST_SEED = Number(process.env['NODEQOS_SEED'] ?? 1);
const SEED_COUNT = Number(process.env['NODEQOS_SEEDS'] ?? 1);
/** So many seeds share a control plane. Each has up to two agents of some 120 MB. */
const SIDE_BY_SIDE = 10;
const SEEDS = Array.from({ length: SEED_COUNT }, (_, index) => FIRST_SEED + index);
const BATCHES = SEEDS.flatMap((_, index) =>
  index % SIDE_BY_SIDE === 0 ? [SEEDS.slice(index, index + SIDE_BY_SIDE)] : [],
);

/** With `auto`, the agent would also freeze and kill the hog, which these stories are not about. */
const API_ONLY = { evictor: 'api' };
/** Long enough for the agent to run through all tries of one eviction, and for its watch to back off. */
const OUTAGE_MS = 16_000;
/** The same where each try takes `api.deadline`. */
const HANG_MS = 25_000;
const SHORT_DEADLINE = { deadline: '3s' };
/** The watch's backoff for a refusal that lasts. */
const LONGEST_BACKOFF_MS = 30_000;

let cluster: Cluster;

async function install(...components: readonly string[]): Promise<void> {
  await cluster.install('enforce', ['evict', ...components]);
}

async function beginEvicting(story: Story): Promise<void> {
  await story.beginShortage();
  await story.until('an eviction is begun', () => story.node.records('evicting').length > 0);
}

/**
 * The cache exceeds its request and holds more than half of what is missing, so it may go in the place of a hog that a budget
 * protects. Its successor does not.
 */
async function beginWithBudgets(
  story: Story,
  budgets: readonly string[],
  eviction: object = {},
): Promise<void> {
  await story.start({ eviction: { ...API_ONLY, backOff: '4s', ...eviction } });
  for (const name of budgets) await story.protectHog(name);
  for (const cache of story.node.running('cache')) {
    story.mayGo.add(cache);
    story.node.tree.grow(cache, 130);
  }
  await story.beginShortage(story.random.whole(20, 80));
}

describe.each(BATCHES.map((seeds) => [seeds.join(' '), seeds] as const))(
  'memory shortages against a real API server, with the seeds %s',
  (_, seeds) => {
    const playWithBoth = (script: Parameters<typeof play>[2]) => play(cluster, seeds, script, CREDENTIALS);

    beforeAll(async () => {
      cluster = await Cluster.start();
      await install();
    });
    afterAll(() => cluster.stop());

    describe('while the API server is healthy', { concurrent: seeds.length <= 4 }, () => {
      it('only the hog is evicted if the token is invalid for a moment', () =>
        play(cluster, seeds, (each) =>
          each(async (story) => {
            await story.start({ eviction: API_ONLY });
            story.node.setToken('rubbish');
            await story.beginShortage();
            await story.hogAnswered(401);
            await sleep(story.random.whole(0, 2000));
            story.node.setToken(cluster.installation.token);
            await story.hogReplaced();
          }),
        ));

      it.each([
        ['a budget', ['one'], 429],
        ['two budgets', ['one', 'two'], 500],
      ])(
        'with %s covering the hog, only pods above their requests are evicted, and the remedy is named',
        (_name, budgets, status) =>
          playWithBoth((each) =>
            each(async (story) => {
              const { node } = story;
              await beginWithBudgets(story, budgets);
              await story.until('the cache has a successor', () =>
                node.running('cache').some((name) => !story.mayGo.has(name)),
              );
              await story.until('the remedy is on record', () =>
                JSON.stringify(node.records('no-eviction')).includes('budgetRefused: delete'),
              );
              await story.hogAnswered(status, 2);
              await story.removeBudgets();
              await story.hogReplaced();
              expect(await story.hogReported()).not.toContain('overrode');
              expect(node.requests('delete pods')).toEqual([]);
            }),
          ),
      );

      it("budgetRefused: retry repeats the request until the budget allows the hog's eviction", () =>
        playWithBoth((each) =>
          each(async (story) => {
            await beginWithBudgets(story, ['one'], { budgetRefused: 'retry' });
            await story.hogAnswered(429, 3);
            await story.until('the retries are on record', () =>
              JSON.stringify(story.node.records('no-eviction')).includes('budgetRefused: retry'),
            );
            await story.removeBudgets();
            await story.hogReplaced();
          }),
        ));

      it('a pod that the server no longer has counts as already deleted', () =>
        playWithBoth((each) =>
          each(async (story) => {
            await story.prepare();
            story.mayGo.add('removed');
            const { tree, name: namespace } = story.node;
            const access = { kubeconfig: `${tree.root}/etc/nodeqos/kubeconfig`, deadlineMs: 60_000 };
            const client = await apiClient({ access, env: {}, clock: systemClock });
            const pod = podOf({ metadata: { namespace, name: 'removed', uid: 'u1' } });
            const outcome = await createApiEvictor({ client, clock: systemClock }).evict(
              { pod, place: undefined, gracePeriodSeconds: 1 },
              new AbortController().signal,
            );
            expect(outcome).toEqual({ kind: 'gone', wasAlreadyDeleted: true });
          }),
        ));

      it('apply with another node’s name leaves the protection unchanged, and exits 65', () =>
        play(cluster, seeds, (each) =>
          each(async (story) => {
            const { tree, name } = story.node;
            const apply = (node: string) => beside(['apply', '--root', tree.root, '--node-name', node]);
            const protection = (): readonly string[] =>
              ['memory.min', 'memory.low', 'burstable/memory.low'].map((file) =>
                tree.read(`sys/fs/cgroup/kubepods/${file}`),
              );
            await story.prepare({ api: { deadline: '60s' } });
            expect(await apply(name)).toMatchObject({ status: 0 });
            const before = protection();
            expect(before).not.toContain('0\n');
            const { status } = await apply('node-without-pods');
            expect([status, protection()]).toEqual([65, before]);
          }),
        ));
    });

    it('components/override-budgets deletes the hog that a budget protects', async ({ onTestFinished }) => {
      onTestFinished(() => install());
      await install('override-budgets');
      await playWithBoth((each) =>
        each(async (story) => {
          await story.start({ eviction: API_ONLY });
          await story.protectHog('one');
          await story.beginShortage();
          await story.hogAnswered(429);
          await story.hogReplaced();
          expect(story.node.requests('delete pods')[0]).toMatchObject({ name: story.hog });
          expect(await story.hogReported()).toContain("overrode the pod's PodDisruptionBudget");
          expect(story.node.records('eviction')).toMatchObject([{ budgetOverridden: true }]);
        }),
      );
    });

    it('only the hog is evicted if the service account is deleted and then restored', () =>
      play(cluster, seeds, async (each) => {
        const { api } = cluster.plane;
        await each((story) => story.start({ eviction: API_ONLY }));
        await api.send('DELETE', SERVICE_ACCOUNT);
        try {
          await until(
            'the server has forgotten the token',
            async () => (await api.status('/version', cluster.installation.token)) === 401,
          );
          await each(async (story) => {
            await story.beginShortage();
            await story.hogAnswered(401, 3);
          });
        } finally {
          await install();
        }
        await each(async (story) => {
          story.node.setToken(cluster.installation.token);
          await story.hogReplaced();
        });
      }));

    it('only the hog is evicted if the API server hangs', () =>
      playWithBoth(async (each) => {
        await each((story) => story.start({ eviction: API_ONLY, api: SHORT_DEADLINE }));
        await cluster.plane.whileHanging(async () => {
          await each(beginEvicting);
          await sleep(HANG_MS);
        });
        await each((story) => story.hogReplaced());
      }));

    it('only the hog is evicted if the API server is down when the shortage begins', () =>
      playWithBoth(async (each) => {
        await each((story) => story.start({ eviction: API_ONLY }));
        await cluster.plane.whileDown(async () => {
          await each(beginEvicting);
          await sleep(OUTAGE_MS);
        });
        await each((story) => story.hogReplaced());
      }));

    it('the first 403 of a restarted API server is neither blamed on the role nor followed by the longest backoff', () =>
      play(cluster, seeds, async (each) => {
        await each((story) => story.start());
        // A starting server refuses until it has loaded its roles. Without the binding, no agent can miss that moment.
        await cluster.plane.api.send('DELETE', `${BINDINGS}/nodeqos-pods-reader`);
        try {
          await cluster.plane.whileDown(() => sleep(OUTAGE_MS));
          await each((story) => story.until('it is refused', () => sinceRefusalMs(story).length > 0));
        } finally {
          await install();
        }
        await each(async (story) => {
          const { node } = story;
          const count = node.podCount + 1;
          await node.scale('db', 2);
          await story.until(
            'the agent sees a new pod',
            async () => (await node.state())?.pods.count === count,
          );
          const [refusedAtMs = 0, retriedAtMs = Infinity] = sinceRefusalMs(story);
          expect(retriedAtMs - refusedAtMs).toBeLessThan(LONGEST_BACKOFF_MS);
          // On a slow machine the refusal does last, and then the role is rightly named.
          const blames = node.log.split('\n').filter((line) => line.includes('ClusterRole'));
          expect(blames.filter((line) => !(Date.parse(line.split(' ')[0] ?? '') >= retriedAtMs))).toEqual([]);
        });
      }));
  },
);

/** When the server received each list or watch of an agent, from the first one that it refused. */
function sinceRefusalMs({ node }: Story): readonly number[] {
  const requests = node.requests('list pods', 'watch pods');
  const first = requests.findIndex(({ status }) => status === 403);
  return first < 0 ? [] : requests.slice(first).map(({ atMs }) => atMs);
}
