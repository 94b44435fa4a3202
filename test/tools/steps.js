import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { reportOf, tallyOf, tallyText } from './reports.js';

/** Runs scripts of package.json, and keeps how each ended. A script `test:NAME` is a suite, which leaves a report. */
export class Steps {
  #results = [];

  /** A step in the `background` prints its output in one piece when it ends. An `idle` one yields the processors to tests. */
  async run(script, { background = false, idle = false } = {}) {
    const suite = /^test:(.*)/.exec(script)?.[1];
    if (suite !== undefined) rmSync(reportOf(suite), { force: true });
    const startMs = performance.now();
    const [command, ...args] = [...(idle ? ['nice', '-n', '19'] : []), 'npm', 'run', script];
    const output = background ? 'pipe' : 'inherit';
    const child = spawn(command, args, {
      stdio: ['ignore', output, output],
      env: { ...process.env, NODEQOS_BUILT: '1' },
    });
    const held = [];
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (data) => held.push(data));
    const [status] = await once(child, 'close');
    process.stdout.write(Buffer.concat(held));

    const tally = suite === undefined ? undefined : tallyOf(suite);
    const ranNothing = suite !== undefined && (tally?.passed ?? 0) === 0;
    const verdict = status !== 0 ? 'FAILED' : ranNothing ? 'skipped' : 'ok';
    this.#results.push({ script, verdict, tally, seconds: (performance.now() - startMs) / 1000 });
    return status === 0;
  }

  /** Prints a line for each step, and sets the exit status. */
  conclude() {
    console.log();
    for (const { tally } of this.#results)
      for (const line of tally?.failures ?? []) console.log(`FAILED ${line}`);
    for (const { script, verdict, tally, seconds } of this.#results) {
      const counts = tally === undefined ? '' : `: ${tallyText(tally)}`;
      console.log(`${verdict.padEnd(7)} ${seconds.toFixed(0).padStart(4)} s  npm run ${script}${counts}`);
    }
    console.log(`${process.uptime().toFixed(0).padStart(12)} s  in all`);
    process.exitCode = this.#results.some(({ verdict }) => verdict === 'FAILED') ? 1 : 0;
  }
}
