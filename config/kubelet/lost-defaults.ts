// Warns that setting evictionHard turns off every default threshold that it does not list. This is operators' most common
// mistake.

import type { ConfigProblem } from '../diagnostic.ts';
import { isRecord, type PlainValue } from '../text/plain-value.ts';
import { DEFAULT_EVICTION_HARD } from './defaults.ts';
import { type Layers, mergeLayers } from './merge.ts';
import { distributionOwning } from './rancher.ts';

interface Origin {
  /** The main layer is a kubelet's /configz, which does not show whether a file or a flag set a field. */
  readonly isConfigz: boolean;
  /** The last file that sets evictionHard. */
  readonly file: string | undefined;
}

export function lostDefaults(
  layers: Layers,
  minor: number,
  { isConfigz, file }: Origin,
): readonly ConfigProblem[] {
  const path = ['evictionHard'];
  const hard = hardThresholds(layers, minor);
  if (hard === null) {
    const message =
      'no hard threshold is set, because there is no main file or a drop-in deletes the defaults with null; set the thresholds explicitly';
    return [{ path, message, cause: ['kind'] }];
  }
  const lost = missingFrom(hard);
  if (lost.length === 0) return [];
  const distribution = 'evictionHard' in layers.flags ? undefined : distributionOwning(file);
  if (distribution !== undefined) {
    const message = `${distribution} leaves out the kubelet's default thresholds for ${lost.join(', ')}; if you want them, list every signal in kubelet-arg: eviction-hard=… in /etc/rancher/${distribution}/config.yaml`;
    return [{ path, message }];
  }
  const remedy = isConfigz ? "add them to the kubelet's file or flag that sets it" : remedyFor(layers, minor);
  const message = `setting evictionHard disables the defaults that it does not list: ${lost.join(', ')}; ${remedy}`;
  return [{ path, message }];
}

/** mergeDefaultEvictionSettings acts only on the main file, before drop-ins and flags. */
function remedyFor(layers: Layers, minor: number): string {
  if ('evictionHard' in layers.flags) return "add them to the kubelet's --eviction-hard flag";
  const main = layers.main && { ...layers.main, mergeDefaultEvictionSettings: true };
  return missingFrom(hardThresholds({ ...layers, main }, minor)).length === 0
    ? 'add them, or set mergeDefaultEvictionSettings: true in the main file'
    : 'add them to evictionHard in a later drop-in';
}

function hardThresholds(layers: Layers, minor: number): PlainValue {
  return mergeLayers(layers, minor).configuration['evictionHard'] ?? null;
}

function missingFrom(hard: PlainValue): readonly string[] {
  return Object.entries(DEFAULT_EVICTION_HARD)
    .filter(([signal]) => isRecord(hard) && !Object.hasOwn(hard, signal))
    .map(([signal, value]) => `${signal} (${value})`);
}
