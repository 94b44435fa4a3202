import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { EXIT, type ExitStatus } from '../agent/exit.ts';
import { bundledLibraries } from './deb/bundle.ts';
import { libraryNotices } from './deb/copyright.ts';

const META = 'dist/meta.json';

/** npm's `prepare` script: builds the bundle, and writes the licence notices that the bundled libraries require. */
export function main(): ExitStatus {
  execFileSync(process.execPath, ['build.js', '--meta', META], { stdio: 'inherit' });
  const notices = libraryNotices(bundledLibraries(readFileSync(META, 'utf8')), 'LICENSE in this package');
  writeFileSync('dist/NOTICES', ['nodeqos-chunks contains these libraries:', '', ...notices].join('\n'));
  rmSync(META);
  return EXIT.ok;
}
