import { execFileSync } from 'node:child_process';

/** Runs once before all tests: the tests of the binary are about the sources as they are now. */
export default function buildBundle(): void {
  // `npm test` and `npm run check` build once for all their suites.
  if (process.env['NODEQOS_BUILT'] === '1') return;
  execFileSync(process.execPath, ['build.js'], { stdio: 'inherit' });
}
