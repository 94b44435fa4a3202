import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { reportOf, tallyOf, tallyText } from './reports.js';

/**
 * Runs a command at the lowest priority, in a session of its own that is ended when descriptor 3 closes. Linux shares a processor
 * equally between sessions, whatever the nice values within them, and each test machine is one. So the session is lowered too,
 * which Linux lets users other than root do only ten times a second.
 */
const WHEN_IDLE = `
  lower() { echo 19 >/proc/self/autogroup; }
  { lower || { sleep 1; lower; }; } 2>/dev/null
  (read -r _ <&3; kill 0) &
  exec nice -n 19 "$@" 3>&-`;

/** Runs scripts of package.json, and keeps how each ended. A script `test:NAME` is a suite, which leaves a report. */
export class Steps {
  #results = [];

  /** A step in the `background` prints its output in one piece when it ends. An `idle` one yields the processors to tests. */
  async run(script, { background = false, idle = false } = {}) {
    const suite = /^test:(.*)/.exec(script)?.[1];
    if (suite !== undefined) rmSync(reportOf(suite), { force: true });
    const startMs = performance.now();
    const [command, ...args] = [...(idle ? ['sh', '-c', WHEN_IDLE, 'sh'] : []), 'npm', 'run', script];
    const output = background ? 'pipe' : 'inherit';
    const child = spawn(command, args, {
      detached: idle,
      stdio: ['ignore', output, output, idle ? 'pipe' : 'ignore'],
      env: { ...process.env, NODEQOS_BUILT: '1' },
    });
    child.once('exit', () => child.stdio[3]?.destroy());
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
