// `npm run check`: all that `npm test` leaves out, side by side where it can share the processors. Every step runs even if
// another has failed, so one run shows all failures.
import { Steps } from './steps.js';

const IDLE = { background: true, idle: true };
const steps = new Steps();

async function inTurn(scripts, options) {
  for (const script of scripts) await steps.run(script, options);
}

await steps.run('check:format');
if (await steps.run('build')) {
  await Promise.all([
    // One idle step for each of two processors, so that neither is left to run alone at the end.
    steps.run('check:lint', IDLE),
    inTurn(['check:types', 'check:architecture', 'check:dead-code'], IDLE),
    (async () => {
      // The tests against real servers mostly wait. The machines with real kernels need the processors to themselves.
      // No suite can be an idle step: its agents would starve, and vitest gives up on a worker that takes a minute to start.
      await Promise.all([
        inTurn(['test:installed', 'test:peers', 'test:slow']),
        inTurn(['test:cluster', 'test:simulation'], { background: true }),
      ]);
      await inTurn(['test:kubelet', 'test:uml', 'test:kernel']);
    })(),
  ]);
}
steps.conclude();
