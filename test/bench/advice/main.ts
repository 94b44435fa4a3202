import { readFileSync } from 'node:fs';
import yargs from 'yargs';
import { EXIT } from '#agent/exit.ts';
import { PSI_KERNEL_TOOLS, psiKernelFolder } from '#test/kernel/machine/psi-kernel.ts';
import { lackOf } from '#test/kernel/machine/run-tool.ts';
import { markdownTable, median } from '../support/figures.ts';
import { appendResult, readResults, scratchFolder } from '../support/results-file.ts';
import { LRUS, type Lru } from '../workloads/entries.ts';
import { ALL_PROGRAMS } from '../workloads/programs.ts';
import { workloadMachine } from '../workloads/workload-machine.ts';
import { LIMITS_MIB, type Outcome, PROGRAMS, type Program, type Size, type Trial } from './trials.ts';

const MIB = 1024 * 1024;
const PAGES_PER_MIB = 256;
const FAR_TOO_LOW_MIB = 4;
/** A Guaranteed pod, so that its limit is lowered too. */
const FAR_TOO_HIGH = { requestMib: 1000, limitMib: 1000 } as const;
/** A program thrashes if it reads this share of its request again. */
const THRASHING_SHARE = 0.25;

/** User-mode Linux maps each scattered page of a process on its own, and ends the process if the host refuses. */
const MAPPINGS = 1_048_576;

type Result = Trial & Outcome;
type Run = (trial: Trial) => Promise<Result>;

/** `npm run bench:advice -- [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const {
    programs = PROGRAMS,
    lrus = LRUS,
    results,
  } = yargs([...args])
    .scriptName('npm run bench:advice --')
    .version(false)
    .options({
      programs: { array: true, choices: PROGRAMS, describe: '[default: all]' },
      lrus: { array: true, choices: LRUS, describe: '[default: both]' },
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
    { guestProgram: 'test/bench/advice/guest/main.ts' },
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
  for (const program of programs) for (const lru of lrus) rows.push(await rowOf(program, lru, run));
  await machine.stop();
  console.log(markdownTable(HEAD, rows));
  return EXIT.ok;
}

const HEAD = [
  'Program',
  'LRU',
  'Holds, Mi',
  'Request from too low, too high',
  'Limit',
  'With the lower',
  'A sample + 15%: median, highest',
];

async function rowOf(program: Program, lru: Lru, run: Run): Promise<readonly string[]> {
  const tooLow = { requestMib: FAR_TOO_LOW_MIB, limitMib: LIMITS_MIB[program] };
  const low = await run({ program, lru, aim: 'watch', ...tooLow });
  const high = await run({ program, lru, aim: 'watch', ...FAR_TOO_HIGH });
  const [fromLow, fromHigh] = [advised(low), advised(high)];
  // The lower of each is the harder test of both.
  const limitMib = Math.min(fromLow.limitMib, fromHigh.limitMib);
  const requestMib = Math.min(fromLow.requestMib, fromHigh.requestMib);
  const checked = await run({ program, lru, aim: 'check', requestMib, limitMib });
  const sampled = [median(high.workingSetsMib), Math.max(...high.workingSetsMib)].map((mib) =>
    Math.round(mib * 1.15),
  );
  return [
    program,
    lru,
    String(Math.max(low.heldMib, high.heldMib)),
    `${fromLow.requestMib}, ${fromHigh.requestMib}`,
    String(limitMib),
    `${fateOf(checked)}${isThrashing(checked) ? await nextAdvice(checked, run) : ''}`,
    sampled.join(', '),
  ];
}

/** What it had to read again is evidence that a quiet node did not give. */
async function nextAdvice(checked: Result, run: Run): Promise<string> {
  const size = advised(checked);
  if (size.requestMib <= checked.requestMib) return '';
  const again = await run({ program: checked.program, lru: checked.lru, aim: 'check', ...size });
  return `; then advised ${size.requestMib}: ${fateOf(again)}`;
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
