import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { makeDisk } from './disk-image.ts';
import { runTool } from './run-tool.ts';

const SERVER = 'test/kernel/machine/serve.sh';
export const BUNDLE = ['nodeqos.mjs', 'nodeqos-chunks'];
const NATIVE_MODULES = ['node_modules/koffi', 'node_modules/@koromix/koffi-linux-x64'];

/** Makes the disk that a machine mounts at /app: a fresh bundle, its native module, and other files or folders by base name. */
export async function makeAppDisk(image: string, others: readonly string[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'nodeqos-app-'));
  try {
    // `npm run check` builds once for all its suites.
    if (process.env['NODEQOS_BUILT'] === '1')
      for (const name of BUNDLE) cpSync(join('dist', name), join(folder, name), { recursive: true });
    else await runTool(process.execPath, ['build.js', '--out', join(folder, 'nodeqos.mjs')]);
    for (const module of NATIVE_MODULES.filter(existsSync))
      cpSync(module, join(folder, module), { recursive: true });
    for (const other of [SERVER, ...others])
      cpSync(other, join(folder, basename(other)), { recursive: true, dereference: true });
    await makeDisk(folder, image, 16);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The files of the npm package, except for the bundle, which is on the disk already. */
export function npmFiles(folder: string): string {
  const { files } = JSON.parse(readFileSync('package.json', 'utf8')) as { files: string[] };
  for (const path of ['package.json', ...files.filter((file) => !file.startsWith('dist/'))])
    cpSync(path, join(folder, 'npm-package', path), { recursive: true });
  return join(folder, 'npm-package');
}
