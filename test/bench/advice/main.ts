import { readFileSync } from 'node:fs';
import yargs from 'yargs';
import { EXIT } from '../../../agent/exit.ts';
import { PSI_KERNEL_TOOLS, psiKernelFolder } from '../../kernel/machine/psi-kernel.ts';
import { lackOf } from '../../kernel/machine/run-tool.ts';
import { markdownTable, median } from '../support/figures.ts';
import { appendResult, readResults, scratchFolder } from '../support/results-file.ts';
import { ALL_PROGRAMS } from '../workloads/programs.ts';
import { workloadMachine } from '../workloads/workload-machine.ts';
import { LIMITS_MIB, type Outcome, PROGRAMS, type Program, type Size, type Trial } from './trials.ts';

const MIB = 1024 * 1024;
const PAGES_PER_MIB = 256;
const FAR_TOO_LOW_MIB = 4;
const FAR_TOO_HIGH = { requestMib: 1000, limitMib: 1100 } as const;
const SHORT_DIVISOR = 1.3;
const TIMED_PAIRS = 3;
/** A program thrashes if it reads this share of its request again. */
const THRASHING_SHARE = 0.25;

/** User-mode Linux maps each scattered page of a process on its own, and ends the process if the host refuses. */
const MAPPINGS = 1_048_576;

type Result = Trial & Outcome;
type Run = (trial: Trial) => Promise<Result>;

/** `npm run bench:advice -- [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const { programs = PROGRAMS, results } = yargs([...args])
    .scriptName('npm run bench:advice --')
    .version(false)
    .options({
      programs: { array: true, choices: PROGRAMS, describe: '[default: all]' },
      results: {
        type: 'string',
        default: 'reports/advice.jsonl',
        describe: 'Results are appended here, and not run again',
      },
    })
    .strict()
    .parseSync();
  const lack = lackOf(['mmdebstrap', ...PSI_KERNEL_TOOLS]);
  if (lack !== undefined) {
    console.error(`the programs cannot run here: ${lack}`);
    return EXIT.unavailable;
  }
  if (Number(readFileSync('/proc/sys/vm/max_map_count', 'utf8')) < MAPPINGS)
    console.error(
      `the JVM can crash beside the neighbour unless you set sysctl vm.max_map_count=${MAPPINGS}`,
    );
  const machine = await workloadMachine<Trial, Outcome>(
    scratchFolder('advice'),
    await psiKernelFolder(),
    ALL_PROGRAMS,
    'test/bench/advice/guest/main.ts',
  );
  const run: Run = async (trial) => {
    const known = readResults<Result>(results).find((one) =>
      Object.entries(trial).every(([key, value]) => one[key as keyof Trial] === value),
    );
    if (known !== undefined) return known;
    const result = { ...trial, ...(await machine.run(trial)) };
    console.error(`${Object.values(trial).join(' ')}: ${fateOf(result)}`);
    // As in bench:workloads, a program that crashes by itself says nothing, and runs again on resuming.
    if (result.pods[0]?.endedBy !== 'itself') appendResult(results, result);
    return result;
  };
  const rows: (readonly string[])[] = [];
  for (const program of programs) rows.push(await rowOf(program, run));
  await machine.stop();
  console.log(markdownTable(HEAD, rows));
  return EXIT.ok;
}

const HEAD = [
  'Program',
  'Holds, Mi',
  'Advised from too low, too high',
  'With the lower',
  'With that ÷ 1.3',
  'A sample + 15%: median, highest',
];

async function rowOf(program: Program, run: Run): Promise<readonly string[]> {
  const low = await run({
    program,
    aim: 'watch',
    requestMib: FAR_TOO_LOW_MIB,
    limitMib: LIMITS_MIB[program],
  });
  const high = await run({ program, aim: 'watch', ...FAR_TOO_HIGH });
  const [fromLow, fromHigh] = [advised(low), advised(high)];
  // The lower of each is the harder test of both.
  const limitMib = Math.min(fromLow.limitMib, fromHigh.limitMib);
  const requestMib = Math.min(fromLow.requestMib, fromHigh.requestMib);
  const checked = await run({ program, aim: 'check', requestMib, limitMib });
  const heldMib = Math.max(low.heldMib, high.heldMib);
  const shortMib = Math.floor(requestMib / SHORT_DIVISOR);
  const short =
    shortMib < heldMib
      ? 'below what it holds'
      : fateOf(await run({ program, aim: 'check', requestMib: shortMib, limitMib }));
  const sampled = [median(high.workingSetsMib), Math.max(...high.workingSetsMib)].map((mib) =>
    Math.round(mib * 1.15),
  );
  return [
    program,
    String(heldMib),
    `${fromLow.requestMib}, ${fromHigh.requestMib}`,
    `${fateOf(checked)}${isThrashing(checked) ? await costOfRereading(checked, run) : ''}`,
    short,
    sampled.join(', '),
  ];
}

/** Its time, to that with a request that is far too high. The two take turns, since the host's load changes. */
async function costOfRereading({ program, requestMib, limitMib }: Result, run: Run): Promise<string> {
  const ratios: number[] = [];
  for (let pair = 1; pair <= TIMED_PAIRS; pair += 1) {
    const tight = await run({ program, aim: 'check', requestMib, limitMib, pair });
    const ample = await run({ program, aim: 'check', ...FAR_TOO_HIGH, pair });
    ratios.push(tight.tookMs / ample.tookMs);
  }
  return `; ${median(ratios).toFixed(2)} times as long as with ${FAR_TOO_HIGH.requestMib}`;
}

function advised({ advice, requestMib, limitMib }: Result): Size {
  const { requestBytes = requestMib * MIB, limitBytes = limitMib * MIB } = advice?.suggested ?? {};
  return { requestMib: requestBytes / MIB, limitMib: limitBytes / MIB };
}

function isThrashing({ pods: [pod], requestMib, aim }: Result): boolean {
  return aim === 'check' && (pod?.refaults ?? 0) / PAGES_PER_MIB >= requestMib * THRASHING_SHARE;
}

function fateOf(result: Result): string {
  const {
    pods: [pod],
    isCut,
    failure,
  } = result;
  if (pod === undefined || isCut) return 'HUNG';
  if (pod.endedBy !== null) return `ENDED by ${pod.endedBy}`;
  if (failure !== null) return `FAILED: ${failure}`;
  return `${isThrashing(result) ? 'THRASHES, ' : ''}${(pod.refaults / PAGES_PER_MIB).toFixed(0)}Mi read again`;
}
