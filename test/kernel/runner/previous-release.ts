import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { cached, contentHash } from '../machine/cache.ts';
import { runTool } from '../machine/run-tool.ts';

/** The commit of 0.1.0. Move it on after each release. */
const COMMIT = '345df62e0f9ffb8fb60447008d42647c1437d4ca';

/** Lower than any real version, so dpkg sees an upgrade even before package.json has the next one. */
export const OLDER_VERSION = '0.0.9';

/** A shallow clone or a source archive does not have it. */
export async function hasPreviousRelease(): Promise<boolean> {
  return await runTool('git', ['cat-file', '-e', COMMIT]).then(
    () => true,
    () => false,
  );
}

/**
 * The package of the previous release, built from the repository's history with the libraries that are installed now.
 * `systeminformation` is among them for this alone.
 */
export async function previousPackage(): Promise<string> {
  const folder = await cached(
    'previous-release',
    [COMMIT, OLDER_VERSION, contentHash('package-lock.json')],
    async (into) => {
      const cwd = join(into, 'source');
      mkdirSync(cwd);
      await runTool('git', ['archive', '--output', join(cwd, 'source.tar'), COMMIT]);
      await runTool('tar', ['--extract', '--file', 'source.tar'], { cwd });
      symlinkSync(resolve('node_modules'), join(cwd, 'node_modules'));
      const options = ['--version', OLDER_VERSION, '--compression', 'none', '--out', into];
      await runTool(process.execPath, ['build-tool.js', 'systemd/deb/main.ts', ...options], { cwd });
      rmSync(cwd, { recursive: true });
    },
  );
  return join(folder, `nodeqos_${OLDER_VERSION}_amd64.deb`);
}
