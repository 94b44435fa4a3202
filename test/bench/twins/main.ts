import { loadavg } from 'node:os';
import yargs from 'yargs';
import { EXIT } from '#agent/exit.ts';
import { PSI_KERNEL_TOOLS } from '#test/kernel/machine/psi-kernel.ts';
import { interruption, lackOfStoryNode, StoryNode } from '../race/story-node.ts';
import { appendResult, readResults } from '../support/results-file.ts';
import type { Result } from './deaths.ts';
import { deathList, isValid, remainingEntries, resultTable, type Selection } from './judge.ts';
import { play } from './play.ts';
import { type Entry, LRUS, STORY_NAMES, TWINS } from './stories.ts';
import { RESERVED_MIB } from './story.ts';

const OPTIONS = {
  stories: { array: true, choices: STORY_NAMES, describe: '[default: all]' },
  twins: { array: true, choices: TWINS, describe: '[default: both]' },
  lrus: { array: true, choices: LRUS, describe: '[default: both]' },
  runs: { type: 'number', default: 3, describe: 'Runs of each story; 0 only prints the table' },
  from: { type: 'number', default: 1, describe: 'The seed of the first run' },
  results: {
    type: 'string',
    default: 'reports/twins.jsonl',
    describe: 'Results are appended here, and not run again',
  },
} as const;

/** `npm run bench:twins -- [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const options = yargs([...args])
    .scriptName('npm run bench:twins --')
    .version(false)
    .options(OPTIONS)
    .check(({ runs }) => (Number.isInteger(runs) && runs >= 0) || '--runs takes a whole number')
    .check(({ from }) => (Number.isInteger(from) && from >= 1) || '--from takes a positive whole number')
    .strict()
    .parseSync();
  const { stories = STORY_NAMES, twins = TWINS, lrus = LRUS, runs, from, results } = options;
  const selections = lrus
    .flatMap((lru) => twins.map((twin) => ({ twin, lru, stories, runs, firstSeed: from })))
    .filter((selection) => remainingEntries(selection, readResults(results)).length > 0);
  if (selections.length > 0) {
    const lack = lackOfStoryNode(PSI_KERNEL_TOOLS);
    if (lack !== undefined) {
      console.error(`the twins cannot run here: ${lack}`);
      return EXIT.unavailable;
    }
    const interrupt = interruption();
    for (const selection of selections) if (!interrupt.aborted) await playAll(selection, results, interrupt);
  }
  console.log(resultTable(readResults(results)));
  return EXIT.ok;
}

/** Each twin has a cluster and a machine of its own on each LRU. */
async function playAll(selection: Selection, file: string, interrupt: AbortSignal): Promise<void> {
  const { twin, lru } = selection;
  const options = { contestant: twin, linux: 'psi', lru, reservedMib: RESERVED_MIB } as const;
  const entries = remainingEntries(selection, readResults(file));
  let played = 0;
  const next = (): Entry | undefined => (interrupt.aborted ? undefined : entries[played]);
  while (next() !== undefined)
    await StoryNode.use(options, async (node) => {
      for (let entry = next(); entry !== undefined; entry = next()) {
        const result: Result = { ...entry, ...(await play(node, entry)), hostLoad: loadavg()[0] ?? 0 };
        appendResult(file, result);
        played += 1;
        const outcome = `${isValid(result) ? '' : 'invalid; '}died: ${deathList(result.deaths)}`;
        console.error(`${played}/${entries.length} ${Object.values(entry).join(' ')}: ${outcome}`);
        // A node that has lost a system service may not get over it.
        if (result.deaths.some(({ of }) => of.startsWith('/'))) return;
      }
    });
}
