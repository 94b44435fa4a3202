import { editDistance } from '#config/text/likely-word.ts';
import { byNumber, byText, orderedBy } from './ordered-by.ts';

export { likelyWord } from '#config/text/likely-word.ts';

/**
 * Up to `count` "did you mean" suggestions, nearest first: names that contain `wanted` or are within a small edit
 * distance for its length. Ties are sorted by name.
 */
export function nearNames(wanted: string, names: readonly string[], count = 3): readonly string[] {
  const allowed = Math.max(2, Math.floor(wanted.length / 3));
  const lastPart = wanted.slice(wanted.indexOf('/') + 1);
  return [...new Set(names)]
    .map((name) => ({
      name,
      distance: lastPart !== '' && name.includes(lastPart) ? 0 : editDistance(wanted, name),
    }))
    .filter(({ distance }) => distance <= allowed)
    .toSorted(
      orderedBy<{ name: string; distance: number }>(
        byNumber((one) => one.distance),
        byText((one) => one.name),
      ),
    )
    .slice(0, count)
    .map(({ name }) => name);
}
