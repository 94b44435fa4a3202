// Runs in the machine: one program at one size, and what the agent then advises.

import { counter, MIB, numberIn, sleep } from '../../../kernel/guest/machine.ts';
import { succeed } from '../../../kernel/systemd/commands.ts';
import { listPods, serveEntries } from '../../support/guest.ts';
import { Agent } from '../../workloads/guest/agent.ts';
import { Container } from '../../workloads/guest/container.ts';
import { queries, startReading } from '../../workloads/guest/databases.ts';
import { onFreshNode, setUpNode } from '../../workloads/guest/node.ts';
import { job, PLAYS } from '../../workloads/guest/plays.ts';
import type { Play } from '../../workloads/guest/stage.ts';
import type { Outcome, Program, Trial } from '../trials.ts';

const SAMPLE_MS = 100;
const LONGEST_MS = 300_000;

const PROGRAM_PLAYS: Readonly<Record<Program, Play>> = {
  ...PLAYS,
  postgres: queries,
  // Beyond the part that the neighbour reads. It stays, so that the agent is sure to see its page cache.
  stream: job('dd if=archive of=/dev/null bs=1M skip=4096 count=2000; sleep 3'),
  spike: job('exec python3 scripts/load.py spike 200'),
};

async function measure({ program, aim, requestMib, limitMib }: Trial): Promise<Outcome> {
  let played: Promise<string | null> | undefined;
  const outcome = await onFreshNode(0, async () => {
    const subject = new Container({ name: program, requestMib, limitMib }, 0);
    const neighbour = new Container({ name: 'neighbour', isExtra: true }, 0);
    const pods = [subject, neighbour];
    listPods(pods);
    const agent = await Agent.start(
      { profile: 'protect', mode: aim === 'check' ? 'enforce' : 'dry-run' },
      {},
    );
    if (aim === 'check') await startReading(neighbour, 'reread');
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
    heldMib = Math.max(heldMib, Math.round(stat('anon') + stat('shmem')));
  }
}

async function adviceOn(program: Program): Promise<Outcome['advice']> {
  const output = await succeed('nodeqos', 'advise', '--min-watched', '1s', '-o', 'json');
  const { advice } = JSON.parse(output) as { advice: (NonNullable<Outcome['advice']> & { pod?: string })[] };
  return advice.find(({ pod }) => pod === program);
}

await setUpNode();
await serveEntries(async (json) => await measure(JSON.parse(json) as Trial));
