// `advise` and `trial` on a real Prometheus, however the cluster is scraped and whatever the agents have missed.
import { execFileSync } from 'node:child_process';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SizingAdvice } from '#agent/model/sizing.ts';
import {
  HOURS,
  type Life,
  NOW_SECONDS,
  type Setup,
  scrapedHistory,
} from '../fakes/cluster/scraped-history.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { RealPrometheus } from '../fakes/peers/real-prometheus.ts';
import { run } from '../fakes/program/run-command.ts';
import { lacking } from '../package/support/tools.ts';
import { sized } from '../tools/sizes.ts';

/** What a lowered limit leaves for the program's code. */
const PROGRAM_MIB = 128;
const SETUPS: Record<string, Setup> = {
  'scraped twice': {
    agent: () => [{}, { job: 'pods', node: undefined }],
    state: (own) => [own, { ...own, job: 'services' }],
  },
  replicated: {
    agent: () => ['a', 'b'].map((server) => ({ server })),
    state: (own) => ['a', 'b'].map((server) => ({ ...own, server })),
  },
  relabelled: {
    agent: (node) => [
      {
        node: undefined,
        pod: undefined,
        zone: node,
        region: node,
        ...(node === 'node-1' && { instance: node }),
      },
    ],
    state: ({ namespace, pod, node, ...own }) => [
      {
        ...own,
        exported_namespace: namespace,
        exported_pod: pod,
        exported_node: node,
        namespace: 'monitoring',
        pod: 'state',
        node: 'node-1',
      },
    ],
  },
};

/** Three revisions of two hours each, with one or two replicas on different nodes. */
const WORKLOAD = fc.record({
  kind: fc.constantFrom('Deployment', 'StatefulSet', 'Rollout'),
  revisions: fc.array(
    fc.uniqueArray(
      fc.record({ node: fc.integer({ min: 1, max: 3 }), mib: fc.integer({ min: 50, max: 4000 }) }),
      { minLength: 1, maxLength: 2, selector: ({ node }) => node },
    ),
    { minLength: 3, maxLength: 3 },
  ),
  evicted: fc.subarray([5.8, 5.5, 5.3, 4.5]),
});
const GENERATED: readonly (readonly Life[])[] = fc
  .sample(WORKLOAD, sized(8, 60))
  .map(({ kind, revisions, evicted }, index) =>
    revisions.flatMap((replicas, revision) =>
      replicas.map((replica) => ({
        ...{ ...replica, kind, workload: `w${index}`, revision },
        ...{ from: HOURS - 2 * revision, to: revision === 2 ? undefined : HOURS - 2 * revision - 2 },
        evicted: revision === 0 ? evicted : [],
      })),
    ),
  );
const peakOf = (lives: readonly Life[]): number => Math.max(...lives.map(({ mib }) => mib));

/** Hides the largest replica of every other workload, and that replica's whole revision in the rest. */
const HIDDEN = GENERATED.flatMap((lives, index) => {
  const largest = lives.find(({ mib }) => mib === peakOf(lives));
  return lives.map((life) => ({
    ...life,
    isHidden: index % 2 === 0 ? life === largest : life.revision === largest?.revision,
  }));
});

/** A large revision, and then a small one. */
const shrunk = (old: Omit<Life, 'mib'>, next: Partial<Life> = {}): readonly Life[] => [
  { ...old, mib: 4000, to: 3 },
  { ...old, mib: 600, from: 3, revision: 1, isHidden: false, ...next },
];
const EXAMPLES: readonly Life[] = [
  ...shrunk({ workload: 'plain' }),
  ...shrunk({ workload: 'argo', kind: 'Rollout' }),
  ...shrunk({ workload: 'legacy-1', kind: 'ReplicationController' }, { workload: 'legacy-2' }),
  ...shrunk({ workload: 'fn-00001-deployment', isHidden: true }, { workload: 'fn-00002-deployment' }),
  ...shrunk({ workload: 'ant', container: 'web' }, { workload: 'bee' }),
  ...shrunk({ workload: 'renamed', container: 'old' }, { container: 'new' }),
  ...[1, 2].map((shard) => ({ workload: `shard-${shard}`, mib: 300 * shard })),
  { workload: 'db', kind: 'StatefulSet', mib: 500 },
  { workload: 'db', kind: 'StatefulSet', mib: 4000, node: 2, to: 1, isHidden: true },
  { workload: 'brief', mib: 500 },
  { workload: 'brief', mib: 4000, node: 2, from: 2, to: 1.9, isHidden: true },
  { workload: 'export', kind: 'CronJob', container: 'old', mib: 8000, to: 5 },
  { workload: 'export', kind: 'CronJob', container: 'new', mib: 8000, from: 2, to: 1, revision: 1 },
  { workload: 'import', kind: 'Job', mib: 700, to: 2, evicted: [4] },
];

describe.skipIf(lacking('setups of Prometheus', { prometheus: 'prometheus' }))(
  'from a real Prometheus',
  () => {
    let place: TempFolder;
    let prometheus: RealPrometheus;
    const ask = (command: string, story: string, ...args: string[]) =>
      run(
        command,
        '--prometheus',
        `${prometheus.url}?time=${NOW_SECONDS}`,
        '--prometheus-cluster',
        `story=${story}`,
        ...args,
      );
    const advise = async (story: string, ...args: string[]) =>
      JSON.parse((await ask('advise', story, '--min-watched', '1m', '-o', 'json', ...args)).stdout) as {
        advice: SizingAdvice[];
        warnings: unknown[];
      };
    const trial = async (story: string) =>
      JSON.parse((await ask('trial', story, '-o', 'json')).stdout) as { evictions: { times: number }[] };

    beforeAll(async () => {
      place = new TempFolder();
      const samples = await Promise.all([
        scrapedHistory(GENERATED.flat(), { story: 'plain' }),
        ...Object.entries(SETUPS).map(([story, setup]) => scrapedHistory(GENERATED.flat(), { story }, setup)),
        scrapedHistory(HIDDEN, { story: 'hidden' }, SETUPS['scraped twice']),
        scrapedHistory(EXAMPLES, { story: 'examples' }),
        scrapedHistory([{ workload: 'api', mib: 500 }], { story: 'short' }, { uptimeHours: 720 }),
        ...[1, 2].map((node) =>
          scrapedHistory([{ workload: 'api', mib: 500, node }], { story: 'mixed', origin: `c${node}` }),
        ),
      ]);
      const file = place.write('samples', `${samples.join('')}# EOF\n`);
      execFileSync('promtool', [
        'tsdb',
        'create-blocks-from',
        '--max-block-duration=500h',
        'openmetrics',
        file,
        place.path('data'),
      ]);
      prometheus = await RealPrometheus.start(place.folder);
    });
    afterAll(async () => {
      await prometheus.stop();
      place.remove();
    });

    it('lowers every workload with a full history to just above its peak, and counts each eviction', async () => {
      const { advice, warnings } = await advise('plain');
      expect(warnings).toEqual([]);
      for (const lives of GENERATED) {
        const entry = advice.find(({ workload }) => workload?.name === lives[0]?.workload);
        expect(
          Number(entry?.suggested?.limitBytes) / 2 ** 20 / (peakOf(lives) + PROGRAM_MIB),
          entry?.sentence,
        ).toBeCloseTo(1.345, 1);
      }
      expect((await trial('plain')).evictions.reduce((sum, { times }) => sum + times, 0)).toBe(
        GENERATED.flat().flatMap(({ evicted }) => evicted).length,
      );
    });

    it.each(Object.keys(SETUPS))('gives the same answers when the series are %s', async (story) => {
      const plain = await advise('plain');
      expect(await advise(story)).toEqual(plain);
      expect(await advise(story, '-n', 'shop')).toEqual(plain);
      expect(await trial(story)).toEqual(await trial('plain'));
    });

    it('lowers nothing when a replica or a revision is hidden from the agents', async () => {
      const { advice } = await advise('hidden');
      expect(advice.map(({ code }) => code)).toContain('request-unproven');
      expect(advice.filter(({ suggested }) => suggested !== null)).toEqual([]);
    });

    it('tracks a workload across its revisions, or says why it cannot', async () => {
      const { advice } = await advise('examples');
      const entries = advice.map(({ workload, suggested, sentence }) => [
        workload?.name,
        suggested?.paste ?? sentence,
      ]);
      const saying = (text: string): unknown => expect.stringContaining(text);
      expect(Object.fromEntries(entries)).toEqual({
        plain: saying('--limits=memory=5376Mi'),
        argo: saying('limits: {memory: 5376Mi}'),
        'legacy-2': saying('earlier revisions ran under another ReplicationController'),
        'fn-00002-deployment': saying('fn-00001-deployment may be another revision'),
        bee: saying('Deployment ant may be another revision'),
        renamed: saying('no agent saw this container in some of the pods that ran on node-1'),
        'shard-1': saying('--limits=memory=576Mi'),
        'shard-2': saying('--limits=memory=960Mi'),
        db: saying('pods that ran on node-2'),
        brief: saying('pods that ran on node-2'),
        export: saying('-c new'),
        import: saying('container app needed up to 700Mi. It has no pod now'),
      });
    });

    it("patches only the container of a CronJob's latest run", async () => {
      const { stdout } = await ask('advise', 'examples', '--workload', 'export', '-o', 'patch');
      expect(stdout.match(/- name: .*/g)).toEqual(['- name: new']);
    });

    it.each(['advise', 'trial'])(
      '%s warns of a short retention, and of a label that divides clusters',
      async (command) => {
        expect((await ask(command, 'short')).warnings).toEqual([
          expect.stringMatching(/only about 5 h.*retention/),
        ]);
        expect((await ask(command, 'mixed')).warnings).toEqual([
          expect.stringContaining('--prometheus-cluster origin=VALUE'),
        ]);
      },
    );

    it('lowers nothing while clusters may be mixed', async () => {
      expect((await advise('mixed')).advice).toMatchObject([{ code: 'request-unproven' }]);
    });
  },
);
