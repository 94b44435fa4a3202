import { appendFileSync, existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { EXIT } from '#agent/exit.ts';
import type { SchedulerRelease } from '#agent/tools/whatif/rules/releases.ts';
import { kubernetesMinor, missingBinaries } from '../cluster/binaries.ts';
import { ControlPlane } from '../cluster/control-plane.ts';
import { IS_FULL } from '../tools/sizes.ts';
import { readCases, snapshotText } from './case.ts';
import { compare } from './compare.ts';
import { NAMESPACES } from './generate/draft.ts';
import { FAMILIES, type Family, type Params, questionOf } from './generate/families.ts';
import { withControllers } from './real/controllers.ts';
import { create } from './real/objects.ts';
import type { Peer } from './real/peer.ts';
import { withRevisions } from './real/revisions.ts';
import { GROUP_GATES, withGroupScheduler, withScheduler } from './real/scheduler.ts';
import { withTaintController } from './real/taint-controller.ts';
import { printDifference, Tally } from './report.ts';
import { shrink } from './shrink.ts';

const USAGE =
  'npm run test:peers -- [--full | --cases COUNT] [--seed FIRST] [--family NAME]... [--record FILE | --replay FILE]';

/** The share of a full run that runs by default. */
const SHORT_SHARE = 1 / 25;
/** A case that differs is set up again with this delay, in case the scheduler had not received all of it. */
const SETTLE_MS = 3000;
/** Shrinking asks the peer dozens of times, so later differences are printed as they are. */
const MAX_SHRUNK = 5;

interface Options {
  readonly families: readonly Family[];
  readonly firstSeed: number;
  readonly countOf: (family: Family) => number;
  readonly record: string | undefined;
  readonly replay: string | undefined;
}

/** Compares nodeqos with kube-scheduler, the workload controllers and the taint-eviction-controller; gives the exit status. */
export async function main(args: string[]): Promise<number> {
  let options: Options;
  try {
    options = optionsOf(args);
  } catch (error) {
    console.error(`${(error as Error).message}\nusage: ${USAGE}`);
    return EXIT.usage;
  }
  const tally = new Tally();
  const missing = missingBinaries();
  if (options.replay !== undefined) {
    replay(options.replay, tally);
  } else if (missing === undefined) {
    await askPeers(options, tally);
    tally.save();
  } else {
    console.log(`skipped: the comparison with a real scheduler; ${missing}`);
    return process.env['CI'] === 'true' ? EXIT.unavailable : EXIT.ok;
  }
  tally.print();
  return tally.differences === 0 ? EXIT.ok : 1;
}

function optionsOf(args: string[]): Options {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    args,
    options: {
      full: { type: 'boolean' },
      cases: text,
      seed: text,
      family: { ...text, multiple: true },
      record: text,
      replay: text,
    },
  });
  const names = FAMILIES.map(({ name }) => name);
  const { full = IS_FULL, cases, seed = '1', family: wanted = names, record, replay } = values;
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`--family ${unknown}: give one of ${names.join(', ')}`);
  if (![cases ?? '1', seed].every((number) => /^[1-9]\d{0,8}$/.test(number))) {
    throw new Error('--cases and --seed take a whole number above 0');
  }
  if (replay !== undefined && !existsSync(replay))
    throw new Error(`${replay}: no such file; make it with --record`);
  return {
    families: FAMILIES.filter(({ name }) => wanted.includes(name)),
    firstSeed: Number(seed),
    countOf: ({ fullCount, shortCount = Math.round(fullCount * SHORT_SHARE) }) =>
      Number(cases ?? (full ? fullCount : shortCount)),
    record,
    replay,
  };
}

function replay(path: string, tally: Tally): void {
  for (const recorded of readCases(path)) {
    const { verdict } = compare(recorded);
    tally.add(recorded, verdict);
    if (verdict === 'different') printDifference(recorded);
  }
}

function releaseOfBinaries(): SchedulerRelease {
  const minor = kubernetesMinor();
  if (minor <= 36) return '1.36';
  return minor === 37 ? '1.37' : '1.38';
}

function serverFlags(release: SchedulerRelease): Record<string, string> {
  if (release === '1.36') return { 'feature-gates': 'ImageVolume=true' };
  const versions = release === '1.37' ? ['v1beta1', 'v1alpha3'] : ['v1beta1'];
  return {
    'feature-gates': GROUP_GATES,
    'runtime-config': versions.map((version) => `scheduling.k8s.io/${version}=true`).join(),
  };
}

async function askPeers(options: Options, tally: Tally): Promise<void> {
  const release = releaseOfBinaries();
  const tooNew = options.families.filter(({ since = release }) => since > release);
  if (tooNew.length > 0)
    console.log(
      `skipped: ${tooNew.map(({ name }) => name).join(', ')}; Kubernetes 1.${kubernetesMinor()} is too old`,
    );
  const plane = await ControlPlane.startBare(serverFlags(release));
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => void plane.stop().finally(() => process.exit(1)));
  }
  try {
    for (const namespace of NAMESPACES) await create(plane.api, namespace);
    // One after the other: the controller would evict the pods of the scheduler's cases.
    for (const [name, withPeer] of [
      ['scheduler', withScheduler],
      ['group-scheduler', withGroupScheduler],
      ['controllers', withControllers],
      ['revisions', withRevisions],
      ['taint-controller', withTaintController],
    ] as const) {
      const families = options.families.filter((family) => family.peer === name && !tooNew.includes(family));
      if (families.length === 0) continue;
      await withPeer(plane, async (peer) => {
        const ask: Peer['ask'] = async (params, settleMs) => ({
          ...(await peer.ask(params, settleMs)),
          release,
        });
        for (const params of questionsOf({ ...options, families }, release)) {
          if (options.record === undefined) await check({ ask }, params, tally);
          else appendFileSync(options.record, `${JSON.stringify(await ask(params, 0))}\n`);
        }
      });
    }
  } finally {
    await plane.stop();
  }
}

/** The families take turns, so that a run that is cut short has some of each. */
function* questionsOf(
  { families, firstSeed, countOf }: Options,
  release: SchedulerRelease,
): Generator<Params> {
  for (let index = 0; index < Math.max(...families.map(countOf)); index += 1) {
    for (const family of families) {
      if (index < countOf(family)) yield questionOf(family, firstSeed + index, release);
    }
  }
}

async function check(peer: Peer, params: Params, tally: Tally): Promise<void> {
  const first = await peer.ask(params, 0);
  let recorded = compare(first).verdict === 'different' ? await peer.ask(params, SETTLE_MS) : first;
  const { verdict } = compare(recorded);
  tally.add(recorded, verdict, recorded !== first);
  if (verdict !== 'different') return;
  if (tally.differences <= MAX_SHRUNK && params.applied === undefined) {
    await shrink(params, async (smaller) => {
      const answer = await peer.ask(smaller, 0);
      const differs = compare(answer).verdict === 'different';
      if (differs) recorded = answer;
      return differs;
    });
  }
  printDifference(recorded);
  console.log(snapshotText(recorded));
}
