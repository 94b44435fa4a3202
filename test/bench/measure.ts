import { spawnSync } from 'node:child_process';

/** The median of each way's figures, over rounds in which the ways take turns: noise hits all alike. */
export function interleaved<Name extends string>(
  rounds: number,
  ways: Readonly<Record<Name, () => number>>,
): Readonly<Record<Name, number>> {
  const runs = Object.entries<() => number>(ways).map(([name, run]) => ({ name, run, all: [] as number[] }));
  for (let round = 0; round < rounds; round++) for (const { run, all } of runs) all.push(run());
  return Object.fromEntries(runs.map(({ name, all }) => [name, medianOf(all)])) as Record<Name, number>;
}

/** Milliseconds of CPU that each way takes in this process, V8's helper threads included, as `interleaved` medians. */
export function medians<Name extends string>(
  rounds: number,
  ways: Readonly<Record<Name, () => void>>,
  beforeEach?: () => void,
): Readonly<Record<Name, number>> {
  const timed = Object.fromEntries(
    Object.entries<() => void>(ways).map(([name, run]) => [name, () => cpuMsOf(run, beforeEach)]),
  ) as Record<Name, () => number>;
  // For the compiler.
  interleaved(2, timed);
  return interleaved(rounds, timed);
}

function cpuMsOf(run: () => void, before?: () => void): number {
  before?.();
  const start = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / 1000;
}

/** Milliseconds of CPU that a Node.js process takes from start to exit. Node.js cannot tell that of a child; bash can. */
export function processCpuMs(args: readonly string[], env: NodeJS.ProcessEnv): number {
  const script = 'LC_NUMERIC=C TIMEFORMAT="%3U %3S"; time "$@" >/dev/null';
  const run = spawnSync('bash', ['--norc', '-c', script, 'bash', process.execPath, ...args], {
    env,
    encoding: 'utf8',
  });
  const times = /([\d.]+) ([\d.]+)\n$/.exec(run.stderr);
  if (run.status !== 0 || times === null) throw new Error(run.stderr);
  return (Number(times[1]) + Number(times[2])) * 1000;
}

/** Runs the built program, and returns what it has used by its exit, as the system accounts it. */
export function commandUsage(args: readonly string[]): { readonly cpuMs: number; readonly peakMb: number } {
  // The maxRSS of a child starts at that of its parent.
  const peak = 'maxRSS:+/VmHWM:\\s*(\\d+)/.exec(fs.readFileSync("/proc/self/status","utf8"))[1]';
  const report = `import fs from "node:fs";process.on("exit",()=>process.stderr.write("USAGE "+JSON.stringify({...process.resourceUsage(),${peak}})))`;
  const run = spawnSync(
    process.execPath,
    ['--import', `data:text/javascript,${encodeURIComponent(report)}`, 'dist/nodeqos.mjs', ...args],
    { encoding: 'utf8', maxBuffer: 1 << 30 },
  );
  const usage = /USAGE (.*)/.exec(run.stderr)?.[1];
  if (run.status !== 0 || usage === undefined) throw new Error(run.stderr);
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(usage) as NodeJS.ResourceUsage;
  return { cpuMs: (userCPUTime + systemCPUTime) / 1000, peakMb: (maxRSS * 1024) / 1e6 };
}

export function medianOf(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}

/** A ratio against its aim, as a line. */
export function ratioLine(what: string, ratio: number, aim: number): string {
  return `  ${what.padEnd(66)} ${ratio.toFixed(2).padStart(7)} (aim: at most ${aim})${ratio <= aim ? '' : '  MISSED'}`;
}
