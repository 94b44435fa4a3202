import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The output of build.js. */
export interface BuiltBundle {
  /** The text of every file by its name: the entry, and the chunks in a directory beside it. */
  readonly files: ReadonlyMap<string, string>;
  /** esbuild's metafile. */
  readonly meta: string;
}

/** Bundles the sources with this version, in a temporary directory. */
export function builtBundle(version: string): BuiltBundle {
  const directory = mkdtempSync(join(tmpdir(), 'nodeqos-bundle-'));
  try {
    const out = join(directory, 'program');
    const meta = join(directory, 'meta.json');
    const options = ['--out', join(out, 'nodeqos.mjs'), '--meta', meta, '--version', version];
    execFileSync(process.execPath, ['build.js', ...options], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const names = readdirSync(out, { recursive: true, encoding: 'utf8' }).filter((name) =>
      /\.[cm]js$/.test(name),
    );
    const files = new Map(names.toSorted().map((name) => [name, readFileSync(join(out, name), 'utf8')]));
    return { files, meta: readFileSync(meta, 'utf8') };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** A library shipped in the package, and its licence. */
export interface BundledLibrary {
  readonly name: string;
  readonly version: string;
  /** An SPDX identifier. */
  readonly license: string;
  /** The text of its licence file; undefined if it has none. */
  readonly text: string | undefined;
  readonly author: string | undefined;
}

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string; readonly email?: string };
}

/** The libraries in a bundle, sorted by name; `meta` is esbuild's metafile. */
export function bundledLibraries(meta: string): readonly BundledLibrary[] {
  const { inputs } = JSON.parse(meta) as { readonly inputs: Readonly<Record<string, unknown>> };
  const directories = Object.keys(inputs).flatMap((path) => {
    const [directory] = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [];
    return directory === undefined ? [] : [directory];
  });
  // Remove duplicates, since the same version of a library can be installed in several directories.
  const found = new Map([...new Set(directories)].map(libraryAt).map((one) => [labelOf(one), one]));
  return [...found.values()].toSorted((a, b) => order(labelOf(a), labelOf(b)));
}

/** Describes the library in a node_modules directory. Throws if it declares no licence. */
export function libraryAt(directory: string): BundledLibrary {
  const manifest = JSON.parse(readFileSync(`${directory}/package.json`, 'utf8')) as Manifest;
  const { name, version, license, author } = manifest;
  if (license === undefined) throw new Error(`${directory}/package.json names no licence`);
  const file = readdirSync(directory)
    .toSorted(order)
    .find((entry) => /^((?:un)?licen[cs]e|copying)(\.|-|$)/i.test(entry));
  const text = file === undefined ? undefined : readFileSync(`${directory}/${file}`, 'utf8');
  return { name, version, license, text, author: typeof author === 'object' ? author.name : author };
}

function labelOf({ name, version }: BundledLibrary): string {
  return `${name} ${version}`;
}

function order(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
