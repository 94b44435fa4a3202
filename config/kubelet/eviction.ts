import {
  allocatableCopies,
  readThresholds,
  shadowedSoftThresholds,
  sortThresholds,
  type ThresholdPaths,
  type ThresholdReading,
} from '../eviction/thresholds.ts';
import type { Fault } from '../finding.ts';
import { isRecord, type PlainRecord } from '../text/plain-value.ts';
import { DEFAULT_EVICTION_HARD } from './defaults.ts';
import { enforcedKeys } from './rules/node.ts';

export const KUBELET_THRESHOLD_PATHS: ThresholdPaths = {
  hard: ['evictionHard'],
  soft: ['evictionSoft'],
  softGracePeriod: ['evictionSoftGracePeriod'],
  minimumReclaim: ['evictionMinimumReclaim'],
};

/** The sorted thresholds of a defaulted and merged configuration, including the allocatable copies. */
export function readEviction(configuration: PlainRecord): ThresholdReading {
  const reading = readThresholds(
    {
      hard: configuration['evictionHard'],
      soft: configuration['evictionSoft'],
      softGracePeriod: configuration['evictionSoftGracePeriod'],
      minimumReclaim: configuration['evictionMinimumReclaim'],
    },
    KUBELET_THRESHOLD_PATHS,
  );
  const copies = enforcedKeys(configuration).includes('pods') ? allocatableCopies(reading.thresholds) : [];
  return {
    thresholds: sortThresholds([...reading.thresholds, ...copies]),
    errors: reading.errors,
    warnings: [
      ...reading.warnings,
      ...lostDefaults(configuration),
      ...shadowedSoftThresholds(reading.thresholds, KUBELET_THRESHOLD_PATHS),
    ],
  };
}

/** One key in evictionHard turns off all default thresholds that it does not name: the mistake that operators make most. */
function lostDefaults(configuration: PlainRecord): readonly Fault[] {
  const path = ['evictionHard'];
  const hard = configuration['evictionHard'] ?? null;
  if (hard === null) {
    const message =
      'no hard threshold is set, because there is no main file or a drop-in deletes the defaults with null; set the thresholds explicitly';
    return [{ path, message, cause: ['kind'] }];
  }
  const lost = Object.entries(DEFAULT_EVICTION_HARD).filter(
    ([signal]) => isRecord(hard) && !Object.hasOwn(hard, signal),
  );
  if (lost.length === 0) return [];
  const names = lost.map(([signal, value]) => `${signal} (${value})`).join(', ');
  const message = `setting evictionHard disables the defaults that it does not list: ${names}; add them, or set mergeDefaultEvictionSettings: true in the main file`;
  return [{ path, message }];
}
