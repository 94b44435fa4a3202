import { execFile, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { expectReadmeSession } from '../docs/sessions.ts';
import { IS_FULL } from '../tools/sizes.ts';
import { SOURCES, VERSION } from './support/built.ts';
import { expectDemoAndPlan } from './support/first-commands.ts';
import { lacking } from './support/tools.ts';

const LONGEST_MS = 15 * 60_000;

async function output(cwd: string, command: string, ...args: readonly string[]): Promise<string> {
  const env = { ...process.env, npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  return (await promisify(execFile)(command, args, { cwd, env })).stdout.trim();
}

describe.skipIf(lacking('installing with npm', { git: 'git' }))('npm', { timeout: LONGEST_MS }, () => {
  let top = '';
  let checkout = '';
  let tarball = '';

  beforeAll(async () => {
    top = mkdtempSync(join(tmpdir(), 'nodeqos-npm-'));
    checkout = join(top, 'checkout');
    for (const path of [
      ...SOURCES,
      'examples',
      '.gitignore',
      '.npmrc',
      'CHANGELOG.md',
      'LICENSE',
      'README.md',
    ])
      cpSync(path, join(checkout, path), { recursive: true });
    const settings = ['user.name=test', 'user.email=test@example.invalid', 'commit.gpgSign=false'];
    await output(checkout, 'git', 'init');
    await output(checkout, 'git', 'add', '.');
    await output(checkout, 'git', ...settings.flatMap((one) => ['-c', one]), 'commit', '-qm', 'Sources');
    if (IS_FULL) await output(checkout, 'npm', 'ci');
    else symlinkSync(resolve('node_modules'), join(checkout, 'node_modules'));
    mkdirSync(join(checkout, 'dist/nodeqos-chunks'), { recursive: true });
    writeFileSync(join(checkout, 'dist/nodeqos-chunks/earlier-build.cjs'), '');
    await output(checkout, 'npm', 'pack');
    tarball = join(checkout, `nodeqos-${VERSION}.tgz`);
  }, LONGEST_MS);
  afterAll(() => {
    rmSync(top, { recursive: true, force: true });
  });

  function emptyFolder(name: string): string {
    mkdirSync(join(top, name));
    return join(top, name);
  }

  function expectRuns(cwd: string, program: string): void {
    expectDemoAndPlan(cwd, (...args) => spawnSync(join(cwd, program), args, { cwd, encoding: 'utf8' }));
  }

  it.runIf(IS_FULL).each(['10', '11'])(
    '%s accepts the lock file, and leaves a checkout clean',
    async (major) => {
      const npm = (...args: readonly string[]) => output(checkout, 'npx', '--yes', `npm@${major}`, ...args);
      expect((await npm('--version')).split('.')[0]).toBe(major);
      await npm('ci', '--dry-run', '--ignore-scripts');
      await npm('install', '--ignore-scripts');
      expect(await output(checkout, 'git', 'diff')).toBe('');
      expect(await output(checkout, 'git', 'status', '--porcelain')).toBe('');
    },
  );

  it('packs this build and the licences of its libraries, without sources', async () => {
    const files = (await output(top, 'tar', '-tzf', tarball)).replaceAll(/^package\//gm, '').split('\n');
    expect(
      files.filter((path) => !/^(?:dist\/nodeqos-chunks|examples|systemd\/drop-ins)\//.test(path)).sort(),
    ).toEqual([
      'CHANGELOG.md',
      'LICENSE',
      'README.md',
      'config/nodeqos/nodeqos.yaml',
      'dist/NOTICES',
      'dist/nodeqos.mjs',
      'package.json',
      'systemd/install-kubeconfig.js',
      'systemd/install.js',
      'systemd/nodeqos-apply.service',
      'systemd/nodeqos.service',
      'systemd/nodeqos.slice',
      'systemd/nodeqos.sysusers',
      'systemd/polkit/nodeqos.rules',
    ]);
    expect(files).not.toContain('dist/nodeqos-chunks/earlier-build.cjs');
    expect(readFileSync(join(checkout, 'dist/NOTICES'), 'utf8')).toMatch(/^yargs [\d.]+ \(MIT\)$/m);
  });

  async function expectInstalls(name: string, source: string): Promise<void> {
    const folder = emptyFolder(name);
    await output(folder, 'npm', 'install', '--prefix', folder, source);
    expectRuns(folder, 'node_modules/.bin/nodeqos');
    const [, ...packages] = (await output(folder, 'npm', 'ls', '--all', '--parseable')).split('\n');
    const names = packages.map((path) => basename(path));
    expect(names).toEqual(expect.arrayContaining(['yargs', `koffi-${process.platform}-${process.arch}`]));
    expect(names).not.toContain('vitest');
    expectReadmeSession(join(folder, 'node_modules/nodeqos'));
  }

  it('installs a working program from a tarball, without the development tools', () =>
    expectInstalls('tarball', tarball));

  it.runIf(IS_FULL)('installs the same from a git URL', () =>
    expectInstalls('repository', `git+file://${checkout}`),
  );

  it.runIf(IS_FULL)('starts a fresh clone without the development tools, and leaves it clean', async () => {
    const clone = emptyFolder('clone');
    await output(top, 'git', 'clone', checkout, clone);
    expect(await output(clone, 'npm', 'start')).toContain('Restore the old values');
    expect(existsSync(join(clone, 'node_modules/vitest'))).toBe(false);
    expect(await output(clone, 'git', 'status', '--porcelain')).toBe('');
    expectReadmeSession(clone);
  });

  it.runIf(IS_FULL)('installs a working program globally', async () => {
    const prefix = emptyFolder('global');
    await output(prefix, 'npm', 'install', '--global', '--prefix', prefix, tarball);
    expectRuns(prefix, 'bin/nodeqos');
  });
});
