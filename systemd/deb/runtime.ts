import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { makeDirectories } from '#cgroup/disk/directories.ts';
import { type Architecture, NODE_ARCHITECTURE } from './architecture.ts';
import { createOnce } from './create-once.ts';
import { dataFile, type PackagedFile, programFile } from './packaged-file.ts';
import pinned from './runtime.json' with { type: 'json' };

const LIBRARY = 'usr/lib/nodeqos';
/** Debian's GNU strip for each target architecture. */
const STRIP = { amd64: 'x86_64-linux-gnu-strip', arm64: 'aarch64-linux-gnu-strip' } as const;

/** The bundled Node.js and its licence text. */
export interface NodeRuntime {
  readonly version: string;
  readonly binary: string;
  readonly license: string;
}

/** Fetches the pinned Node.js for an architecture and strips its symbols, which saves 18 MB. */
export function nodeRuntime(architecture: Architecture): NodeRuntime {
  const directory = unpackedArchive({ ...pinned.packages[architecture], version: pinned.version });
  const binary = join(directory, 'bin/node');
  const stripped = `${binary}.stripped`;
  createOnce(stripped, (staged) => {
    execFileSync(STRIP[architecture], [
      '--strip-unneeded',
      '--remove-section=.comment',
      '-o',
      staged,
      binary,
    ]);
  });
  return {
    version: pinned.version,
    binary: stripped,
    license: readFileSync(join(directory, 'LICENSE'), 'utf8'),
  };
}

/** The Node.js binary and the native addon `koffi`, which consists of a loader and the shared object for this architecture only. */
export function runtimeFiles(architecture: Architecture, node: NodeRuntime): readonly PackagedFile[] {
  const name = `@koromix/koffi-linux-${NODE_ARCHITECTURE[architecture]}`;
  const native = unpackedArchive(lockedArchive(name));
  const object = `linux_${NODE_ARCHITECTURE[architecture]}/koffi.node`;
  const modules = `${LIBRARY}/node_modules`;
  return [
    programFile(`${LIBRARY}/node`, { copyOf: node.binary }),
    ...['package.json', 'index.cjs', 'src/koffi/index.cjs', 'src/koffi/src/static.cjs'].map((path) =>
      dataFile(`${modules}/koffi/${path}`, readFileSync(`node_modules/koffi/${path}`)),
    ),
    ...['package.json', 'index.js', object].map((path) =>
      dataFile(`${modules}/${name}/${path}`, readFileSync(join(native, path))),
    ),
  ];
}

/** The version and integrity hash of a package in package-lock.json. */
function lockedArchive(name: string): { name: string; version: string; integrity: string } {
  const lock = JSON.parse(readFileSync('package-lock.json', 'utf8')) as {
    packages: Record<string, { version: string; integrity: string } | undefined>;
  };
  const locked = lock.packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`package-lock.json does not have ${name}`);
  return { name, version: locked.version, integrity: locked.integrity };
}

/** An npm package pinned by version and integrity. */
export interface PinnedArchive {
  readonly name: string;
  readonly version: string;
  /** Subresource integrity: `sha512-` and the digest in base64. */
  readonly integrity: string;
}

const CACHE = 'node_modules/.cache/nodeqos-package';

/**
 * Returns the directory of an unpacked pinned package, fetched once and cached in node_modules/.cache. Throws on an
 * integrity mismatch, even for a cached archive.
 */
export function unpackedArchive(pinned: PinnedArchive): string {
  const label = `${pinned.name.replace('@', '').replace('/', '-')}-${pinned.version}`;
  const archive = resolve(CACHE, `${label}.tgz`);
  createOnce(archive, (staged) => {
    const options = ['--silent', '--ignore-scripts', '--pack-destination', dirname(staged)];
    execFileSync('npm', ['pack', ...options, `${pinned.name}@${pinned.version}`], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  });
  const found = `sha512-${createHash('sha512').update(readFileSync(archive)).digest('base64')}`;
  if (found !== pinned.integrity) {
    throw new Error(
      `${archive} is ${found}, and ${pinned.integrity} was pinned; remove it to fetch it again`,
    );
  }
  const directory = resolve(CACHE, label);
  // The name includes the digest, so that the contents of another archive are never reused.
  const unpacked = join(
    directory,
    found.slice('sha512-'.length, 'sha512-'.length + 12).replaceAll(/\W/g, '_'),
  );
  createOnce(unpacked, (staged) => {
    makeDirectories(staged);
    execFileSync('tar', ['-xzf', archive, '--no-same-owner', '--strip-components=1', '-C', staged]);
  });
  return unpacked;
}
