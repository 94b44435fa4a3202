// `npm test`: the quick tests, which need nothing but Node.js.
import { Steps } from './steps.js';

const steps = new Steps();
if (await steps.run('build')) await steps.run('test:quick');
steps.conclude();
console.log(`
Not run: format, lint, types, import rules, dead code, the slow tests, the simulations, and the tests that need installed tools
(packages, a browser, real kernels, an API server, a scheduler, a kubelet). To run them: npm run check`);
