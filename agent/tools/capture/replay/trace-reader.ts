import { asAllocated } from '#agent/decide/pods/allocated.ts';
import { withGroupPriority } from '#agent/decide/pods/group-priority.ts';
import type { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { areSamePods } from '#agent/decide/pods/pod.ts';
import { podsOfNode } from '#agent/decide/pods/pods-of-node.ts';
import { MEMORY_DETAILS, type MemoryDetails, type Readings, type SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod, UsageByUid } from '#agent/model/pod.ts';
import { InvalidFieldError, ObjectFields, SharedAmounts, shown } from '#agent/observe/files/fields.ts';
import { PodGroupCollector } from '#agent/observe/pods/pod-groups.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import { signedInteger } from '#agent/observe/summary/summary-fields.ts';
import { instantOf } from '#agent/text/instant.ts';
import { cacheKey } from '#agent/text/json-text.ts';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import { isSignal, type Signal } from '#config/signal.ts';
import { parseJson, readDocuments } from '#config/text/document.ts';
import { isJsonTooDeep } from '#config/text/json-list.ts';
import { asRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { DEEPEST_LEVEL, formatPath, isDeeperThan, TOO_DEEP } from '#config/text/position.ts';
import { readUsage, splitOffUsage } from './trace-usage.ts';

/** Either an observation, or an error message with the file, the line and, if it is known, the column. */
export type TraceReading =
  | { readonly ok: true; readonly value: Observation }
  | {
      readonly ok: false;
      readonly message: string;
      /** `file:line`. */
      readonly place: string;
      /** Whether the line is invalid JSON, as a truncated line is. */
      readonly isInvalidJson: boolean;
    };

export interface TraceReaderOptions {
  /** Selects the pods if the trace names several nodes. */
  readonly nodeName?: string;
  /** Receives non-fatal problems of the trace. */
  readonly warn: (message: string) => void;
}

/**
 * Reads the lines of a trace in order. Pods and usage that a line omits carry over from the previous one. Unchanged pods
 * keep their object identity, so results cached for them stay valid. Unknown fields are ignored.
 */
export class TraceReader {
  readonly #file: string;
  readonly #options: TraceReaderOptions;
  #lastMs: number | undefined;
  #podsByText: ReadonlyMap<string, Pod> = new Map();
  /** undefined until a line of the trace lists the pods. */
  #pods: readonly Pod[] | undefined;
  #usage: UsageByUid | undefined;

  constructor(file: string, options: TraceReaderOptions) {
    this.#file = file;
    this.#options = options;
  }

  /** Reads the next line. `number` is its 1-based line number. */
  read(line: string, number: number): TraceReading {
    const text = number === 1 && line.startsWith('\ufeff') ? line.slice(1) : line;
    const split = splitOffUsage(text);
    const value = split?.rest ?? parseJson(text);
    if (value === undefined) {
      const isTooDeep = isJsonTooDeep(text);
      return this.#refused({ path: '', message: isTooDeep ? TOO_DEEP : NO_JSON }, number, !isTooDeep);
    }
    try {
      return { ok: true, value: this.#observation(value, split?.usage) };
    } catch (error) {
      if (!(error instanceof InvalidFieldError)) throw error;
      const path = formatPath(error.path);
      return this.#refused({ ...columnOf(text, error), path, message: error.message }, number, false);
    }
  }

  /** Warns if no line so far has listed the pods. */
  warnIfWithoutPods(): void {
    if (this.#pods === undefined) this.#options.warn(`${this.#file}: ${NO_PODS_YET}`);
  }

  #refused(
    diagnostic: Omit<Diagnostic, 'file' | 'line'>,
    line: number,
    isInvalidJson: boolean,
  ): TraceReading {
    const message = formatDiagnostic({ file: this.#file, line, ...diagnostic });
    return { ok: false, message, place: `${this.#file}:${line}`, isInvalidJson };
  }

  #observation(value: PlainValue, usage: UsageByUid | undefined): Observation {
    const fields = new ObjectFields(value);
    const record = asRecord(value);
    const atMs = timeOf(valueAt(record, 'atMs'), ['atMs']);
    if (atMs === undefined && fields.has('time') && fields.has('kind'))
      throw new InvalidFieldError(
        [],
        'this is an audit log, not a trace or a capture; give it to nodeqos explain POD --audit-log',
      );
    if (atMs === undefined) throw new InvalidFieldError(['atMs'], 'the time of the observation is missing');
    const last = this.#lastMs;
    if (last !== undefined && atMs < last)
      throw new InvalidFieldError(['atMs'], timeReversalText(last, atMs));
    const readings = this.#readings(fields.map('signals'), asRecord(valueAt(record, 'signals')));
    if (fields.has('pods')) this.#readPods(fields.items('pods'), fields.items('podGroups'));
    if (usage !== undefined) this.#usage = usage;
    else if (fields.has('usage')) this.#usage = readUsage(valueAt(record, 'usage'));
    if (this.#usage !== undefined) this.warnIfWithoutPods();
    const podsAgeMs = timeOf(valueAt(record, 'podsAgeMs'), ['podsAgeMs']);
    const unlistedPods = signedInteger(valueAt(record, 'unlistedPods') ?? null);
    this.#lastMs = atMs;
    return {
      atMs,
      wallMs: wallMsOf(valueAt(record, 'time')),
      readings,
      pods: this.#pods ?? NO_PODS,
      podsAgeMs,
      ...(unlistedPods === undefined ? {} : { unlistedPods: Number(unlistedPods) }),
      ...nodeOf(asRecord(valueAt(record, 'node'))),
      usage: this.#usage,
      layout: 'single',
    };
  }

  #readings(signals: ObjectFields, record: ReturnType<typeof asRecord>): Readings {
    const readings = new Map<Signal, SignalReading>();
    for (const name of signals.keys()) {
      if (!isSignal(name)) {
        this.#options.warn(`${this.#file}: ${UNKNOWN_SIGNALS}`);
      } else if (signals.has(name)) {
        readings.set(name, readingOf(asRecord(valueAt(record, name)), signals.map(name).path));
      }
    }
    return readings;
  }

  /** Throws InvalidFieldError for a pod that is rejected, for pods of several nodes and for a UID that occurs twice. */
  #readPods(items: readonly PlainValue[], groups: readonly PlainValue[]): void {
    const tree = groupsOf(groups);
    const groupsKey = groups.length === 0 ? '' : cacheKey(groups);
    const amounts = new SharedAmounts();
    const byText = new Map<string, Pod>();
    const pods = items.map((item, index) => {
      if (isDeeperThan(item, DEEPEST_LEVEL)) throw new InvalidFieldError(['pods', index], TOO_DEEP);
      const text = `${cacheKey(item)}${groupsKey}`;
      const pod =
        byText.get(text) ??
        this.#podsByText.get(text) ??
        withGroupPriority(podOf(item, index, amounts), tree);
      byText.set(text, pod);
      return pod;
    });
    const counted = podsOfNode(pods, this.#options.nodeName);
    if (!counted.ok) throw new InvalidFieldError(['pods'], counted.message);
    for (const { message } of counted.value.warnings) this.#options.warn(message);
    this.#podsByText = byText;
    const known = this.#pods ?? NO_PODS;
    this.#pods = areSamePods(known, counted.value.pods) ? known : counted.value.pods;
  }
}

const NO_JSON = 'is not JSON; a trace has one observation per line, as nodeqos record writes it';
const NO_PODS: readonly Pod[] = [];
const NO_PODS_YET =
  'begins without a list of pods, so none can be evicted until a line has one; when you cut a trace, start at a line with "pods"';
const UNKNOWN_SIGNALS = 'has signals that nodeqos does not know; they are ignored';

function nodeOf(record: ReturnType<typeof asRecord>): Pick<Observation, 'node'> {
  const hasKubelet = valueAt(record, 'hasKubelet');
  if (typeof hasKubelet !== 'boolean') return {};
  const kernelBytes = signedInteger(valueAt(record, 'kernelBytes') ?? null);
  return { node: kernelBytes === undefined ? { hasKubelet } : { hasKubelet, kernelBytes } };
}

/** The wall-clock time is only a label, so an unparsable one is ignored. */
function wallMsOf(time: PlainValue | undefined): number | undefined {
  const nanoseconds = typeof time === 'string' ? instantOf(time) : undefined;
  return nanoseconds === undefined ? undefined : Number(nanoseconds / 1_000_000n);
}

function timeReversalText(last: number, atMs: number): string {
  return `time steps back from ${last} to ${atMs}; a trace must come from one boot of one machine, in time order`;
}

function podOf(item: PlainValue, index: number, amounts: SharedAmounts): Pod {
  const pod = readPod(item, amounts);
  if (!pod.ok) throw new InvalidFieldError(['pods', index, ...pod.path], pod.message);
  return asAllocated(pod.value);
}

/** Reads the pod groups that one line of the trace lists. Throws InvalidFieldError. */
function groupsOf(items: readonly PlainValue[]): GroupTree {
  const groups = new PodGroupCollector();
  items.forEach((value, index) => {
    if (isDeeperThan(value, DEEPEST_LEVEL)) throw new InvalidFieldError(['podGroups', index], TOO_DEEP);
    const kind = new ObjectFields(value, ['podGroups', index]).text('kind') ?? '';
    groups.add({ kind, value, path: ['podGroups', index] });
  });
  return groups.tree([]).value;
}

/** Reads a number that wrapped around 2^64 as negative, as the kubelet does. */
function readingOf(record: ReturnType<typeof asRecord>, path: InvalidFieldError['path']): SignalReading {
  const amount = (key: 'available' | 'capacity' | keyof MemoryDetails): bigint => {
    const value = valueAt(record, key) ?? null;
    const integer = signedInteger(value);
    if (integer !== undefined) return integer;
    const found = value === null ? 'it is missing' : `found ${shown(value)}`;
    throw new InvalidFieldError([...path, key], `expected a whole number of bytes or counts, ${found}`);
  };
  const atMs = timeOf(valueAt(record, 'atMs'), [...path, 'atMs']);
  const details: { -readonly [K in keyof MemoryDetails]: bigint } = {};
  for (const key of MEMORY_DETAILS) if (valueAt(record, key) !== undefined) details[key] = amount(key);
  return {
    available: amount('available'),
    capacity: amount('capacity'),
    ...details,
    atMs,
    source: 'the trace',
  };
}

/** Milliseconds, possibly fractional; undefined if the field is absent. */
function timeOf(value: PlainValue | undefined, path: InvalidFieldError['path']): number | undefined {
  if (value === undefined || value === null) return undefined;
  const atMs = typeof value === 'bigint' ? Number(value) : value;
  if (typeof atMs === 'number' && Number.isFinite(atMs)) return atMs;
  throw new InvalidFieldError(path, `expected a number of milliseconds, found ${shown(value)}`);
}

/** The problem's column, computed only on error. */
function columnOf(text: string, { path }: InvalidFieldError): { readonly column?: number } {
  const reading = readDocuments({ file: '', text });
  const place = 'diagnostic' in reading ? undefined : reading.documents[0]?.positionOf(path);
  return place === undefined ? {} : { column: place.column };
}
