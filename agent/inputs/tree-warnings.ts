// What is amiss in a tree of plain files, which no kernel keeps complete and consistent.

import { textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { humanBytes } from '#config/numbers/bytes.ts';
import { NOISE_BYTES } from '../decide/signals/memory-trend.ts';
import { handMadeGaps, isPlainDirectory } from '../observe/node/cgroup2.ts';
import { podCgroups } from '../observe/pods/pods-in-tree.ts';
import type { NodeSetup } from './node-setup.ts';

/** None on a real node or a capture. */
export function treeWarnings({ root, layout, stats }: NodeSetup): readonly Warning[] {
  if (root === undefined || stats.kind !== 'cgroup' || !isPlainDirectory(root)) return [];
  const gaps = handMadeGaps(root);
  const currentOf = (cgroup: string): bigint | undefined =>
    parseCounter(textOf(root.cgroups, `${cgroup}/memory.current`));
  const podsBytes = podCgroups({ tree: root.cgroups, layout }).reduce(
    (sum, { cgroup }) => sum + (currentOf(cgroup) ?? 0n),
    0n,
  );
  const totalBytes = currentOf(layout.kubepods) ?? podsBytes;
  const unsummed = `the pods use ${humanBytes(podsBytes)}, but ${layout.kubepods} only ${humanBytes(totalBytes)}, and no kernel adds up their usage here; for a shortage, run nodeqos fake-tree --grow POD, or also raise anon in the root's memory.stat`;
  return [
    ...(gaps === undefined ? [] : [warning('tree-incomplete', gaps)]),
    // A tenth allows for files that are being rewritten, and a few Mi hide no shortage.
    ...(podsBytes - totalBytes > totalBytes / 10n + NOISE_BYTES
      ? [warning('tree-inconsistent', unsummed)]
      : []),
  ];
}
