import { editDistance } from '#config/text/likely-word.ts';
import { byNumber, byText, orderedBy } from './ordered-by.ts';

export { likelyWord } from '#config/text/likely-word.ts';

/**
 * Up to `count` "did you mean" suggestions, nearest first: names that contain `wanted` or are within a small edit
 * distance for its length, in any namespace. Ties are sorted by name.
 */
export function nearNames(wanted: string, names: readonly string[], count = 3): readonly string[] {
  const bare = withoutNamespace(wanted);
  const distanceTo = (name: string): number | undefined => {
    if (bare !== '' && name.includes(bare)) return 0;
    const distance = editDistance(wanted, name);
    const isNear =
      distance <= Math.max(2, wanted.length / 3) ||
      editDistance(bare, withoutNamespace(name)) <= bare.length / 3;
    return isNear ? distance : undefined;
  };
  return [...new Set(names)]
    .flatMap((name) => {
      const distance = distanceTo(name);
      return distance === undefined ? [] : { name, distance };
    })
    .toSorted(
      orderedBy<{ name: string; distance: number }>(
        byNumber((one) => one.distance),
        byText((one) => one.name),
      ),
    )
    .slice(0, count)
    .map(({ name }) => name);
}

function withoutNamespace(name: string): string {
  return name.slice(name.indexOf('/') + 1);
}
