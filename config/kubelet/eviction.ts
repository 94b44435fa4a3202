import {
  allocatableCopies,
  readThresholds,
  shadowedSoftThresholds,
  sortThresholds,
  type ThresholdPaths,
  type ThresholdReading,
} from '../eviction/thresholds.ts';
import type { PlainRecord } from '../text/plain-value.ts';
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
    warnings: [...reading.warnings, ...shadowedSoftThresholds(reading.thresholds, KUBELET_THRESHOLD_PATHS)],
  };
}
