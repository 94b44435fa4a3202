import { type ConfigProblem, type ConfigProblems } from '../diagnostic.ts';
import { parseDuration } from '../numbers/duration.ts';
import { milliWarning, sizeWarnings } from '../numbers/missing-unit.ts';
import { parsePercent } from '../numbers/percent.ts';
import { parseQuantity, quantityToInteger } from '../numbers/quantity.ts';
import { type Parsed, parsed, refused } from '../result.ts';
import { type Amount, isCount, isSignal, SIGNALS, type Signal, type Threshold } from '../signal.ts';
import { likelyWord } from '../text/likely-word.ts';
import { asRecord, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import type { KeyPath } from '../text/position.ts';

/** The four threshold maps; one that is absent or of the wrong type counts as empty. */
export type ThresholdMaps = Partial<
  Record<'hard' | 'soft' | 'softGracePeriod' | 'minimumReclaim', PlainValue>
>;

/** The paths of the maps, for messages: evictionHard or eviction.thresholds.hard. */
export type ThresholdPaths = Readonly<Record<keyof ThresholdMaps, KeyPath>>;

export interface ThresholdReading extends ConfigProblems {
  /** Without the allocatableMemory.available copies, in no particular order. */
  readonly thresholds: readonly Threshold[];
}

interface Context {
  readonly maps: ThresholdMaps;
  readonly paths: ThresholdPaths;
  readonly gracePeriods: ReadonlyMap<Signal, number>;
  /** Signals whose grace period is invalid, so that the grace period is not also reported as missing. */
  readonly invalidGracePeriods: ReadonlySet<string>;
  readonly reclaims: ReadonlyMap<Signal, Amount>;
  readonly errors: ConfigProblem[];
  readonly warnings: ConfigProblem[];
}

/**
 * Reads eviction thresholds by the kubelet's rules (eviction: ParseThresholdConfig): nine signals, amounts above 0 or
 * percentages from 0 to 100, exactly "0%" and "100%" turn a threshold off, a soft one needs a grace period, and one with a
 * grace of 0s counts as hard.
 */
export function readThresholds(maps: ThresholdMaps, paths: ThresholdPaths): ThresholdReading {
  const errors: ConfigProblem[] = [];
  const warnings: ConfigProblem[] = [];
  const gracePeriods = readMap(maps.softGracePeriod, paths.softGracePeriod, readGrace, errors);
  const context: Context = {
    maps,
    paths,
    gracePeriods,
    invalidGracePeriods: new Set(
      Object.keys(asRecord(maps.softGracePeriod) ?? {}).filter(
        (key) => !(gracePeriods as ReadonlyMap<string, number>).has(key),
      ),
    ),
    reclaims: readMap(maps.minimumReclaim, paths.minimumReclaim, readReclaim, errors),
    errors,
    warnings,
  };
  const hard = readKind('hard', context);
  const soft = readKind('soft', context);
  warnAboutUnusedEntries(context);
  for (const map of ['hard', 'soft', 'minimumReclaim'] as const) {
    warnings.push(
      ...entriesOf(maps[map]).flatMap(([signal, text]) =>
        unitWarnings([...paths[map], signal], signal, text),
      ),
    );
  }
  return { thresholds: [...hard, ...soft], errors, warnings };
}

function unitWarnings(path: KeyPath, signal: string, text: string): readonly ConfigProblem[] {
  if (!isSignal(signal)) return [];
  return isCount(signal)
    ? [...milliWarning(path, text), ...byteUnitWarning(path, text)]
    : sizeWarnings(path, text, true);
}

/** Warns of `100Mi` where inodes or process IDs are counted. */
function byteUnitWarning(path: KeyPath, text: string): readonly ConfigProblem[] {
  const quantity = /[1-9].*[MGTPE]i$/.test(text) ? parseQuantity(text) : undefined;
  if (quantity?.ok !== true) return [];
  const message = `${text} is a count of ${quantityToInteger(quantity.value)}, since this signal is not in bytes; write a plain number or a percentage`;
  return [{ path, message }];
}

function readMap<T>(
  map: PlainValue | undefined,
  path: KeyPath,
  read: (text: string) => Parsed<T>,
  errors: ConfigProblem[],
): ReadonlyMap<Signal, T> {
  const result = new Map<Signal, T>();
  for (const [key, text] of entriesOf(map)) {
    const value: Parsed<T> = isSignal(key) ? read(text) : unsupported(key);
    if (!value.ok) {
      errors.push({ path: [...path, key], message: value.message });
    } else if (isSignal(key)) {
      result.set(key, value.value);
    }
  }
  return result;
}

/** The string entries of a map; null decodes to the empty string, as in Go. Other types are reported elsewhere. */
function entriesOf(map: PlainValue | undefined): readonly (readonly [string, string])[] {
  return Object.entries(asRecord(map) ?? {}).flatMap(([key, value]): (readonly [string, string])[] =>
    typeof value === 'string' ? [[key, value]] : value === null ? [[key, '']] : [],
  );
}

function unsupported(signal: string): { readonly ok: false; readonly message: string } {
  const meant = likelyWord(signal, SIGNALS);
  const remedy = meant === undefined ? `the signals are ${SIGNALS.join(', ')}` : `did you mean ${meant}?`;
  return refused(`${JSON.stringify(signal)} is not an eviction signal; ${remedy}`);
}

function readGrace(text: string): Parsed<number> {
  const grace = parseDuration(text);
  return grace.ok && grace.value < 0
    ? refused(`the grace period ${text} is negative; write one such as 30s`)
    : grace;
}

function readKind(kind: 'hard' | 'soft', context: Context): readonly Threshold[] {
  const thresholds: Threshold[] = [];
  for (const [key, text] of entriesOf(context.maps[kind])) {
    const path = [...context.paths[kind], key];
    const parsedValue = isSignal(key) ? readAmount(text) : unsupported(key);
    if (!parsedValue.ok) {
      context.errors.push({ path, message: parsedValue.message });
    } else if (isSignal(key) && parsedValue.value.amount !== null) {
      const { amount, warning } = parsedValue.value;
      const threshold = makeThreshold({ kind, signal: key, text, amount, path }, context);
      thresholds.push(...(threshold === undefined ? [] : [threshold]));
      context.warnings.push(...(warning === undefined ? [] : [{ path, message: warning }]));
    }
  }
  return thresholds;
}

interface Statement {
  readonly kind: 'hard' | 'soft';
  readonly signal: Signal;
  readonly text: string;
  readonly amount: Amount;
  readonly path: KeyPath;
}

function makeThreshold(statement: Statement, context: Context): Threshold | undefined {
  const { signal, amount, path } = statement;
  const grace = statement.kind === 'hard' ? 0 : context.gracePeriods.get(signal);
  if (grace === undefined) {
    if (!context.invalidGracePeriods.has(signal)) {
      const message = `a soft threshold needs a grace period; add ${signal} to ${context.paths.softGracePeriod.join('.')}`;
      context.errors.push({ path, message });
    }
    return undefined;
  }
  if (signal.startsWith('containerfs.')) {
    const message = 'the kubelet sets containerfs thresholds itself and ignores this one; remove it';
    context.warnings.push({ path, message });
    return undefined;
  }
  if (statement.kind === 'soft' && grace === 0) {
    const message =
      'a soft threshold with a grace period of 0s acts as a hard one; make it a hard threshold or give it a grace period';
    context.warnings.push({ path, message });
  }
  const type = grace === 0 ? 'hard' : 'soft';
  const minReclaim = context.reclaims.get(signal) ?? null;
  const id = `${signal} ${type} ${statement.text}`;
  return { id, signal, type, value: amount, gracePeriodMs: grace, minReclaim, derived: false };
}

function warnAboutUnusedEntries(context: Context): void {
  const { maps, paths } = context;
  const hard: PlainRecord = asRecord(maps.hard) ?? {};
  const soft: PlainRecord = asRecord(maps.soft) ?? {};
  for (const signal of context.gracePeriods.keys()) {
    if (!Object.hasOwn(soft, signal)) {
      const message = `has no effect: there is no soft threshold for ${signal}; add one or remove this`;
      context.warnings.push({ path: [...paths.softGracePeriod, signal], message });
    }
  }
  for (const signal of context.reclaims.keys()) {
    if (
      !Object.hasOwn(soft, signal) &&
      !Object.hasOwn(hard, signal) &&
      signal !== 'allocatableMemory.available'
    ) {
      const message = `has no effect: there is no threshold for ${signal}; add one or remove this`;
      context.warnings.push({ path: [...paths.minimumReclaim, signal], message });
    }
  }
}

/** A parsed threshold value with an optional warning. `amount` is null if the threshold is disabled. */
export interface ParsedThresholdValue {
  readonly amount: Amount | null;
  readonly warning?: string;
}

/**
 * Parses a threshold value (eviction: parseThresholdStatement). Exactly "0%" and "100%" turn it off; other spellings of
 * the two numbers do not, and are never or always met. An amount must be above 0.
 */
export function readAmount(text: string): Parsed<ParsedThresholdValue> {
  if (text === '0%' || text === '100%') return parsed({ amount: null });
  if (text.endsWith('%')) return readShare(text);
  const quantity = parseQuantity(text);
  if (!quantity.ok) return quantity;
  return quantity.value.unscaled > 0n
    ? parsed({ amount: { quantity: quantityToInteger(quantity.value) } })
    : refused(`a threshold must be above 0, and ${text} is not; to turn it off write "0%"`);
}

function readShare(text: string): Parsed<ParsedThresholdValue> {
  const share = parsePercent(text);
  if (!share.ok) return share;
  if (share.value < 0 || share.value > 1) {
    return refused(`a threshold must be from 0% to 100%, and ${text} is not`);
  }
  const amount = { percentage: share.value };
  switch (share.value) {
    case 0:
      return parsed({
        amount,
        warning: `${text} is a threshold that is never met; to turn it off write "0%"`,
      });
    case 1:
      return parsed({
        amount,
        warning: `${text} is a threshold that is always met; to turn it off write "100%"`,
      });
    default:
      return parsed({ amount });
  }
}

/** Reads a minimum reclaim: 0 or more as an amount, above 0% as a share, which has no upper bound. */
export function readReclaim(text: string): Parsed<Amount> {
  if (text.endsWith('%')) {
    const share = parsePercent(text);
    return share.ok && share.value <= 0
      ? refused(
          `a minimum reclaim in percent must be above 0%, and ${text} is not; to disable it, write "0" or remove it`,
        )
      : withPercentage(share);
  }
  const quantity = parseQuantity(text);
  if (!quantity.ok) return quantity;
  return quantity.value.unscaled < 0n
    ? refused(`a minimum reclaim must not be negative, and ${text} is; to disable it, write "0"`)
    : parsed({ quantity: quantityToInteger(quantity.value) });
}

function withPercentage(share: Parsed<number>): Parsed<Amount> {
  return share.ok ? parsed({ percentage: share.value }) : share;
}

/**
 * Copies every hard memory.available threshold to allocatableMemory.available, as the kubelet does if it enforces allocatable on
 * pods (eviction: addAllocatableThresholds). This includes soft thresholds with a grace period of 0s, which were read as hard.
 */
export function allocatableCopies(thresholds: readonly Threshold[]): readonly Threshold[] {
  return thresholds
    .filter(({ signal, type }) => signal === 'memory.available' && type === 'hard')
    .map((threshold) => ({
      ...threshold,
      id: threshold.id.replace('memory.available', 'allocatableMemory.available'),
      signal: 'allocatableMemory.available',
      derived: true,
    }));
}

/** By signal, hard before soft, amounts before percentages, then by size; a total order. */
export function sortThresholds(thresholds: readonly Threshold[]): readonly Threshold[] {
  return thresholds.toSorted(
    (a, b) =>
      compare(a.signal, b.signal) ||
      compare(a.type, b.type) ||
      compareAmounts(a.value, b.value) ||
      a.gracePeriodMs - b.gracePeriodMs ||
      Number(a.derived) - Number(b.derived) ||
      compare(a.id, b.id),
  );
}

function compareAmounts(a: Amount, b: Amount): number {
  if ('quantity' in a) return 'quantity' in b ? compare(a.quantity, b.quantity) : -1;
  return 'quantity' in b ? 1 : a.percentage - b.percentage;
}

function compare<T extends string | bigint>(a: T, b: T): number {
  return a < b ? -1 : Number(a > b);
}

/** Soft thresholds that can never act, since a hard one of the same signal is met no later. */
export function shadowedSoftThresholds(
  thresholds: readonly Threshold[],
  paths: ThresholdPaths,
): readonly ConfigProblem[] {
  return thresholds
    .filter(({ type }) => type === 'soft')
    .filter((soft) =>
      thresholds.some(
        (hard) => hard.type === 'hard' && hard.signal === soft.signal && covers(hard.value, soft.value),
      ),
    )
    .map(({ signal }) => ({
      path: [...paths.soft, signal],
      message:
        'never triggers, because the hard threshold is at least as high; raise the soft threshold or lower the hard one',
    }));
}

function covers(hard: Amount, soft: Amount): boolean {
  if ('quantity' in hard) return 'quantity' in soft && hard.quantity >= soft.quantity;
  return 'percentage' in soft && hard.percentage >= soft.percentage;
}
