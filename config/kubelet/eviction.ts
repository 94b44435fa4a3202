import {
  allocatableCopies,
  readThresholds,
  sortThresholds,
  type ThresholdPaths,
  type ThresholdReading,
} from '../eviction/thresholds.ts';
import type { Fault } from '../finding.ts';
import type { Amount, Threshold } from '../signal.ts';
import { isRecord, type PlainRecord } from '../text/plain-value.ts';
import { DEFAULT_EVICTION_HARD } from './defaults.ts';
import { enforcedKeys } from './rules/node.ts';

const PATHS: ThresholdPaths = {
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
    PATHS,
  );
  const copies = enforcedKeys(configuration).includes('pods') ? allocatableCopies(reading.thresholds) : [];
  return {
    thresholds: sortThresholds([...reading.thresholds, ...copies]),
    errors: reading.errors,
    warnings: [
      ...reading.warnings,
      ...lostDefaults(configuration),
      ...shadowedSoftThresholds(reading.thresholds),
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

/** Soft thresholds that can never act, since a hard one of the same signal is met no later. */
function shadowedSoftThresholds(thresholds: readonly Threshold[]): readonly Fault[] {
  return thresholds
    .filter(({ type }) => type === 'soft')
    .filter((soft) =>
      thresholds.some(
        (hard) => hard.type === 'hard' && hard.signal === soft.signal && covers(hard.value, soft.value),
      ),
    )
    .map(({ signal }) => ({
      path: ['evictionSoft', signal],
      message:
        'never triggers, because the hard threshold is at least as high; raise the soft threshold or lower the hard one',
    }));
}

function covers(hard: Amount, soft: Amount): boolean {
  if ('quantity' in hard) return 'quantity' in soft && hard.quantity >= soft.quantity;
  return 'percentage' in soft && hard.percentage >= soft.percentage;
}
