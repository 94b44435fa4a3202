// Runs in the machine: one program at one size, and what the agent then advises.

import { listPods, serveEntries } from '#test/bench/support/guest.ts';
import { Agent } from '#test/bench/workloads/guest/agent.ts';
import { httpGet, probe } from '#test/bench/workloads/guest/clients.ts';
import { Container, outputOf, spawnInImage } from '#test/bench/workloads/guest/container.ts';
import { queries, startReading } from '#test/bench/workloads/guest/databases.ts';
import { onFreshNode, setUpNode, switchLru } from '#test/bench/workloads/guest/node.ts';
import { job, PLAYS } from '#test/bench/workloads/guest/plays.ts';
import type { Play } from '#test/bench/workloads/guest/stage.ts';
import { counter, MIB, numberIn, sleep } from '#test/kernel/guest/machine.ts';
import { succeed } from '#test/kernel/systemd/commands.ts';
import type { Outcome, Program, Trial } from '../trials.ts';

const SAMPLE_MS = 100;
const LONGEST_MS = 300_000;

const PORT = 8080;
const MAP_LOCKED = 0x2000;

/** It serves all its files again and again, with pauses in which a neighbour can take them. */
const nginx: Play = async ({ subject }) => {
  void subject.start('exec nginx -e stderr -c /data/scripts/nginx.conf');
  await probe(subject, httpGet(PORT, '/'));
  for (let round = 0; round < 4; round += 1)
    await outputOf(spawnInImage(`python3 scripts/download.py ${PORT}; sleep 3`));
};

function python(...statements: readonly string[]): Play {
  return job(`exec python3 -c 'from mmap import *; import os, time; ${statements.join('; ')}'`);
}

const anonymous = (mib: number): string => `mmap(-1, ${mib * MIB}, MAP_PRIVATE | MAP_POPULATE)`;

const PROGRAM_PLAYS: Readonly<Record<Program, Play>> = {
  ...PLAYS,
  nginx,
  locked: python(
    `held = mmap(os.open("archive", 0), ${150 * MIB}, MAP_SHARED | ${MAP_LOCKED}, PROT_READ, offset=${4096 * MIB})`,
    'time.sleep(4)',
  ),
  'start-peak': python(`${anonymous(200)}.close()`, `held = ${anonymous(40)}`, 'time.sleep(5)'),
  postgres: queries,
  // Beyond the part that the neighbour reads. It stays, so that the agent is sure to see its page cache.
  stream: job('dd if=archive of=/dev/null bs=1M skip=4096 count=2000; sleep 3'),
  spike: job('exec python3 scripts/load.py spike 200'),
};

async function measure({ program, aim, lru, requestMib, limitMib }: Trial): Promise<Outcome> {
  switchLru(lru);
  let played: Promise<string | null> | undefined;
  const outcome = await onFreshNode(0, async () => {
    const subject = new Container({ name: program, requestMib, limitMib }, 0);
    const neighbour = new Container({ name: 'neighbour', isExtra: true }, 0);
    const pods = [subject, neighbour];
    listPods(aim === 'check' ? pods : [neighbour]);
    const agent = await Agent.start(
      { profile: 'protect', mode: aim === 'check' ? 'enforce' : 'dry-run' },
      {},
    );
    if (aim === 'check') await startReading(neighbour, 'reread');
    else await showStart(pods);
    played = PROGRAM_PLAYS[program]({ subject, pods, agent, isAlone: false }).then(() => null, String);
    const seen = await watch(subject, played);
    // A real service stays up, and so shows that it has stopped growing.
    if (subject.isRunning && aim === 'watch') await sleep(seen.tookMs / 2);
    const results = pods.map((pod) => pod.result());
    return { ...seen, pods: results, agent: await agent.stop(), advice: await adviceOn(program) };
  });
  await played;
  return outcome;
}

/** Only a container that appears while the agent runs has a start that was watched. */
async function showStart(pods: readonly Container[]): Promise<void> {
  await sleep(1000);
  listPods(pods);
  await sleep(1000);
}

async function watch(
  subject: Container,
  played: Promise<string | null>,
): Promise<Omit<Outcome, 'pods' | 'agent'>> {
  const stat = (key: string): number => counter(subject.cgroup, 'memory.stat', key) / MIB;
  const startMs = performance.now();
  const workingSetsMib: number[] = [];
  let heldMib = 0;
  for (;;) {
    const failure = await Promise.race([played, sleep(SAMPLE_MS).then(() => undefined)]);
    const tookMs = Math.round(performance.now() - startMs);
    if (failure !== undefined || tookMs > LONGEST_MS)
      return { isCut: failure === undefined, failure: failure ?? null, tookMs, workingSetsMib, heldMib };
    subject.sample();
    workingSetsMib.push(Math.round(numberIn(subject.cgroup, 'memory.current') / MIB - stat('inactive_file')));
    heldMib = Math.max(heldMib, Math.round(stat('anon') + stat('shmem') + stat('unevictable')));
  }
}

async function adviceOn(program: Program): Promise<Outcome['advice']> {
  const output = await succeed('nodeqos', 'advise', '--min-watched', '1s', '-o', 'json');
  const { advice } = JSON.parse(output) as { advice: (NonNullable<Outcome['advice']> & { pod?: string })[] };
  return advice.find(({ pod }) => pod === program);
}

await setUpNode();
await serveEntries(async (json) => await measure(JSON.parse(json) as Trial));
