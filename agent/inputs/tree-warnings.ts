// Finds problems in a cgroup tree made of plain files, where no kernel keeps the files complete and consistent.

import { textOf } from '#cgroup/tree/file-tree.ts';
import { type CgroupLayout, cgroupLayout } from '#cgroup/tree/layout.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { humanBytes } from '#config/numbers/bytes.ts';
import { NOISE_BYTES } from '../decide/signals/memory-trend.ts';
import { EXIT, Failure } from '../exit.ts';
import type { Pod } from '../model/pod.ts';
import { TREE_RECIPE, treeProblems } from '../observe/files/hand-made-tree.ts';
import { cgroup2Problem, isHandMade, isPlainDirectory } from '../observe/node/cgroup2.ts';
import { podCgroups } from '../observe/pods/pods-in-tree.ts';
import { loadConfiguration } from './configuration.ts';
import { loadSetup, type NodeSetup } from './node-setup.ts';
import type { LoadContext, NodeParams } from './params.ts';
import { activePodsOfNode } from './pods.ts';
import type { InputRoot } from './root.ts';

/** Like `requireCgroup2`, but for a hand-made tree the Failure lists all problems, so that they can be fixed in one go. */
export async function requireTree(root: InputRoot, params: NodeParams, context: LoadContext): Promise<void> {
  const problem = cgroup2Problem(root);
  if (problem === undefined) return;
  if (problem.status !== EXIT.unavailable || !isHandMade(root)) throw problem;
  const { layout, pods } = await expectedCgroups(root, params, context);
  const problems = treeProblems(root, layout, pods);
  throw problems.length === 0 ? problem : new Failure(problem.status, incompleteText(root), problems);
}

/**
 * The layout and pods that the tree should have, as far as the other inputs can be read. An error in those inputs is only a
 * warning here, since the tree's problem decides the exit status.
 */
async function expectedCgroups(
  root: InputRoot,
  params: NodeParams,
  context: LoadContext,
): Promise<{ readonly layout: CgroupLayout; readonly pods?: readonly Pod[] }> {
  const { podsInFiles } = await import('./pod-files.ts');
  try {
    const setup = loadSetup(params, root, (node) => loadConfiguration(params.files, root, context, node));
    const listed = podsInFiles(setup);
    return { layout: setup.layout, pods: listed && activePodsOfNode(setup, listed).pods };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    // A usage error here only means that the pod source is remote, so it needs no warning.
    if (error.status !== EXIT.usage) context.warn(error.message);
    return { layout: cgroupLayout('cgroupfs', '/') };
  }
}

function incompleteText({ name }: InputRoot): string {
  return `${name}: this tree needs the changes above; ${TREE_RECIPE}`;
}

/** Warnings about an incomplete or inconsistent tree of plain files. A real node or a capture gets none. */
export function treeWarnings(
  { root, layout, stats }: NodeSetup,
  pods: readonly Pod[] | undefined,
): readonly Warning[] {
  if (root === undefined || stats.kind !== 'cgroup' || !isPlainDirectory(root)) return [];
  const problems = isHandMade(root) ? treeProblems(root, layout, pods) : [];
  const lines = problems.length === 0 ? [] : [...problems, incompleteText(root)];
  const currentOf = (cgroup: string): bigint | undefined =>
    parseCounter(textOf(root.cgroups, `${cgroup}/memory.current`));
  const podsBytes = podCgroups({ tree: root.cgroups, layout }).reduce(
    (sum, { cgroup }) => sum + (currentOf(cgroup) ?? 0n),
    0n,
  );
  const totalBytes = currentOf(layout.kubepods) ?? podsBytes;
  const unsummed = `the pods use ${humanBytes(podsBytes)}, but ${layout.kubepods} only ${humanBytes(totalBytes)}, and no kernel adds up their usage here; for a shortage, run nodeqos fake-tree --grow POD, or also raise anon in the root's memory.stat and lower MemAvailable`;
  return [
    ...lines.map((line) => warning('tree-incomplete', line)),
    // Tolerate a tenth, for files that are being rewritten, plus a few Mi, which are too little to hide a shortage.
    ...(podsBytes - totalBytes > totalBytes / 10n + NOISE_BYTES
      ? [warning('tree-inconsistent', unsummed)]
      : []),
  ];
}
