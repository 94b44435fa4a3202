import { mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { cached } from '../machine/cache.ts';
import { runTool } from '../machine/run-tool.ts';
import { RELEASES, type Release } from '../systemd/releases.ts';

/** A shallow clone or a source archive does not have them. */
export async function hasPreviousReleases(): Promise<boolean> {
  return await runTool('git', ['cat-file', '-e', RELEASES['0.1.0'].commit]).then(
    () => true,
    () => false,
  );
}

/** Checks a commit out into `into`/source, with the libraries of its own lock file. */
async function checkOut(commit: string, into: string): Promise<string> {
  const cwd = join(into, 'source');
  mkdirSync(cwd);
  await runTool('git', ['archive', '--output', join(cwd, 'source.tar'), commit]);
  await runTool('tar', ['--extract', '--file', 'source.tar'], { cwd });
  await runTool('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], { cwd });
  return cwd;
}

/** The Debian package of a release, built from the repository's history. */
export async function previousPackage(release: Release): Promise<string> {
  const { commit, version, runner } = RELEASES[release];
  const folder = await cached(`release-${release}`, [commit, version], async (into) => {
    const cwd = await checkOut(commit, into);
    // The pinned Node.js is large, and the present package has fetched it already.
    mkdirSync('node_modules/.cache', { recursive: true });
    symlinkSync(resolve('node_modules/.cache'), join(cwd, 'node_modules/.cache'));
    const options = ['--version', version, '--compression', 'none', '--out', into];
    await runTool(process.execPath, [runner, 'systemd/deb/main.ts', ...options], { cwd });
    rmSync(cwd, { recursive: true });
  });
  return join(folder, `nodeqos_${version}_amd64.deb`);
}

/** The tarball that `npm pack` makes of a commit. */
export async function previousNpmPackage(commit: string): Promise<string> {
  const folder = await cached('npm-release', [commit], async (into) => {
    const cwd = await checkOut(commit, into);
    await runTool('npm', ['pack', '--pack-destination', into], { cwd });
    rmSync(cwd, { recursive: true });
  });
  return join(folder, readdirSync(folder).find((name) => name.endsWith('.tgz')) ?? '');
}
