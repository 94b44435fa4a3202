import { protectionClaims, type Shortfall, shortfalls } from '../../../cgroup/memory-qos/ancestors.ts';
import type { DesiredValue } from '../../../cgroup/memory-qos/model.ts';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { Warning } from '../../../cgroup/warning.ts';
import { ancestorWarnings } from '../../decide/memory-qos/ancestor-warnings.ts';

/**
 * The agent's warnings about its plan. Each new wording is logged, so an ancestor's need is restated only when it has grown,
 * and of the limits that are not in force the first stands for all.
 */
export function planWarner(
  kubepods: string,
  tree: FileTree,
): (values: readonly DesiredValue[], ofLimits: readonly Warning[]) => readonly string[] {
  let told: readonly Shortfall[] = [];
  return (values, [first, ...others]) => {
    told = shortfalls(protectionClaims(values, kubepods), tree).map(
      (now) => told.find((before) => covers(before, now)) ?? now,
    );
    const more = others.length === 0 ? '' : ` (and ${others.length} more; nodeqos plan lists them)`;
    return [
      ...ancestorWarnings(told).map(({ message }) => message),
      ...(first === undefined ? [] : [`${first.message}${more}`]),
    ];
  };
}

function covers(before: Shortfall, now: Shortfall): boolean {
  const isSame = before.cgroup === now.cgroup && before.file === now.file && before.bytes === now.bytes;
  return isSame && before.neededBytes >= now.neededBytes;
}
