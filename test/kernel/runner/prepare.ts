import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { builtImage, builtPackage } from '#test/package/support/built.ts';
import { kustomized } from '#test/package/support/kubectl.ts';
import { makeAppDisk, npmFiles } from '../machine/app-disk.ts';
import { RELEASES } from '../systemd/releases.ts';
import type { Batch } from './batches.ts';
import { hasPreviousReleases, previousPackage } from './previous-release.ts';

/** Makes `app.img` in a folder: the cases, and all that these batches test. */
export async function prepareApp(folder: string, batches: readonly Batch[]): Promise<void> {
  await bundleCases(folder);
  const names = batches.flatMap(({ system, cases }) =>
    system === 'systemd' ? cases.map(({ name }) => name) : [],
  );
  const has = (prefix: string): boolean => names.some((name) => name.startsWith(prefix));
  await makeAppDisk(join(folder, 'app.img'), [
    ...['busybox.mjs', 'systemd.mjs'].map((name) => join(folder, name)),
    ...(names.length > 0 ? [builtPackage({ compression: 'none' })] : []),
    ...(has('package:') || has('upgrade:') ? [await olderPackage()] : []),
    ...(has('install.js:') ? [npmFiles(folder)] : []),
    ...(has('downgrade:') ? [await previousPackage('0.1.0')] : []),
    ...(has('image:') ? [builtImage(), renderManifests(folder)] : []),
  ]);
}

async function olderPackage(): Promise<string> {
  if (await hasPreviousReleases()) return await previousPackage('0.2.0');
  console.log('the previous release is not in this clone, so the upgrade starts from the present sources');
  return builtPackage({ version: RELEASES['0.2.0'].version, compression: 'none' });
}

function renderManifests(folder: string): string {
  const manifests = join(folder, 'manifests');
  mkdirSync(manifests);
  for (const overlay of ['enforce', 'reset']) {
    const objects = kustomized(`systemd/kustomize/overlays/${overlay}`);
    writeFileSync(join(manifests, `${overlay}.json`), JSON.stringify(objects));
  }
  return manifests;
}

async function bundleCases(outdir: string): Promise<void> {
  await build({
    entryPoints: { busybox: 'test/kernel/guest/main.ts', systemd: 'test/kernel/systemd/main.ts' },
    outdir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20.19',
    logLevel: 'warning',
    sourcemap: 'external',
    // The native module lies beside the bundle.
    external: ['koffi'],
    define: { __dirname: 'guestDirname' },
    // CommonJS libraries inside an ES module still ask for require and __dirname.
    banner: {
      js: "import { createRequire as guestRequire } from 'node:module'; const require = guestRequire(import.meta.url), guestDirname = import.meta.dirname;",
    },
  });
}

/** Maps a stack trace of the guest to the sources. The guest would take seconds at every boot to load the source map. */
export function withSourcePositions(stack: string, folder: string): string {
  return stack.replaceAll(/file:\/\/\/app\/(?:busybox|systemd)\.mjs:\d+:\d+/g, (position) => {
    const [file = '', line, column] = position.slice('file:///app/'.length).split(':');
    const map = new SourceMap(
      JSON.parse(readFileSync(join(folder, `${file}.map`), 'utf8')) as SourceMapPayload,
    );
    const origin = map.findOrigin(Number(line), Number(column));
    return 'fileName' in origin
      ? `${resolve(folder, origin.fileName)}:${origin.lineNumber}:${origin.columnNumber}`
      : position;
  });
}
