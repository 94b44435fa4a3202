import { execFileSync } from 'node:child_process';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Architecture } from '../deb/architecture.ts';
import { fileEntry, type LayerEntry, linkEntry } from './layer.ts';
import { debianSource, securitySource } from './mirror.ts';

export const SUITE = 'bookworm';

/** The Debian release files, the CA certificates, and the libraries that Node.js and the native addon link against. */
const PACKAGES = ['base-files', 'ca-certificates', 'libc6', 'libgcc-s1', 'libstdc++6'] as const;
const CA_DIRECTORY = 'usr/share/ca-certificates/mozilla/';

/** Files that the image omits because they are not needed at run time. Licences are kept. */
const LEFT_OUT = [
  /^usr\/share\/(?!common-licenses\/|doc\/[^/]+\/copyright$)/,
  /^usr\/lib\/[^/]+\/(?:gconv|audit)\//,
  /^usr\/s?bin\//,
  /^(?:boot|home|media|mnt|opt|root|srv|var)\//,
  /^etc\/(?!debian_version$|os-release$|ld\.so\.conf)/,
];

/** A minimal Debian base that can run a C++ program. */
export interface DebianFiles {
  readonly entries: readonly LayerEntry[];
  /** The version of each Debian package, by package name. */
  readonly packages: ReadonlyMap<string, string>;
}

/**
 * Fetches Debian packages for any architecture and extracts what the image needs. No maintainer script runs, so neither
 * root nor an emulator is required. Throws if apt-get fails.
 */
export function debianFiles(architecture: Architecture): DebianFiles {
  const directory = mkdtempSync(join(tmpdir(), 'nodeqos-debian-'));
  try {
    fetchPackages(directory, architecture);
    const archives = readdirSync(join(directory, 'debs')).toSorted();
    const packages = archives.map((name) => unpack(join(directory, 'debs', name), join(directory, 'root')));
    const kept = entriesBelow(join(directory, 'root'));
    return {
      entries: [
        ...mergedUsrLinks(kept),
        ...kept,
        fileEntry('etc/ssl/certs/ca-certificates.crt', caBundle(join(directory, 'root', CA_DIRECTORY))),
        // List the packages in status.d, as distroless images do, so that vulnerability scanners can identify them.
        ...packages.map(({ name, control }) => fileEntry(`var/lib/dpkg/status.d/${name}`, control)),
      ],
      packages: new Map(packages.map(({ name, version }) => [name, version])),
    };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Downloads the packages with private apt lists, cache and state, leaving the host's untouched. */
function fetchPackages(directory: string, architecture: Architecture): void {
  for (const name of ['lists/partial', 'cache/archives/partial', 'debs'])
    mkdirSync(join(directory, name), { recursive: true });
  writeFileSync(join(directory, 'status'), '');
  writeFileSync(
    join(directory, 'sources.list'),
    [debianSource(SUITE), ...securitySource(SUITE), ''].join('\n'),
  );
  const settings = [
    `Dir::Etc::SourceList=${directory}/sources.list`,
    'Dir::Etc::SourceParts=-',
    `Dir::State::Lists=${directory}/lists`,
    `Dir::State::Status=${directory}/status`,
    `Dir::Cache=${directory}/cache`,
    `APT::Architecture=${architecture}`,
    `APT::Architectures=${architecture}`,
    'Acquire::Languages=none',
    'APT::Sandbox::User=root',
  ].flatMap((setting) => ['-o', setting]);
  const aptGet = (...args: readonly string[]): void => {
    const where = { cwd: join(directory, 'debs'), stdio: ['ignore', 'ignore', 'inherit'] } as const;
    execFileSync('apt-get', [...settings, '-qq', ...args], { ...where, stdio: [...where.stdio] });
  };
  aptGet('--error-on=any', 'update');
  aptGet('download', ...PACKAGES);
}

interface Unpacked {
  readonly name: string;
  readonly version: string;
  readonly control: string;
}

function unpack(archive: string, root: string): Unpacked {
  execFileSync('dpkg-deb', ['--extract', archive, root]);
  const control = execFileSync('dpkg-deb', ['--field', archive], { encoding: 'utf8' });
  const [, name = ''] = /^Package: (.+)$/m.exec(control) ?? [];
  const [, version = ''] = /^Version: (.+)$/m.exec(control) ?? [];
  return { name, version, control };
}

/** The directories that become symlinks into /usr. Debian has a merged /usr, but its packages still use the old paths. */
const MERGED = ['bin', 'lib', 'lib64', 'sbin'] as const;

function mergedUsrLinks(entries: readonly LayerEntry[]): readonly LayerEntry[] {
  const names = MERGED.filter((name) => entries.some(({ path }) => path.startsWith(`usr/${name}/`)));
  return names.map((name) => linkEntry(name, `usr/${name}`));
}

function entriesBelow(root: string): readonly LayerEntry[] {
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' }).toSorted();
  return names.flatMap((name) => {
    const [top = ''] = name.split('/', 1);
    const path = MERGED.some((one) => one === top) ? `usr/${name}` : name;
    if (LEFT_OUT.some((pattern) => pattern.test(path))) return [];
    const place = join(root, name);
    const found = lstatSync(place);
    if (found.isSymbolicLink()) return [linkEntry(path, readlinkSync(place))];
    if (!found.isFile()) return [];
    return [fileEntry(path, readFileSync(place), (found.mode & 0o111) === 0 ? 0o644 : 0o755)];
  });
}

/** The CA bundle, as the ca-certificates package generates it on installation. */
function caBundle(directory: string): string {
  const names = readdirSync(directory).filter((name) => statSync(join(directory, name)).isFile());
  return names
    .toSorted()
    .map((name) => `${readFileSync(join(directory, name), 'utf8').trimEnd()}\n`)
    .join('');
}
