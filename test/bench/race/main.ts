import { loadavg } from 'node:os';
import yargs from 'yargs';
import { EXIT } from '#agent/exit.ts';
import { appendResult, readResults } from '../support/results-file.ts';
import type { Result } from './evidence.ts';
import { byMachine, holdsAlso, remainingEntries, resultTable, type Selection, verdict } from './judge.ts';
import { EndedInSetup, RaceNode } from './race-node.ts';
import { CONTESTANTS, type Entry, STORIES, type StoryName } from './stories.ts';
import { interruption, lackOfStoryNode, type StoryNodeOptions } from './story-node.ts';

const STORY_NAMES = Object.keys(STORIES) as StoryName[];

const OPTIONS = {
  stories: { array: true, choices: STORY_NAMES, describe: '[default: all]' },
  contestants: { array: true, choices: CONTESTANTS, describe: '[default: all]' },
  runs: {
    type: 'number',
    describe: 'Runs of each story; 0 only prints the table [default: 1 to 20, by story]',
  },
  linux: {
    choices: ['6.1', 'psi'],
    type: 'string',
    default: '6.1',
    describe: 'The kernel; psi is that of the twin runs, 6.12',
  },
  from: { type: 'number', default: 1, describe: 'The seed of the first run' },
  results: {
    type: 'string',
    default: 'reports/race-kubelet.jsonl',
    describe: 'Results are appended here, and not run again',
  },
} as const;

/** `npm run bench:race -- [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const options = yargs([...args])
    .scriptName('npm run bench:race --')
    .version(false)
    .options(OPTIONS)
    .check(({ runs = 0 }) => (Number.isInteger(runs) && runs >= 0) || '--runs takes a whole number')
    .check(({ from }) => (Number.isInteger(from) && from >= 1) || '--from takes a positive whole number')
    .strict()
    .parseSync();
  const { stories = STORY_NAMES, contestants = CONTESTANTS, runs, from, results } = options;
  const selections = contestants.flatMap((contestant) =>
    byMachine({ contestant, stories, runs, firstSeed: from }, readResults(results)),
  );
  if (selections.length > 0) {
    const lack = lackOfStoryNode();
    if (lack !== undefined) {
      console.error(`the race cannot run here: ${lack}`);
      return EXIT.unavailable;
    }
    const interrupt = interruption();
    for (const selection of selections)
      if (!interrupt.aborted) await race(selection, { file: results, linux: options.linux }, interrupt);
  }
  console.log(resultTable(readResults(results)));
  return EXIT.ok;
}

/** Each selection has a cluster and a machine of its own. */
async function race(
  selection: Selection,
  { file, linux }: { readonly file: string } & Pick<StoryNodeOptions, 'linux'>,
  interrupt: AbortSignal,
): Promise<void> {
  await RaceNode.use(selection, linux, async (node) => {
    const entries = remainingEntries(selection, readResults(file));
    for (const [index, entry] of entries.entries()) {
      if (interrupt.aborted) return;
      const outcome = await play(entry, node, file);
      console.error(`${index + 1}/${entries.length} ${Object.values(entry).join(' ')}: ${outcome}`);
    }
  });
}

/** Plays one run, saves its result, and returns its outcome in words. */
async function play(entry: Entry, node: RaceNode, file: string): Promise<string> {
  try {
    const result: Result = { ...entry, ...(await node.run(entry)), hostLoad: loadavg()[0] ?? 0 };
    appendResult(file, result);
    return `${verdict(result)}${holdsAlso(result) ? '' : ', without what else it asks for'}`;
  } catch (error) {
    if (error instanceof EndedInSetup) return `not played, since ${error.message}`;
    throw error;
  }
}
