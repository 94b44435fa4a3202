import { existsSync } from 'node:fs';
import { loadavg } from 'node:os';
import yargs from 'yargs';
import { EXIT } from '#agent/exit.ts';
import { PSI_KERNEL_TOOLS, psiKernelFolder } from '#test/kernel/machine/psi-kernel.ts';
import { lackOf } from '#test/kernel/machine/run-tool.ts';
import { appendResult, readResults, scratchFolder } from '../support/results-file.ts';
import { type Entry, LRUS, type Result, RUNS, VARIANT_NAMES } from './entries.ts';
import { ALL_PROGRAMS } from './programs.ts';
import { remainingEntries, whyInvalid } from './runs.ts';
import { NODE_MIB, STORY_NAMES, storyOf } from './stories.ts';
import { report } from './tables.ts';
import { type MachineOptions, workloadMachine } from './workload-machine.ts';

const OPTIONS = {
  stories: { array: true, choices: STORY_NAMES, describe: '[default: all]' },
  variants: { array: true, choices: VARIANT_NAMES, describe: '[default: all]' },
  lrus: { array: true, choices: LRUS, describe: '[default: both]' },
  previous: {
    type: 'string',
    describe: 'The dist/nodeqos.mjs of the build that the variant `previous` runs',
  },
  runs: { type: 'number', default: RUNS, describe: 'Runs of each story; 0 only prints the tables' },
  results: {
    type: 'string',
    default: 'reports/workloads.jsonl',
    describe: 'Results are appended here, and not run again',
  },
} as const;

/** `npm run bench:workloads -- [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const options = yargs([...args])
    .scriptName('npm run bench:workloads --')
    .version(false)
    .options(OPTIONS)
    .check(({ runs }) => (Number.isInteger(runs) && runs >= 0) || '--runs takes a whole number')
    .check(
      ({ previous }) => existsSync(previous ?? '.') || '--previous: no such file; build that checkout first',
    )
    .check(
      ({ previous, variants }) =>
        previous !== undefined ||
        !variants?.includes('previous') ||
        'the variant `previous` needs --previous',
    )
    .strict()
    .parseSync();
  const { stories = STORY_NAMES, lrus = LRUS, previous, runs, results } = options;
  const variants =
    options.variants ?? VARIANT_NAMES.filter((name) => name !== 'previous' || previous !== undefined);
  const entries = remainingEntries({ stories, variants, lrus, runs }, readResults(results));
  if (entries.length > 0) {
    const lack = lackOf(['mmdebstrap', ...PSI_KERNEL_TOOLS]);
    if (lack !== undefined) {
      console.error(`the workloads cannot run here: ${lack}`);
      return EXIT.unavailable;
    }
    const sizeOf = ({ story }: Entry): number => storyOf(story).nodeMib ?? NODE_MIB;
    for (const memoryMib of new Set(entries.map(sizeOf)))
      await play(
        entries.filter((entry) => sizeOf(entry) === memoryMib),
        { memoryMib, previous },
        results,
      );
  }
  console.log(report(readResults(results)));
  return EXIT.ok;
}

async function play(entries: readonly Entry[], options: MachineOptions, file: string): Promise<void> {
  const machine = await workloadMachine(
    scratchFolder('workloads'),
    await psiKernelFolder(),
    ALL_PROGRAMS,
    options,
  );
  for (const [index, entry] of entries.entries()) {
    const startMs = performance.now();
    const result: Result = { ...entry, ...(await machine.run(entry)), hostLoad: loadavg()[0] ?? 0 };
    appendResult(file, result);
    const took = `${((performance.now() - startMs) / 1000).toFixed(0)} s`;
    console.error(
      `${index + 1}/${entries.length} ${Object.values(entry).join(' ')}, ${took}: ${outcome(result)}`,
    );
  }
  await machine.stop();
}

function outcome(result: Result): string {
  const why = whyInvalid(result);
  if (why !== undefined) return `invalid, ${why}`;
  const ends = result.pods.flatMap(({ name, endedBy }) =>
    endedBy === null ? [] : `${name} ended by ${endedBy}`,
  );
  return [result.isCut ? 'hung' : 'over', ...ends].join(', ');
}
