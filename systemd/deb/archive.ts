import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  lutimesSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { makeDirectories } from '#cgroup/disk/directories.ts';
import type { Architecture } from './architecture.ts';
import type { PackagedFile } from './packaged-file.ts';
import type { ChangelogEntry } from './version.ts';

/** Package compression: xz for releases, the others for testing. */
export const COMPRESSIONS = ['xz', 'gzip', 'none'] as const;
export type Compression = (typeof COMPRESSIONS)[number];
const LEVEL = { xz: '6', gzip: '1', none: '0' } as const satisfies Record<Compression, string>;

export interface ArchiveRequest {
  readonly architecture: Architecture;
  readonly entry: ChangelogEntry;
  readonly files: readonly PackagedFile[];
  readonly compression: Compression;
  readonly out: string;
}

/**
 * Writes the package reproducibly: owner, modes, times and order depend only on the request, not on the user, directory,
 * time or umask.
 */
export function writeArchive(request: ArchiveRequest): void {
  const stage = mkdtempSync(join(tmpdir(), 'nodeqos-package-'));
  try {
    for (const file of request.files) place(stage, file);
    writeControl(stage, request);
    normalizeMetadata(stage, request.entry.epochSeconds);
    makeDirectories(dirname(request.out));
    const unfinished = `${request.out}.${process.pid}`;
    const compression = [`-Z${request.compression}`, `-z${LEVEL[request.compression]}`, '--threads-max=1'];
    execFileSync(
      'dpkg-deb',
      ['--root-owner-group', '--deb-format=2.0', ...compression, '--build', stage, unfinished],
      {
        stdio: ['ignore', 'ignore', 'inherit'],
        env: { ...process.env, LC_ALL: 'C', SOURCE_DATE_EPOCH: `${request.entry.epochSeconds}` },
      },
    );
    execFileSync('mv', [unfinished, request.out]);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

function place(stage: string, { path, mode, content }: PackagedFile): void {
  const target = join(stage, path);
  makeDirectories(dirname(target));
  if (typeof content === 'object' && 'copyOf' in content) cpSync(content.copyOf, target);
  else writeFileSync(target, content);
  chmodSync(target, mode);
}

function writeControl(stage: string, { architecture, entry, files }: ArchiveRequest): void {
  const control = join(stage, 'DEBIAN');
  mkdirSync(control);
  const sorted = files.toSorted((a, b) => (a.path < b.path ? -1 : 1));
  const configuration = sorted.filter(({ path }) => path.startsWith('etc/'));
  const bytes = sorted.reduce((sum, { path }) => sum + statSync(join(stage, path)).size, 0);
  const texts = new Map([
    [
      'control',
      controlText({
        version: entry.version,
        architecture,
        maintainer: entry.maintainer,
        installedKib: Math.ceil(bytes / 1024),
      }),
    ],
    ['conffiles', configuration.map(({ path }) => `/${path}\n`).join('')],
    [
      'md5sums',
      sorted
        .filter((file) => !configuration.includes(file))
        .map(({ path }) => md5Line(path, readFileSync(join(stage, path))))
        .join(''),
    ],
  ]);
  for (const [name, text] of texts) writeFileSync(join(control, name), text);
  for (const name of texts.keys()) chmodSync(join(control, name), 0o644);
  for (const [name, text] of maintainerScripts()) {
    writeFileSync(join(control, name), text);
    chmodSync(join(control, name), 0o755);
  }
}

/** Makes directories world-readable regardless of the umask, and sets all times to that of the newest changelog entry. */
function normalizeMetadata(directory: string, epochSeconds: number): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) normalizeMetadata(path, epochSeconds);
    else lutimesSync(path, epochSeconds, epochSeconds);
  }
  chmodSync(directory, 0o755);
  lutimesSync(directory, epochSeconds, epochSeconds);
}

/**
 * The libraries that Node.js and the native addon link against, hard-coded so that cross-building needs no foreign
 * libraries; a test compares them with dpkg-shlibdeps. passwd is for systems without systemd-sysusers.
 */
export const DEPENDS = ['libc6 (>= 2.34)', 'libgcc-s1 (>= 3.4)', 'libstdc++6 (>= 10.2)', 'passwd'] as const;

interface ControlFields {
  readonly version: string;
  readonly architecture: Architecture;
  readonly maintainer: string;
  /** The total size of all files. */
  readonly installedKib: number;
}

/** The control file (deb-control(5)). */
function controlText(facts: ControlFields): string {
  return [
    'Package: nodeqos',
    `Version: ${facts.version}`,
    `Architecture: ${facts.architecture}`,
    `Maintainer: ${facts.maintainer}`,
    `Installed-Size: ${facts.installedKib}`,
    `Depends: ${DEPENDS.join(', ')}`,
    // For memoryQos.writer: polkitd applies the rule that lets the agent's user set the properties of systemd units.
    'Suggests: polkitd',
    'Section: admin',
    'Priority: optional',
    'Description: Memory QoS and node-pressure eviction for nodes with cgroup v2',
    ' A node agent that computes memory.high, memory.min and memory.low for every',
    ' container, pod and QoS tier (KEP-2570) and writes them with a journal that can',
    ' undo it, and that watches eviction signals against the thresholds of a',
    ' KubeletConfiguration, ranks the pods and evicts the right one, one at a time.',
    ' .',
    ' It needs no API server and no cluster. Installed it runs in dry-run: it says',
    ' what it would do and acts on nothing. Node.js is part of the package.',
    '',
  ].join('\n');
}

/** The scripts that dpkg runs, by their names. */
function maintainerScripts(): ReadonlyMap<string, string> {
  return new Map(
    ['postinst', 'prerm', 'postrm'].map((name) => [name, readFileSync(`systemd/deb/${name}`, 'utf8')]),
  );
}

/** A line of md5sums, which dpkg --verify uses to detect changed files. */
function md5Line(path: string, content: Uint8Array): string {
  return `${createHash('md5').update(content).digest('hex')}  ${path}\n`;
}
