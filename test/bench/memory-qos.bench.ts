import { closeSync, openSync, readdirSync, readSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Io } from '#agent/io.ts';
import { planOfNode } from '#agent/tools/limits/load-plan.ts';
import { type LoadedNode, loadNode } from '#agent/tools/shared/load-node.ts';
import { nodeParams } from '#agent/tools/shared/options.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { type BenchNode, benchNode } from './fake-node.ts';
import { commandUsage, medians, ratioLine } from './measure.ts';

const SILENT: Io = {
  out: () => undefined,
  err: () => undefined,
  warn: () => undefined,
  isTerminal: false,
  columns: 100,
  env: {},
  signal: new AbortController().signal,
};

async function inputsOf(node: BenchNode): Promise<LoadedNode> {
  const params = nodeParams({ root: node.root, pods: node.pods });
  return loadNode(params, { pods: 'required', cgroups: 'required' }, SILENT);
}

/** What a full read asks of the system: the files that it opens, the folders that it lists, and the ones it looks at. */
interface Calls {
  readonly opened: string[];
  readonly listed: string[];
  readonly looked: string[];
}

function callsOf(mount: string, read: (tree: FileTree) => unknown): Calls {
  const tree = diskTree(mount);
  const calls: Calls = { opened: [], listed: [], looked: [] };
  read({
    ...tree,
    readFile: (path) => {
      const answer = tree.readFile(path);
      if (answer.kind === 'read') calls.opened.push(`${mount}/${path}`);
      return answer;
    },
    readDirectory: (path) => {
      calls.listed.push(`${mount}/${path}`);
      return tree.readDirectory(path);
    },
    isLeaf: (path) => {
      calls.looked.push(`${mount}/${path}`);
      return tree.isLeaf?.(path) ?? false;
    },
  });
  return calls;
}

function openReadClose(files: readonly string[], buffer: Buffer): void {
  for (const file of files) {
    const descriptor = openSync(file, 'r');
    readSync(descriptor, buffer, 0, buffer.length, null);
    closeSync(descriptor);
  }
}

function listAndLook({ listed, looked }: Calls): void {
  for (const folder of listed) readdirSync(folder, { withFileTypes: true });
  for (const folder of looked) statSync(folder);
}

const small = benchNode(500);
const large = benchNode(5000);
try {
  const inputs = await inputsOf(small);
  const mount = `${small.root}/sys/fs/cgroup`;
  const fullRead = (tree: FileTree): CgroupSnapshot =>
    readCgroupSnapshot(tree, { layout: inputs.layout, reserved: [], workingSets: true });
  const calls = callsOf(mount, fullRead);
  const tree = diskTree(mount);
  const buffer = Buffer.allocUnsafe(64 * 1024);
  const times = medians(31, {
    files: () => {
      openReadClose(calls.opened, buffer);
    },
    bare: () => {
      openReadClose(calls.opened, buffer);
      listAndLook(calls);
    },
    read: () => void fullRead(tree),
    plan: () => void planOfNode(inputs),
  });
  const what = `${calls.opened.length} files opened, ${calls.listed.length} folders listed, ${calls.looked.length} looked at`;
  console.log(`  500 pods of 3 containers: ${what}; bare loop ${times.bare.toFixed(1)} ms`);
  console.log(ratioLine('full read / bare loop of the same calls', times.read / times.bare, 1.15));
  console.log(
    ratioLine('read and plan with reasons / bare loop of the same calls', times.plan / times.bare, 1.5),
  );
  console.log(
    `  (against opening, reading and closing alone: ${(times.read / times.files).toFixed(2)} and ${(times.plan / times.files).toFixed(2)})`,
  );

  const largeInputs = await inputsOf(large);
  const growth = medians(5, {
    small: () => void planOfNode(inputs),
    large: () => void planOfNode(largeInputs),
  });
  console.log(ratioLine('5,000 pods / 500 pods, read and plan', growth.large / growth.small, 12));
  const { peakMb } = commandUsage(['plan', '--root', small.root, '--pods', small.pods, '-o', 'json']);
  console.log(ratioLine('peak memory of plan for 500 pods, MB', peakMb, 120));
} finally {
  for (const node of [small, large]) rmSync(dirname(node.root), { recursive: true, force: true });
}
