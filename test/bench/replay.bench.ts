import { rmSync, statSync } from 'node:fs';
import { traceLines } from '#agent/tools/capture/replay/trace-file.ts';
import { commandUsage, medianOf, ratioLine } from './measure.ts';
import { benchTrace } from './trace.ts';

const LINES = 86_400;
const PODS = 100;
const ROUNDS = 3;

/** Milliseconds of CPU that JSON.parse alone takes for all lines; reading and splitting them is not counted. */
async function parseMs(trace: string): Promise<number> {
  let microseconds = 0;
  for await (const { lines } of traceLines(trace)) {
    const start = process.cpuUsage();
    for (const line of lines) JSON.parse(line);
    const { user, system } = process.cpuUsage(start);
    microseconds += user + system;
  }
  return microseconds / 1000;
}

const bench = benchTrace(LINES, PODS);
try {
  const command = ['replay', bench.trace, '--kubelet-config', bench.kubelet, '-o', 'jsonl'];
  const ways = Object.entries({
    replay: [],
    'replay as the kubelet': ['--compat', 'kubelet'],
    'replay of two configurations': ['--compare', bench.kubelet],
  }).map(([name, args]) => ({ name, args, runs: [] as ReturnType<typeof commandUsage>[] }));
  const parses: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    parses.push(await parseMs(bench.trace));
    for (const { args, runs } of ways) runs.push(commandUsage([...command, ...args]));
  }
  const gb = statSync(bench.trace).size / 1e9;
  const parse = medianOf(parses);
  console.log(
    `  ${LINES} lines, ${PODS} pods, ${gb.toFixed(2)} GB; JSON.parse ${parse.toFixed(0)} ms of CPU`,
  );
  for (const { name, runs } of ways) {
    const ratio = medianOf(runs.map(({ cpuMs }) => cpuMs)) / parse;
    console.log(ratioLine(`${name} / JSON.parse of the same lines`, ratio, 3));
    console.log(ratioLine(`peak memory of ${name}, MB`, medianOf(runs.map(({ peakMb }) => peakMb)), 200));
  }
} finally {
  rmSync(bench.folder, { recursive: true, force: true });
}
