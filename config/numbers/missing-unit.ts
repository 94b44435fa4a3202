// Warns of amounts whose unit is evidently a mistake. They still take effect as written, as they do for the kubelet.
import { type ConfigProblem, problemIf } from '../diagnostic.ts';
import { MIB } from './bytes.ts';

/** Warns of `500m` where bytes or a count are meant. */
export function milliWarning(path: ConfigProblem['path'], text: string): readonly ConfigProblem[] {
  const amount = /^[0-9.]+m$/.test(text) ? Number(text.slice(0, -1)) : 0;
  const message = `${text} is ${amount / 1000}, since m means thousandths; for megabytes write ${amount}Mi or ${amount}M`;
  return problemIf(amount > 0, path, message);
}

/** Warns of `500m` or `500` where a size is meant. */
export function sizeWarnings(
  path: ConfigProblem['path'],
  text: string,
  takesPercentage = false,
): readonly ConfigProblem[] {
  const meant = likelySize(text, takesPercentage);
  if (meant === undefined) return milliWarning(path, text);
  return [{ path, message: `${text} is in bytes; did you mean ${meant}?` }];
}

/** What a bare number below 1Mi probably stands for, such as `750Mi`. Undefined for 0, and for any other text. */
export function likelySize(text: string, takesPercentage: boolean): string | undefined {
  const amount = /^[0-9]*\.?[0-9]+$/.test(text) ? Number(text) : 0;
  if (amount === 0 || amount >= MIB) return undefined;
  const size = `${text}${amount < 16 ? 'Gi' : 'Mi'}`;
  return takesPercentage && amount < 100 ? `${size} or ${text}%` : size;
}
