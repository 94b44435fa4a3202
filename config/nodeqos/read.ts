import type { z } from 'zod';
import { API_VERSION } from '../api-version.ts';
import {
  allocatableCopies,
  readThresholds,
  sortThresholds,
  type ThresholdPaths,
  type ThresholdReading,
} from '../eviction/thresholds.ts';
import type { Fault, Finding, TextFile } from '../finding.ts';
import { findingIn, mergePatch, positionIn, readSource, type Source, sortFindings } from '../source.ts';
import { defined } from '../text/defined.ts';
import {
  asList,
  asRecord,
  type PlainRecord,
  type PlainValue,
  typeName,
  valueAt,
} from '../text/plain-value.ts';
import { formatPath, type KeyPath } from '../text/position.ts';
import { actFaults, actWarnings, conflictingSettings, ineffectiveSettings } from './consistency.ts';
import { mitigationSettings } from './mitigation-settings.ts';
import { overrideSettings } from './overrides-schema.ts';
import { actsByProfile, halfProfileFaults, PROTECT, withProfile } from './profile.ts';
import { KIND, NODEQOS_SCHEMA, type NodeQosDocument } from './schema.ts';
import type { NodeQosSettings } from './settings.ts';
import { unknownKeyRemedy } from './unknown-key.ts';

export interface NodeQosReading {
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
  /** Present if and only if there are no errors. */
  readonly settings?: NodeQosSettings;
  /** The stated keys among those that the profile has a default for; absent under `kubelet`, which has none. */
  readonly statedAt?: StatedAt;
}

/** Where keys are stated, by their path such as `loop.pollMemory`. */
export type StatedAt = ReadonlyMap<string, { readonly file: string; readonly line: number }>;

const IDENTITY = { apiVersion: API_VERSION, kind: KIND };

/**
 * Reads nodeqos' own configuration: the main file and its drop-ins in the order given, merged as merge patches (maps by
 * key, lists whole, null deletes). Every key has a default, so no file at all is fine; unknown and duplicate keys are
 * errors. A drop-in may leave out apiVersion and kind.
 */
export function readNodeQosConfiguration(
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
): NodeQosReading {
  const errors: Finding[] = [];
  const warnings: Finding[] = [];
  const inputs = [...(main === undefined ? [] : [main]), ...dropIns];
  const sources = inputs
    .map((input) => openSource(input, input === main ? 'needed' : 'optional', { errors, warnings }))
    .filter((source) => source !== undefined);
  const stated = sources.reduce<PlainRecord>((record, source) => mergePatch(record, source.record), {
    ...IDENTITY,
  });
  const result = derive(stated);
  const files = inputs.map(({ file }) => file);
  errors.push(...result.errors.map((fault) => findingIn(sources, fault)));
  warnings.push(...result.warnings.map((fault) => findingIn(sources, fault)));
  const sorted = { errors: sortFindings(errors, files), warnings: sortFindings(warnings, files) };
  const { settings } = result;
  if (settings === undefined || errors.length > 0) return sorted;
  const statedAt = settings.profile === 'protect' ? profileKeysIn(sources, stated) : undefined;
  return { ...sorted, settings, ...defined({ statedAt }) };
}

/**
 * For undoing nodeqos' work while its configuration is invalid: the defaults, with those stated keys that say where and how it
 * has written. `isGuess`: a file or its stateDir could not be read.
 */
export function salvagedSettings(
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
): {
  readonly settings: NodeQosSettings;
  readonly isGuess: boolean;
} {
  const files = main === undefined ? dropIns : [main, ...dropIns];
  const sources = files.flatMap(
    (file) => openSource(file, file === main ? 'needed' : 'optional', { errors: [], warnings: [] }) ?? [],
  );
  const stated = sources.reduce<PlainRecord>((record, source) => mergePatch(record, source.record), {});
  const patches: readonly PlainRecord[] = [
    { stateDir: valueIn(stated, ['stateDir']) ?? null },
    { mode: valueIn(stated, ['mode']) ?? null },
    { memoryQos: { writer: valueIn(stated, ['memoryQos', 'writer']) ?? null } },
    { kubeletConfiguration: valueIn(stated, ['kubeletConfiguration']) ?? null },
  ];
  const kept = patches.filter(
    (patch) => NODEQOS_SCHEMA.safeParse(mergePatch(IDENTITY, patch), { jitless: true }).success,
  );
  const document = NODEQOS_SCHEMA.parse(kept.reduce<PlainRecord>(mergePatch, IDENTITY), { jitless: true });
  return {
    settings: settingsOf(document, undefined, false),
    isGuess: sources.length < files.length || !kept.some((patch) => 'stateDir' in patch),
  };
}

function profileKeysIn(sources: readonly Source[], stated: PlainRecord): StatedAt {
  const paths = Object.entries(PROTECT).flatMap(([section, keys]) =>
    Object.keys(keys).map((key) => [section, key]),
  );
  return new Map(
    paths.flatMap((path) => {
      // A drop-in may have deleted the key with null.
      const place = valueIn(stated, path) === undefined ? undefined : positionIn(sources, path);
      return place === undefined ? [] : [[formatPath(path), { file: place.file, line: place.line }] as const];
    }),
  );
}

function openSource(
  input: TextFile,
  identity: 'needed' | 'optional',
  sink: { readonly errors: Finding[]; readonly warnings: Finding[] },
): Source | undefined {
  const reading = readSource(input, IDENTITY, identity);
  if ('errors' in reading) {
    sink.errors.push(...reading.errors);
    return undefined;
  }
  const { source } = reading;
  sink.warnings.push(...reading.warnings);
  for (const { path, line, column } of source.document.duplicates) {
    const message = 'appears twice; remove one';
    sink.errors.push({ file: source.file, line, column, path: formatPath(path), message });
  }
  return source;
}

interface Derived {
  readonly errors: readonly Fault[];
  readonly warnings: readonly Fault[];
  readonly settings?: NodeQosSettings;
}

const ANY_REMEDY = 'correct it or remove the key';

function derive(configuration: PlainRecord): Derived {
  // Generating a parser takes longer than this one parse.
  const result = NODEQOS_SCHEMA.safeParse(configuration, {
    jitless: true,
    // Applies where a schema has no remedy of its own.
    error: ({ code }) => (code === 'invalid_type' ? ANY_REMEDY : undefined),
  });
  if (!result.success) {
    return { errors: faultsOf(result.error.issues, configuration), warnings: [] };
  }
  const document = withProfile(result.data, configuration);
  const reading = thresholdsOf(document);
  const isActDefault = actsByProfile(document, configuration);
  const errors = [
    ...(reading?.errors ?? []),
    ...conflictingSettings(document),
    ...(isActDefault ? [] : actFaults(document)),
  ];
  const warnings = [
    ...(reading?.warnings ?? []),
    ...ineffectiveSettings(document),
    ...(isActDefault ? [] : actWarnings(document)),
    ...halfProfileFaults(document, configuration),
  ];
  return { errors, warnings, settings: settingsOf(document, reading, isActDefault) };
}

const PATHS: ThresholdPaths = {
  hard: ['eviction', 'thresholds', 'hard'],
  soft: ['eviction', 'thresholds', 'soft'],
  softGracePeriod: ['eviction', 'thresholds', 'softGracePeriod'],
  minimumReclaim: ['eviction', 'thresholds', 'minimumReclaim'],
};

function thresholdsOf({ eviction: { thresholds } }: NodeQosDocument): ThresholdReading | undefined {
  return thresholds === undefined
    ? undefined
    : readThresholds(
        {
          hard: thresholds.hard,
          soft: thresholds.soft,
          softGracePeriod: thresholds.softGracePeriod,
          minimumReclaim: thresholds.minimumReclaim,
        },
        PATHS,
      );
}

function settingsOf(
  document: NodeQosDocument,
  reading: ThresholdReading | undefined,
  isActDefault: boolean,
): NodeQosSettings {
  const { kubeletConfiguration, memoryQos, eviction, forecast, audit } = document;
  const { protected: guarded } = eviction;
  const thresholds =
    reading === undefined
      ? undefined
      : sortThresholds([...reading.thresholds, ...allocatableCopies(reading.thresholds)]);
  return {
    profile: document.profile,
    mode: document.mode,
    kubeletConfiguration: defined(kubeletConfiguration),
    pods: { source: document.pods.source, maxAgeMs: document.pods.maxAge },
    stats: document.stats,
    kubelet: withDeadlineMs(document.kubelet),
    api: withDeadlineMs(document.api),
    runtime: withDeadlineMs(document.runtime),
    memoryQos: defined(memoryQos),
    eviction: {
      enabled: eviction.enabled,
      ...defined({
        thresholds,
        pressureTransitionPeriodMs: eviction.pressureTransitionPeriod,
        maxPodGracePeriodSeconds: eviction.maxPodGracePeriodSeconds,
      }),
      availability: eviction.availability,
      swap: eviction.swap,
      stall: { share: eviction.stall.share, durationMs: eviction.stall.duration },
      lookaheadMs: eviction.lookahead,
      alongsideKubelet: eviction.alongsideKubelet,
      ...(isActDefault && { actsByProfile: true }),
      evictor: eviction.evictor,
      budgetRefused: eviction.budgetRefused,
      unmeasured: eviction.unmeasured,
      withinRequests: eviction.withinRequests,
      limits: {
        perMinute: eviction.limits.perMinute,
        perHour: eviction.limits.perHour,
        perOwner: eviction.limits.perOwner,
        ownerWindowMs: eviction.limits.ownerWindow,
      },
      groups: eviction.groups,
      protected: {
        namespaces: guarded.namespaces,
        labels: new Map(Object.entries(guarded.labels)),
        ...defined({ priorityAtLeast: guarded.priorityAtLeast }),
      },
      backOffMs: eviction.backOff,
    },
    ...defined({ overrides: overrideSettings(document.overrides) }),
    forecast: { announce: forecast.announce, horizonMs: forecast.horizon, windowMs: forecast.window },
    ...mitigationSettings(document),
    taints: defined(document.taints),
    loop: {
      intervalMs: document.loop.interval,
      minIntervalMs: document.loop.minInterval,
      pollMemory: document.loop.pollMemory,
    },
    listen: document.listen,
    page: document.page,
    stateDir: document.stateDir,
    audit: defined(audit),
    trace: document.trace,
    log: document.log,
  };
}

/** Renames `deadline` to `deadlineMs` in a client's settings. */
function withDeadlineMs<T extends { deadline: number }>({ deadline, ...rest }: T) {
  return { ...defined(rest), deadlineMs: deadline };
}

/** Converts zod issues into messages that name the value and a remedy. */
function faultsOf(issues: readonly z.core.$ZodIssue[], configuration: PlainRecord): readonly Fault[] {
  return issues.flatMap((issue): readonly Fault[] => {
    const path = issue.path.filter((part) => typeof part !== 'symbol');
    if (issue.code === 'unrecognized_keys') {
      return issue.keys.map((key) => ({
        path: [...path, key],
        message: `unknown key; ${unknownKeyRemedy(path, key)}`,
      }));
    }
    return [{ path, message: issueMessage(issue, valueIn(configuration, path)) }];
  });
}

function valueIn(configuration: PlainRecord, path: KeyPath): PlainValue | undefined {
  return path.reduce<PlainValue | undefined>(
    (value, part) => (typeof part === 'number' ? asList(value)?.[part] : valueAt(asRecord(value), part)),
    configuration,
  );
}

function issueMessage(issue: z.core.$ZodIssue, value: PlainValue | undefined): string {
  const got = value === undefined ? 'nothing' : `${typeName(value)}${shown(value)}`;
  switch (issue.code) {
    case 'invalid_type':
      return `expected ${EXPECTED[issue.expected] ?? issue.expected}, got ${got}; ${issue.message}`;
    case 'invalid_union':
      return `expected a quantity or a whole number, got ${got}; ${ANY_REMEDY}`;
    case 'invalid_value':
      return `got ${got}; write ${issue.values.map(String).join(' or ')}`;
    case 'too_small':
      return typeof value === 'string'
        ? issue.message
        : `got ${got}; write a number ${issue.inclusive === false ? 'above' : 'of at least'} ${String(issue.minimum)}`;
    case 'too_big':
      return `got ${got}; write a number of at most ${String(issue.maximum)}`;
    default:
      return issue.message;
  }
}

const EXPECTED: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  int: 'a whole number',
  boolean: 'a boolean',
  object: 'a map',
  record: 'a map',
  array: 'a list',
};

function shown(value: PlainValue): string {
  if (typeof value === 'string') {
    return ` ${JSON.stringify(value.slice(0, 60))}`;
  }
  return typeof value === 'object' ? '' : ` ${String(value)}`;
}
