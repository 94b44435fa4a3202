import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { cached } from '../machine/cache.ts';
import { runTool } from '../machine/run-tool.ts';

/** The last commit that was released as 0.1.0. Move it on after each release. */
const COMMIT = '820011e3b874eca9a2089566f16126f4e31a8fbc';

/** Lower than any real version, so dpkg sees an upgrade even before package.json has the next one. */
export const OLDER_VERSION = '0.0.9';

/** A shallow clone or a source archive does not have it. */
export async function hasPreviousRelease(): Promise<boolean> {
  return await runTool('git', ['cat-file', '-e', COMMIT]).then(
    () => true,
    () => false,
  );
}

/** The package of the previous release, built from the repository's history with the libraries of its own lock file. */
export async function previousPackage(): Promise<string> {
  const folder = await cached('previous-release', [COMMIT, OLDER_VERSION], async (into) => {
    const cwd = join(into, 'source');
    mkdirSync(cwd);
    await runTool('git', ['archive', '--output', join(cwd, 'source.tar'), COMMIT]);
    await runTool('tar', ['--extract', '--file', 'source.tar'], { cwd });
    await runTool('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], { cwd });
    // The pinned Node.js is large, and the present package has fetched it already.
    mkdirSync('node_modules/.cache', { recursive: true });
    symlinkSync(resolve('node_modules/.cache'), join(cwd, 'node_modules/.cache'));
    const options = ['--version', OLDER_VERSION, '--compression', 'none', '--out', into];
    await runTool(process.execPath, ['build-tool.js', 'systemd/deb/main.ts', ...options], { cwd });
    rmSync(cwd, { recursive: true });
  });
  return join(folder, `nodeqos_${OLDER_VERSION}_amd64.deb`);
}
