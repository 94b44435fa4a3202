import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DEPENDS } from '#systemd/deb/archive.ts';
import pinned from '#systemd/deb/runtime.json' with { type: 'json' };
import { builtPackage, unpackedPackage, VERSION } from './support/built.ts';
import { expectDemoAndPlan } from './support/first-commands.ts';
import { lackingPackage } from './support/tools.ts';

const STARTS = 5;
/** Terms that let a work be handed out with them in it, whatever its own are. */
const TERMS = ['MIT', 'ISC', 'BSD-2-Clause', 'BSD-3-Clause', 'Apache-2.0', '0BSD', 'Python-2.0', 'Unlicense'];
const field = (path: string, name: string): string =>
  execFileSync('dpkg-deb', ['-f', path, name], { encoding: 'utf8' }).trim();

describe.skipIf(lackingPackage('what is in the package'))('the package for amd64', () => {
  let path = '';
  let root = '';
  const nodeqos = (...args: readonly string[]) =>
    spawnSync(`${root}/usr/lib/nodeqos/node`, [`${root}/usr/lib/nodeqos/nodeqos.mjs`, ...args], {
      cwd: root,
      encoding: 'utf8',
    });

  beforeAll(() => {
    path = builtPackage();
    root = unpackedPackage(path);
  });
  afterAll(() => {
    rmSync(root, { recursive: true, force: true });
  });

  it('has only files that are owned by root and readable by everyone', () => {
    const listing = execFileSync('dpkg-deb', ['-c', path], { encoding: 'utf8' }).trim().split('\n');
    for (const line of listing) {
      const [mode = '', owner, , , , name = ''] = line.split(/\s+/);
      const isProgram = ['./usr/bin/nodeqos', './usr/lib/nodeqos/node'].includes(name);
      expect([name, owner]).toEqual([name, 'root/root']);
      const usual = isProgram ? '-rwxr-xr-x' : '-rw-r--r--';
      expect([name, mode]).toEqual([name, name.endsWith('/') ? 'drwxr-xr-x' : usual]);
    }
  });

  it('installs files into exactly the expected directories', () => {
    const files = readdirSync(root, { recursive: true, encoding: 'utf8' });
    const folders = new Set(
      files
        .filter((name) => statSync(`${root}/${name}`).isFile())
        .map((name) => name.split('/').slice(0, -1).join('/')),
    );
    expect([...folders].filter((name) => !name.includes('node_modules')).sort()).toEqual([
      'etc/nodeqos',
      'usr/bin',
      'usr/lib/nodeqos',
      'usr/lib/nodeqos/nodeqos-chunks',
      'usr/lib/systemd/system',
      'usr/lib/sysusers.d',
      'usr/share/bash-completion/completions',
      'usr/share/doc/nodeqos',
      'usr/share/doc/nodeqos/examples',
      'usr/share/fish/vendor_completions.d',
      'usr/share/lintian/overrides',
      'usr/share/man/man5',
      'usr/share/man/man8',
      'usr/share/nodeqos',
      'usr/share/nodeqos/drop-ins',
      ...(existsSync('systemd/polkit') ? ['usr/share/polkit-1/rules.d'] : []),
      'usr/share/zsh/vendor-completions',
    ]);
  });

  it('contains every systemd unit in the source tree', () => {
    const units = readdirSync('systemd').filter((name) => /\.(service|slice)$/.test(name));
    expect(readdirSync(`${root}/usr/lib/systemd/system`).sort()).toEqual(units.sort());
  });

  it('has checksums that pass dpkg --verify', () => {
    const sums = execFileSync('dpkg-deb', ['--ctrl-tarfile', path]);
    const list = execFileSync('tar', ['-xO', './md5sums'], { input: sums });
    const said = spawnSync('md5sum', ['--quiet', '-c', '-'], { input: list, cwd: root, encoding: 'utf8' });
    expect(said.stdout + said.stderr).toBe('');
    expect(list.toString().trim().split('\n').length).toBeGreaterThan(20);
  });

  it('marks nodeqos.yaml as a conffile', () => {
    const control = execFileSync('dpkg-deb', ['--ctrl-tarfile', path]);
    expect(execFileSync('tar', ['-xO', './conffiles'], { input: control }).toString()).toBe(
      '/etc/nodeqos/nodeqos.yaml\n',
    );
    expect(readFileSync(`${root}/etc/nodeqos/nodeqos.yaml`, 'utf8')).toBe(
      readFileSync('config/nodeqos/nodeqos.yaml', 'utf8'),
    );
  });

  it('declares its version, architecture and library dependencies', () => {
    expect(field(path, 'Version')).toBe(VERSION);
    expect(field(path, 'Architecture')).toBe('amd64');
    expect(field(path, 'Depends')).toBe(DEPENDS.join(', '));
  });

  it('runs on its own with the pinned Node.js', () => {
    expect(nodeqos('--version')).toMatchObject({ status: 0, stdout: `${VERSION}\n` });
    const node = spawnSync(`${root}/usr/lib/nodeqos/node`, ['--version'], { encoding: 'utf8' });
    expect(node.stdout).toBe(`v${pinned.version}\n`);
  });

  it('runs the demo and a plan', ({ onTestFinished }) => {
    onTestFinished(() => {
      rmSync(`${root}/pod.yaml`, { force: true });
    });
    expectDemoAndPlan(root, nodeqos);
  });

  it('contains the native module for this architecture only, and the module loads', () => {
    const modules = `${root}/usr/lib/nodeqos/node_modules`;
    expect(readdirSync(`${modules}/@koromix`)).toEqual(['koffi-linux-x64']);
    const script = "console.log(require('koffi').load(null).func('int getppid()')())";
    const said = spawnSync(`${root}/usr/lib/nodeqos/node`, ['-e', script], {
      encoding: 'utf8',
      cwd: `${root}/usr/lib/nodeqos`,
    });
    expect(said.stdout).toBe(`${process.pid}\n`);
  });

  it('installs a configuration that passes check', () => {
    expect(nodeqos('check', '--root', root, '-o', 'json')).toMatchObject({ status: 0 });
  });

  it('contains every file below /etc and /usr that its man pages name', () => {
    const pages = ['man8/nodeqos.8.gz', 'man5/nodeqos.yaml.5.gz'].map((name) =>
      gunzipSync(readFileSync(`${root}/usr/share/man/${name}`)).toString('utf8'),
    );
    const named = pages.flatMap(
      (text) => text.replaceAll('\\-', '-').match(/\/(?:etc|usr)\/[\w./-]*\w/g) ?? [],
    );
    // Made by whoever wants drop-ins.
    const paths = [...new Set(named)].filter((path) => !path.startsWith('/etc/nodeqos/nodeqos.yaml.d'));
    expect(paths.length).toBeGreaterThan(3);
    expect(paths.filter((name) => !existsSync(`${root}${name}`))).toEqual([]);
  });

  it('lists the licence of each bundled library', () => {
    const text = readFileSync(`${root}/usr/share/doc/nodeqos/copyright`, 'utf8');
    for (const name of ['koffi', 'uplot', 'winston', 'yaml', 'yargs', 'zod'])
      expect(text).toMatch(new RegExp(`^${name} [0-9.]+ \\(`, 'm'));
    const licenses = [...text.matchAll(/^\S+ [0-9][\w.-]* \((.+)\)$/gm)].map(([, license]) => license);
    expect(licenses.length).toBeGreaterThan(30);
    for (const license of licenses) expect(TERMS).toContain(license);
  });

  it('prints its size and its startup time', () => {
    const startsMs = Array.from({ length: STARTS }, () => {
      const before = performance.now();
      nodeqos('--version');
      return performance.now() - before;
    });
    const megabytes = (statSync(path).size / 1e6).toFixed(1);
    console.log(
      `  amd64: ${megabytes} MB with quick compression, ${field(path, 'Installed-Size')} KiB installed; ` +
        `--version takes ${Math.min(...startsMs).toFixed(0)} to ${Math.max(...startsMs).toFixed(0)} ms`,
    );
    expect(startsMs).toHaveLength(STARTS);
  });
});
