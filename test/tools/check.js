// Runs the checks and test suites of package.json, side by side where they can share the processors. Every step runs even if
// another has failed, so one run shows all failures.
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const isFull = process.env.NODEQOS_FULL === '1';
const STATIC_CHECKS = [
  'check:types',
  isFull ? 'check:lint' : 'check:lint:quick',
  'check:architecture',
  'check:dead-code',
];
const results = [];

/** A step in the `background` prints its output in one piece when it ends. An `idle` one yields the processors to tests. */
async function run(script, { background = false, idle = false } = {}) {
  const startMs = performance.now();
  const [command, ...args] = [...(idle ? ['nice'] : []), 'npm', 'run', script];
  const output = background ? 'pipe' : 'inherit';
  const child = spawn(command, args, {
    stdio: ['ignore', output, output],
    env: { ...process.env, NODEQOS_BUILT: '1' },
  });
  const held = [];
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (data) => held.push(data));
  const [status] = await once(child, 'close');
  process.stdout.write(Buffer.concat(held));
  results.push({ script, passed: status === 0, seconds: (performance.now() - startMs) / 1000 });
  return status === 0;
}

async function staticChecks() {
  for (const script of STATIC_CHECKS) await run(script, { background: true, idle: true });
}

async function suites() {
  // The tests against an API server mostly wait. The machines with real kernels need a processor each.
  await Promise.all([run('check:tests'), run('test:cluster', { background: true })]);
  await run('test:peers');
  await run('test:uml');
}

await run('check:format');
if (await run('build')) await Promise.all([staticChecks(), suites()]);

console.log();
for (const { script, passed, seconds } of results)
  console.log(`${passed ? 'ok    ' : 'FAILED'} ${seconds.toFixed(0).padStart(4)} s  npm run ${script}`);
console.log(`${process.uptime().toFixed(0).padStart(11)} s  in all`);
if (!isFull)
  console.log(
    '`npm run check` adds the tests of the packages, longer random runs, and type-aware lint of the tests.',
  );
process.exitCode = results.every(({ passed }) => passed) ? 0 : 1;
