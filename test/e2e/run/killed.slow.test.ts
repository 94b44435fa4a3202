import { existsSync, type FSWatcher, mkdirSync, readdirSync, readFileSync, watch } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { PendingFile } from '#agent/act/eviction/pending-file.ts';
import { readJournalFile } from '#cgroup/disk/journal-file.ts';
import type { JournalRecord } from '#cgroup/write/journal-record.ts';
import { BOOT_ID, ChurningNode, type ChurningPod } from '#test/fakes/node/churning-node.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';
import { sized } from '#test/tools/sizes.ts';

/** How often `run` is killed in all, and the seed of when. */
const KILLS = Number(process.env['NODEQOS_KILLS'] ?? sized(10, 100));
const SEED = Number(process.env['NODEQOS_SEED'] ?? 1);
console.warn(`run is killed ${KILLS} times, seed ${SEED} (NODEQOS_KILLS, NODEQOS_SEED)`);

/** A wait for something that did not come ends this long after the agent has started, however slow its start was. */
const LONGEST_WAIT_MS = 1500;
const BUSY = 'memoryQos: {maxWritesPerTick: 16}\nloop: {interval: 50ms, minInterval: 20ms}\n';
const RESETTING =
  'memoryQos: {maxWritesPerTick: 256, onStop: reset}\nloop: {interval: 50ms, minInterval: 20ms}\n';

function busyNode(random: SimRandom): ChurningNode {
  const node = new ChurningNode({ pods: 20, random, diesInMs: () => random.whole(20, 400) });
  node.configure(BUSY);
  // So that it can be watched from the start.
  mkdirSync(node.state, { recursive: true });
  return node;
}

function inputs(node: ChurningNode): readonly string[] {
  return ['--root', node.root, '--pods', node.path('pods.json')];
}

function start(node: ChurningNode): RunningNodeqos {
  return new RunningNodeqos(['run', '--enforce', ...inputs(node)]);
}

/** Resolves a moment after a file of this name changed in one of the folders for the n-th time, or much later. */
async function changes(
  agent: RunningNodeqos,
  folders: readonly string[],
  name: RegExp,
  times: number,
): Promise<void> {
  const watchers: FSWatcher[] = [];
  let left = times;
  await new Promise<void>((resolve) => {
    // An agent that is killed before its first line never says it.
    agent.says('starts').then(() => setTimeout(resolve, LONGEST_WAIT_MS).unref(), resolve);
    for (const folder of folders) {
      const watcher = watch(folder, (_event, changed) => {
        if (changed === null || !name.test(changed)) return;
        left -= 1;
        if (left === 0) resolve();
      });
      watchers.push(watcher);
    }
  });
  for (const watcher of watchers) watcher.close();
}

/** How a killed run left the values. */
interface Left {
  /** How many are not as they were before anybody wrote them. */
  readonly changed: number;
  /** How many are in the journal, and were not written any more. */
  readonly onlyJournalled: number;
}

/**
 * Each value that is not as it was must be in the journal with what it was. An agent writes the journal and then the tree, so
 * they are read in the opposite order: otherwise a batch that a live agent writes between the two reads would look lost.
 */
function expectNothingLost(node: ChurningNode): Left {
  const changed = node.changed();
  const read = readJournalFile(node.state, node.liveCgroups);
  const records: ReadonlyMap<string, JournalRecord> =
    read.kind === 'read' ? read.reading.journal.records : new Map<string, JournalRecord>();
  expect(['read', 'missing']).toContain(read.kind);
  expect(changed.filter((key) => !records.has(key))).toEqual([]);
  let onlyJournalled = 0;
  for (const [key, record] of records) {
    const original = node.originals.get(key);
    if (original?.inode !== record.inode) continue;
    expect([key, record.before]).toEqual([key, original.text]);
    if (node.read(`sys/fs/cgroup/${key}`).trim() !== record.written) onlyJournalled += 1;
  }
  return { changed: changed.length, onlyJournalled };
}

function isWritten({ changed, onlyJournalled }: Left): boolean {
  return changed > 40 && onlyJournalled === 0;
}

async function killed(agent: RunningNodeqos, node: ChurningNode): Promise<void> {
  const ended = await agent.kill();
  node.finishWrites();
  expect(ended, agent.stderr).toEqual({ code: null, signal: 'SIGKILL' });
  expect(agent.stderr).not.toMatch(/another nodeqos|internal error|^\s+at /m);
}

/** In the end a last run does what is left, and reset brings back every byte of every cgroup that is still the same. */
async function expectRestored(node: ChurningNode): Promise<void> {
  await endsWell(['run', '--once', '--enforce', ...inputs(node)]);
  expect(expectNothingLost(node).changed).toBeGreaterThan(40);
  await endsWell(['reset', '--root', node.root]);
  expect(node.changed()).toEqual([]);
  const journal = readJournalFile(node.state, node.liveCgroups);
  expect(journal.kind === 'read' ? journal.reading.journal.records.size : -1).toBe(0);
  // A run that is killed as it creates its owner file leaves it empty. That file stays, since a live process could be about to fill it.
  const isEmptyOwnerFile = (name: string) =>
    /^lock\.[0-9a-f]{36}$/.test(name) && readFileSync(join(node.state, name), 'utf8') === '';
  expect(
    readdirSync(node.state).filter((name) => name.startsWith('lock') && !isEmptyOwnerFile(name)),
  ).toEqual([]);
}

/** Not waited for in a way that would stop the node's kernel. */
async function endsWell(args: readonly string[]): Promise<void> {
  const run = new RunningNodeqos(args);
  const ended = await run.ended;
  expect([ended.code, run.stderr.replace(/^\S+Z warning: .*\n/gm, '')]).toEqual([0, '']);
}

/** Who was killed since the first `victims` and should not have been. */
function others(node: ChurningNode, victims: number, hog: ChurningPod): readonly string[] {
  return node.killed.slice(victims).filter((name) => name !== hog.name);
}

/** What the audit log tells of evictions, for whoever has to find out what went wrong. */
function story(node: ChurningNode): string {
  const path = join(node.state, 'audit.jsonl');
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  return lines
    .filter((line) => !/"kind":"(write|plan-applied)"/.test(line))
    .slice(-12)
    .join('\n');
}

/** When to kill a run that writes limits. */
async function whileWriting(agent: RunningNodeqos, node: ChurningNode, random: SimRandom): Promise<void> {
  const pod = random.pick(node.pods);
  const folders = [pod?.cgroup ?? '', pod?.container ?? ''].map((cgroup) => join(node.mount, cgroup));
  const wait = random.weighted<() => Promise<void>>(
    [
      [3, () => changes(agent, [node.state], /^journal/, random.whole(1, 6))],
      [3, () => changes(agent, folders, /^memory\./, 1)],
      [1, () => changes(agent, [node.state], /^lock/, random.whole(1, 4))],
      [1, () => changes(agent, [node.state], /^audit/, random.whole(1, 30))],
    ],
    () => sleep(random.whole(0, 1500)),
  );
  await wait();
  await sleep(random.whole(0, 4));
}

/** When to kill a run that evicts. */
async function whileEvicting(
  agent: RunningNodeqos,
  node: ChurningNode,
  hog: ChurningPod,
  random: SimRandom,
): Promise<void> {
  const folders = [hog.cgroup, hog.container].map((cgroup) => join(node.mount, cgroup));
  const wait = random.weighted<() => Promise<void>>(
    [
      [3, () => changes(agent, [node.state], /^pending/, random.whole(1, 6))],
      [3, () => changes(agent, folders, /^cgroup\.(kill|events)/, random.whole(1, 3))],
      [1, () => changes(agent, [node.state], /^audit/, random.whole(1, 12))],
    ],
    () => sleep(random.whole(300, 1500)),
  );
  await wait();
  await sleep(random.whole(0, 6));
}

/** When to kill a run that was told to stop and puts the values back. */
async function whileStopping(agent: RunningNodeqos, node: ChurningNode, random: SimRandom): Promise<void> {
  const pod = random.pick(node.pods);
  const folders = [pod?.cgroup ?? '', pod?.container ?? ''].map((cgroup) => join(node.mount, cgroup));
  const wait = random.weighted<() => Promise<void>>(
    [
      [2, () => changes(agent, folders, /^memory\./, 1)],
      [1, () => changes(agent, [node.state], /^journal/, random.whole(1, 3))],
      [1, () => changes(agent, [node.state], /^audit/, random.whole(1, 30))],
    ],
    () => sleep(random.whole(0, 60)),
  );
  await wait();
}

describe.concurrent('run that is killed repeatedly', { timeout: 600_000 + 10_000 * KILLS }, () => {
  it('while it writes limits loses no original value, and resumes its work', async () => {
    const random = new SimRandom(SEED);
    const node = busyNode(random);
    try {
      const left: Left[] = [];
      for (let round = 0; round < KILLS * 0.4; round += 1) {
        node.setPolicy(0.5 + (round % 8) / 20, round % 2 === 0 ? 'None' : 'TieredReservation');
        const agent = start(node);
        await whileWriting(agent, node, random);
        await killed(agent, node);
        left.push(expectNothingLost(node));
      }
      const hits = left.filter(({ onlyJournalled }) => onlyJournalled > 0).length;
      console.warn(`${hits} of ${left.length} kills came between the journal and the last write of a batch`);
      if (KILLS >= 100) expect(hits).toBeGreaterThan(0);
      node.setPolicy(0.9);
      await expectRestored(node);
    } finally {
      node.remove();
    }
  });

  it('while it evicts picks one victim per shortage, the right one, and finishes that eviction', async () => {
    const random = new SimRandom(SEED + 1);
    const node = busyNode(random);
    try {
      let hog = node.causeShortage();
      let victims = 0;
      let hits = 0;
      for (let round = 0; round < KILLS * 0.4 || node.isShort; round += 1) {
        if (!node.isShort) {
          node.replace(hog);
          hog = node.causeShortage();
        }
        const agent = start(node);
        if (round < KILLS * 0.4) await whileEvicting(agent, node, hog, random);
        else await agent.until(() => !node.isShort, 'the last shortage is over');
        await killed(agent, node);
        node.kernel.handleKills();
        expectNothingLost(node);
        expect(others(node, victims, hog), story(node)).toEqual([]);
        if (new PendingFile(node.state, BOOT_ID).read().pending.length > 0) hits += 1;
        if (!node.isShort) {
          expect(node.killed.slice(victims)).toEqual([hog.name]);
          victims = node.killed.length;
        }
      }
      console.warn(`${victims} shortages; ${hits} kills came while an eviction went on`);
      if (KILLS >= 100) expect(hits).toBeGreaterThan(0);
      await expectRestored(node);
    } finally {
      node.remove();
    }
  });

  it('while it stops with onStop: reset leaves the unrestored values to the next run, or to reset', async () => {
    const random = new SimRandom(SEED + 2);
    const node = busyNode(random);
    node.configure(RESETTING);
    try {
      const left: Left[] = [];
      for (let round = 0; round < KILLS * 0.2; round += 1) {
        const agent = start(node);
        await agent.says('starts');
        await agent.until(() => isWritten(expectNothingLost(node)), 'everything is written');
        agent.child.kill('SIGTERM');
        await whileStopping(agent, node, random);
        if (agent.isRunning) await agent.kill();
        node.finishWrites();
        left.push(expectNothingLost(node));
      }
      const hits = left.filter(({ changed }) => changed > 0).length;
      console.warn(`${hits} of ${left.length} kills left something to put back`);
      if (KILLS >= 100) expect(hits).toBeGreaterThan(0);
      node.configure(BUSY);
      await expectRestored(node);
    } finally {
      node.remove();
    }
  });
});
