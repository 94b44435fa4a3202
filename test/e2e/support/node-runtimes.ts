import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { createOnce } from '#systemd/deb/create-once.ts';
import { sized } from '#test/tools/sizes.ts';

/** The Node lines that the bundle promises to run on. The tests of the package run 24 too. */
export const NODE_LINES = sized(['20.19'], ['20.19', '22', '24', '26']);

/**
 * The path of a Node of this line: this process' own where it is of the line, else one that is fetched once as the npm
 * package of the `node` binary into node_modules/.cache. Undefined, with the reason, where it cannot be fetched.
 */
export function nodeRuntime(line: string): { readonly path: string } | { readonly missing: string } {
  if (`${process.versions.node}.`.startsWith(`${line}.`)) return { path: process.execPath };
  const folder = resolve('node_modules/.cache/nodeqos', `node-${line}`);
  const name = `node-${process.platform}-${process.arch}`;
  const path = `${folder}/node_modules/${name}/bin/node`;
  try {
    createOnce(folder, (staged) => {
      mkdirSync(staged);
      execFileSync('npm', ['install', '--prefix', staged, '--no-save', '--no-progress', `${name}@${line}`]);
    });
  } catch {
    return { missing: `npm could not fetch ${name}@${line}` };
  }
  return execFileSync(path, ['--version'], { encoding: 'utf8' }).startsWith(`v${line}.`)
    ? { path }
    : { missing: `${path} is not of line ${line}` };
}
