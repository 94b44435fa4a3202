import { existsSync } from 'node:fs';
import { loadavg } from 'node:os';
import yargs from 'yargs';
import { EXIT } from '#agent/exit.ts';
import { appendResult, readResults, scratchFolder } from '#test/bench/support/results-file.ts';
import { PSI_KERNEL_TOOLS } from '#test/kernel/machine/psi-kernel.ts';
import { lackOf } from '#test/kernel/machine/run-tool.ts';
import { CONTESTANTS, type Entry, MACHINES, type MachineName } from './entries.ts';
import { raceMachine } from './race-machine.ts';
import { remainingEntries, resultTables, verdict } from './results.ts';
import { STORIES, type StoryName } from './stories.ts';

const MACHINE_NAMES = Object.keys(MACHINES) as MachineName[];
const STORY_NAMES = Object.keys(STORIES) as StoryName[];
const TOOLS = { uml: PSI_KERNEL_TOOLS, qemu: ['qemu-system-x86_64'] } as const;

const OPTIONS = {
  machines: { array: true, choices: MACHINE_NAMES, describe: '[default: all]' },
  stories: { array: true, choices: STORY_NAMES, describe: '[default: all]' },
  contestants: { array: true, choices: CONTESTANTS, describe: '[default: all]' },
  runs: {
    type: 'number',
    describe: 'Runs of each story; 0 only prints the tables [default: 20 on uml, else 3]',
  },
  config: {
    type: 'string',
    default: 'test/bench/race/standalone/nodeqos.yaml',
    describe: 'Settings of the contestant nodeqos',
  },
  results: {
    type: 'string',
    default: 'reports/race-standalone.jsonl',
    describe: 'Results are appended here, and not run again',
  },
} as const;

/** `npm run bench:race -- standalone [options]`; gives the exit status. */
export async function raceStandalone(args: readonly string[]): Promise<number> {
  const options = yargs([...args])
    .scriptName('npm run bench:race -- standalone')
    .version(false)
    .options(OPTIONS)
    .check(({ runs = 0 }) => (Number.isInteger(runs) && runs >= 0) || '--runs takes a whole number')
    .check(({ config }) => existsSync(config) || `--config ${config}: no such file`)
    .strict()
    .parseSync();
  const { machines = MACHINE_NAMES, stories = STORY_NAMES, contestants = CONTESTANTS } = options;
  const entries = machines.flatMap((machine) => {
    const runs = options.runs ?? MACHINES[machine].runs;
    return remainingEntries({ machine, runs, stories, contestants }, readResults(options.results));
  });
  if (entries.length > 0) {
    const lack = lackOf(['mmdebstrap', 'gcc', ...machines.flatMap((machine) => TOOLS[machine])]);
    if (lack !== undefined) {
      console.error(`the races cannot run here: ${lack}`);
      return EXIT.unavailable;
    }
    await race(entries, options);
  }
  console.log(resultTables(readResults(options.results)));
  return EXIT.ok;
}

async function race(
  entries: readonly Entry[],
  files: { readonly config: string; readonly results: string },
): Promise<void> {
  const machine = await raceMachine(scratchFolder('race'), files.config);
  for (const [index, entry] of entries.entries()) {
    if (entry.machine !== entries[index - 1]?.machine) await machine.stop();
    const result = { ...entry, ...(await machine.run(entry)), hostLoad: loadavg()[0] ?? 0 };
    appendResult(files.results, result);
    console.error(`${index + 1}/${entries.length} ${Object.values(entry).join(' ')}: ${verdict(result)}`);
  }
  await machine.stop();
}
