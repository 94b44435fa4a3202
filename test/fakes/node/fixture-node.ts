import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { nodeqos } from '#test/e2e/support/binary.ts';
import { entriesBelow, NodeFolder } from './node-folder.ts';

const FIXTURES = resolve('test/fixtures/node');

/** The names of the fixture's cgroups that tests break. */
export const KUBEPODS = 'kubepods.slice';
export const BURSTABLE = `${KUBEPODS}/kubepods-burstable.slice`;
export const ORDERS_POD = `${BURSTABLE}/kubepods-burstable-pod5f0c1a10_0000_4000_8000_000000000002.slice`;
export const RECIPES_POD = `${BURSTABLE}/kubepods-burstable-pod5f0c1a10_0000_4000_8000_000000000003.slice`;

/** The worker node of test/fixtures/node, built by the bundle's `fake-tree`. */
export function fixtureNode(...fakeTreeOptions: readonly string[]): NodeFolder {
  const node = new NodeFolder('empty');
  if (fakeTreeOptions.length === 0) buildDefault(node.root);
  else build(node.root, fakeTreeOptions);
  node.write('etc/nodeqos/nodeqos.yaml', readFileSync(join(FIXTURES, 'nodeqos.yaml')));
  node.write('node.yaml', readFileSync(join(FIXTURES, 'node.yaml')));
  return node;
}

/** Building a node takes a process, so the default one is built once and then copied. */
let template: readonly (readonly [path: string, mode: number, content: Buffer | undefined])[] | undefined;

function buildDefault(folder: string): void {
  if (template === undefined) {
    build(folder, []);
    template = [...entriesBelow(folder)].map(([path, stats]) => [
      path,
      Number(stats.mode) & 0o777,
      stats.isDirectory() ? undefined : readFileSync(join(folder, path)),
    ]);
    return;
  }
  for (const [path, mode, content] of template) {
    if (content === undefined) mkdirSync(join(folder, path), { mode });
    else writeFileSync(join(folder, path), content, { mode });
  }
}

function build(folder: string, options: readonly string[]): void {
  const files = ['--pods', 'pods.yaml', '--usage', 'usage.yaml', '--kubelet-config', 'kubelet.yaml'];
  const built = nodeqos(['fake-tree', '--dir', folder, ...files, ...CAPACITY, ...options], {
    cwd: FIXTURES,
  });
  if (built.status !== 0) throw new Error(`fake-tree: ${built.stderr}`);
}

const CAPACITY = ['--memory-capacity', '2Gi'];
