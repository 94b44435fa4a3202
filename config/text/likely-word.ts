/** The word of a small vocabulary that `typed` most likely stands for: misspelt, with letters swapped, or cut short. */
export function likelyWord(typed: string, words: readonly string[]): string | undefined {
  const wanted = typed.toLowerCase();
  const letters = (text: string): string => Array.from(text).sort().join('');
  const isLikely = (word: string): boolean =>
    editDistance(wanted, word) <= Math.max(1, Math.floor(wanted.length / 4)) ||
    letters(word) === letters(wanted) ||
    (wanted.length >= 3 && word.includes(wanted));
  return words
    .filter((word) => isLikely(word.toLowerCase()))
    .sort((a, b) => editDistance(wanted, a.toLowerCase()) - editDistance(wanted, b.toLowerCase()))[0];
}

/** The Levenshtein distance. */
export function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let row = 1; row <= a.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= b.length; column += 1) {
      const substitution = (previous[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1);
      current.push(Math.min(substitution, (previous[column] ?? 0) + 1, (current[column - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[b.length] ?? 0;
}
