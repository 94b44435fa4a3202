// Every command names the pod that the agent's first tick evicts, or gives its reason for evicting none.

import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { EXIT } from '#agent/exit.ts';
import type { VerdictEntry } from '#agent/model/verdict.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { buildNode, type RandomNode, randomNode } from '../fakes/node/random-node.ts';
import { run } from '../fakes/program/run-command.ts';
import { sized } from '../tools/sizes.ts';

const NODES = Number(process.env['NODEQOS_VERDICT_NODES'] ?? sized(60, 400));

type RandomPod = RandomNode['pods'][number];

function short(...pods: Partial<RandomPod>[]): RandomNode {
  const usual = {
    requestMi: 4096,
    share: 1,
    cachePercent: 0,
    priority: 0,
    namespace: 'shop',
    evict: undefined,
    state: 'running',
  } as const;
  return {
    pods: pods.map((pod) => ({ ...usual, ...pod })),
    freeMi: 400,
    hasStopFile: false,
    hard: { 'memory.available': '2Gi' },
    soft: undefined,
    enforcesAllocatable: false,
    profile: 'kubelet',
    eviction: { availability: 'kubelet', withinRequests: 'last' },
  };
}

/** Nodes on which the commands have disagreed with the agent: the pod that takes the memory is not an ordinary one. */
const KNOWN = (['unlisted', 'without-processes', 'terminating', 'finished'] as const).map((state) =>
  short({ state, share: 10 }, {}, {}),
);

interface Entry {
  readonly namespace: string;
  readonly name: string;
  readonly evictable: boolean;
  readonly why: string;
}

/** The fields of the commands' documents that tell who is evicted. */
interface Document {
  readonly verdict: VerdictEntry;
  readonly next: VerdictEntry;
  readonly order: readonly Entry[];
  readonly verdicts: Readonly<Record<string, VerdictEntry>>;
  readonly rankings: Readonly<Record<string, Entry>>;
  readonly nodes: readonly [{ readonly verdict: VerdictEntry; readonly evictedFirst: Entry | null }];
}

interface AuditRecord extends Entry {
  readonly kind: string;
  readonly signal: string;
  readonly reason: string;
}

/** null: no threshold is due. */
type Answer = {
  readonly signal: string;
  readonly pod?: string;
  readonly reason?: string;
  readonly why?: string;
} | null;

function nameOf(entry: Entry | null | undefined): string | null {
  return entry ? `${entry.namespace}/${entry.name}` : null;
}

function answerOf({ signal, state, pod, reason, why }: VerdictEntry): Answer {
  if (state !== 'due') return null;
  return pod === null ? { signal, reason: String(reason), why } : { signal, pod };
}

async function output(...argv: string[]): Promise<string> {
  const { status, stdout, stderr } = await run(...argv);
  expect(status, stderr).toBe(0);
  return stdout;
}

async function ask(...argv: string[]): Promise<Document> {
  return JSON.parse(await output(...argv, '-o', 'json')) as Document;
}

/** `refused`: the agent does not start, since the list seems to be another node's. */
async function firstTick(root: string, log: string): Promise<Answer | 'refused'> {
  const { status, stderr } = await run('run', '--once', '--root', root, '--audit-log', log);
  if (status === EXIT.badData) return 'refused';
  expect(status, stderr).toBe(0);
  const records = readFileSync(log, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as AuditRecord);
  const eviction = records.find(({ kind }) => kind === 'eviction');
  if (eviction !== undefined) return { signal: eviction.signal, pod: String(nameOf(eviction)) };
  const none = records.find(({ kind }) => kind === 'no-eviction');
  return none === undefined ? null : { signal: none.signal, reason: none.reason, why: none.why };
}

async function agreedAnswer(node: RandomNode, place: TempFolder): Promise<Answer> {
  const { root, names } = await buildNode(node, place);
  const agent = await firstTick(root, place.path('audit.jsonl'));
  if (agent === 'refused') {
    const { next } = await ask('rank', '--root', root);
    expect(next, 'rank').toMatchObject({
      pod: null,
      reason: expect.stringMatching(/stale-pod-list|page-cache/) as unknown,
    });
    return { signal: next.signal, reason: 'stale-pod-list' };
  }
  const signal = agent?.signal ?? 'memory.available';

  const rank = await ask('rank', '--root', root, '--signal', signal);
  const { verdict } = rank;
  expect([answerOf(verdict), answerOf(rank.next)], 'rank').toEqual([agent, agent]);
  const promised = rank.order.find(({ why }) => why.endsWith('first to be evicted'));
  expect(nameOf(promised), 'the entries of rank').toBe(verdict.pod);

  const name = verdict.pod ?? names[0];
  if (name !== undefined) {
    const { next, verdicts, rankings } = await ask('explain', name, '--root', root);
    expect([next, verdicts[signal]], 'explain').toEqual([rank.next, verdict]);
    expect(rankings[signal], 'explain').toEqual(rank.order.find((entry) => nameOf(entry) === name));
  }

  const [fleet] = (await ask('fleet', root)).nodes;
  expect([answerOf(fleet.verdict), nameOf(fleet.evictedFirst)], 'fleet').toEqual([agent, fleet.verdict.pod]);
  expect((await ask('status', '--root', root)).verdict, 'status').toEqual(rank.next);
  return agent;
}

it('rank, explain, fleet and status give the same verdict as the first tick of run', {
  timeout: 3000 * NODES,
}, async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.asyncProperty(randomNode, async (node) => {
      const place = new TempFolder();
      try {
        const answer = await agreedAnswer(node, place);
        seen.add(answer === null ? 'nothing due' : (answer.reason ?? `a victim for ${answer.signal}`));
      } finally {
        place.remove();
      }
    }),
    { numRuns: NODES, examples: KNOWN.map((node): [RandomNode] => [node]) },
  );
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'nothing due',
      'a victim for memory.available',
      'a victim for pid.available',
      'all-spared',
      'page-cache',
      'stop-file',
      'unlisted-pods',
    ]),
  );
});
