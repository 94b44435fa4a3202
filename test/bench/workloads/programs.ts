import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { debianSource } from '#systemd/image/mirror.ts';
import { cached, contentHash } from '#test/kernel/machine/cache.ts';
import { makeDisk } from '#test/kernel/machine/disk-image.ts';
import { runTool } from '#test/kernel/machine/run-tool.ts';

const SUITE = 'bookworm';
const SCRIPTS = 'test/bench/workloads/programs';
const BASE = ['base-files', 'dash', 'coreutils', 'util-linux', 'libc-bin'];

/** Debian's packages of each program. Its data are made by the function of the same name in prepare.sh. */
const PACKAGES = {
  java: ['openjdk-17-jre-headless'],
  postgres: ['postgresql-15'],
  large_postgres: ['postgresql-15'],
  others: ['python3', 'redis-server', 'sqlite3', 'nodejs', 'gcc', 'make', 'libc6-dev', 'zlib1g-dev'],
  files: ['nginx-light'],
} as const;

export type ProgramSet = keyof typeof PACKAGES;
export const ALL_PROGRAMS = Object.keys(PACKAGES) as ProgramSet[];

/** Room for swap, temporary files and snapshots. The file is sparse, and its size also decides how many inodes it has. */
const SPARE_MIB = 5120;

/** The disk that is the pods' root, as an image is: Debian's programs and their data. It is built once, which takes root. */
export async function programsDisk(sets: readonly ProgramSet[]): Promise<string> {
  const packages = [...new Set([...BASE, ...sets.flatMap((set) => PACKAGES[set])])];
  const inputs = [SUITE, packages, contentHash(SCRIPTS), SPARE_MIB];
  const folder = await cached('programs-disk', inputs, async (into) => {
    const root = join(into, 'root');
    mkdirSync(root);
    await runTool('tar', ['--extract', '--numeric-owner', '--file', await unpacked(packages), '-C', root]);
    cpSync(SCRIPTS, join(root, 'data'), { recursive: true });
    await runTool('chroot', [root, '/bin/dash', '-e', '/data/prepare.sh', ...sets]);
    await makeDisk(root, join(into, 'programs.img'), SPARE_MIB);
    rmSync(root, { recursive: true });
  });
  return join(folder, 'programs.img');
}

/** Unpacking takes a fraction of the time of installing, and these programs need no more. */
async function unpacked(packages: readonly string[]): Promise<string> {
  const settings = [
    ...['--quiet', '--variant=extract', '--aptopt=Acquire::Languages "none"'],
    `--include=${packages.join(',')}`,
    SUITE,
  ];
  const folder = await cached('programs', settings, async (into) => {
    await runTool('mmdebstrap', [...settings, join(into, 'root.tar'), debianSource(SUITE)]);
  });
  return join(folder, 'root.tar');
}
