import { isSameTaint, taintText } from '#agent/decide/taints/taint.ts';
import type { Taint } from '#agent/model/node.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import type { TaintRemoval } from '#config/taints/taint.ts';

/** Taints to add to and remove from a node. */
export interface TaintEdits {
  readonly add: readonly Taint[];
  readonly remove: readonly TaintRemoval[];
}

/** The first duplicate key and effect among the additions, which kubectl rejects before it fetches the node. */
export function addedTwice(add: readonly Taint[]): Taint | undefined {
  return add.find((taint, at) => add.slice(0, at).some((earlier) => isSameTaint(earlier, taint)));
}

/**
 * Applies edits like `kubectl taint` without --overwrite: new taints first, then the remaining ones, each in order.
 * Removals run first, so a value can be changed by removing and adding. Rejects removing a missing taint and adding an
 * existing key and effect.
 */
export function editTaints(taints: readonly Taint[], edits: TaintEdits): Parsed<readonly Taint[]> {
  let left = taints;
  for (const removal of edits.remove) {
    const kept = left.filter((taint) => !matchesRemoval(removal, taint));
    if (kept.length === left.length)
      return refused(`taint ${JSON.stringify(removalText(removal))} not found`);
    left = kept;
  }
  const existing = edits.add.find((taint) => left.some((old) => isSameTaint(old, taint)));
  return existing === undefined
    ? parsed([...edits.add, ...left])
    : refused(
        `the node already has a taint ${taintText({ ...existing, value: '' })}; remove it too if its value is to change`,
      );
}

export function matchesRemoval(removal: TaintRemoval, taint: Taint): boolean {
  return removal.key === taint.key && (removal.effect === undefined || removal.effect === taint.effect);
}

function removalText({ key, effect }: TaintRemoval): string {
  return effect === undefined ? key : `${key}:${effect}`;
}
