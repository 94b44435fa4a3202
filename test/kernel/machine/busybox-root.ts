import { chmodSync, copyFileSync, existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cached, contentHash } from './cache.ts';
import { makeRootDisk } from './disk-image.ts';
import { findTool, runTool } from './run-tool.ts';

const FOLDERS = [
  'bin',
  'dev',
  'proc',
  'sys',
  'tmp',
  'run',
  'app',
  'root',
  'etc',
  'data',
  'var/lib',
  'opt/guest',
];

/** Room for the files that the cases make. */
const SPARE_MIB = 64;

/** The root disk without systemd: the host's busybox, Perl and Node.js. */
export async function busyboxRoot(): Promise<string> {
  const busybox = findTool('busybox') ?? 'busybox';
  const programs = Object.entries({
    'bin/busybox': busybox,
    'bin/perl': '/usr/bin/perl',
    'opt/guest/node': process.execPath,
    'opt/guest/start': 'test/kernel/machine/root/opt/guest/start',
    init: 'test/kernel/machine/init',
  });
  const inputs = [FOLDERS, SPARE_MIB, programs.map(([path, source]) => [path, contentHash(source)])];
  const folder = await cached('busybox-root', inputs, async (into) => {
    const root = join(into, 'root');
    for (const name of FOLDERS) mkdirSync(join(root, name), { recursive: true });
    for (const [path, source] of programs) {
      copyFileSync(source, join(root, path));
      chmodSync(join(root, path), 0o755);
      await copyLibraries(source, root);
    }
    await linkApplets(busybox, root);
    writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n');
    await makeRootDisk(root, join(into, 'root.img'), SPARE_MIB);
    rmSync(root, { recursive: true });
  });
  return join(folder, 'root.img');
}

async function linkApplets(busybox: string, folder: string): Promise<void> {
  const applets = (await runTool(busybox, ['--list'])).split('\n');
  for (const name of applets)
    if (name !== '' && name !== 'busybox') symlinkSync('busybox', join(folder, 'bin', name));
}

/** The shared libraries of a program and its loader, at the places where it looks for them; none for a static one. */
export async function copyLibraries(program: string, folder: string): Promise<void> {
  const listed = await runTool('ldd', [program]).catch(() => '');
  for (const [library] of listed.matchAll(/\/[^ \n]+/g)) {
    const to = join(folder, library);
    if (existsSync(to)) continue;
    mkdirSync(dirname(to), { recursive: true });
    copyFileSync(library, to);
  }
}
