// A profile changes defaults and nothing else. The reservation policy also depends on the kubelet's configuration, so
// config/policy.ts resolves it.
import type { ConfigProblem, TextFile } from '../diagnostic.ts';
import { asRecord, type PlainRecord, valueAt } from '../text/plain-value.ts';
import { forecastHasTicks, pointlessPolling } from './consistency.ts';
import type { Profile } from './profile-names.ts';
import type { NodeQosDocument } from './schema.ts';
import type { NodeQosSettings } from './settings.ts';

/**
 * The defaults wherever nodeqos may evict on its own account. Page cache counts as available, since evicting a pod does not free it,
 * and pods within their requests are left to the kubelet or the OOM killer.
 */
const CAUTIOUS = { availability: 'honest', withinRequests: 'never' } as const;

/** The cautious defaults that no file overrides. Every profile has them on a node that is not a kubelet's. */
export type DefaultsWithoutKubelet = Partial<typeof CAUTIOUS>;

/** The defaults of `protect`, by section and key. */
export const PROTECT = {
  memoryQos: { reservationPolicy: 'Soft', protection: 'safe' },
  stuckContainers: { mode: 'enforce' },
  eviction: { ...CAUTIOUS, alongsideKubelet: 'act' },
  loop: { pollMemory: true },
  forecast: { announce: true },
} as const;

/** Turns `--profile` into a last drop-in, so that it wins over every file, outlasts a reload, and is kept in a capture. */
export function profileOption(profile: Profile): TextFile {
  return { file: '--profile', text: `profile: ${profile}\n` };
}

/**
 * Applies the defaults that depend on the profile and on other settings, to the keys that are not in `explicit`. A default that
 * other settings rule out is omitted, so that a profile never makes a valid configuration invalid.
 */
export function withProfile(document: NodeQosDocument, explicit: PlainRecord): NodeQosDocument {
  const section = <Name extends keyof typeof PROTECT>(
    name: Name,
    defaults: Partial<NodeQosDocument[Name]>,
  ): NodeQosDocument[Name] => ({ ...document[name], ...unstated(defaults, explicit, name) });
  const loop = section('loop', { pollMemory: pointlessPolling(document) === undefined });
  if (document.profile !== 'protect') {
    const acts = document.eviction.alongsideKubelet === 'act';
    return { ...document, loop, eviction: section('eviction', acts ? CAUTIOUS : {}) };
  }
  return {
    ...document,
    memoryQos: section('memoryQos', { protection: PROTECT.memoryQos.protection }),
    eviction: section('eviction', PROTECT.eviction),
    loop,
    forecast: section('forecast', forecastHasTicks(document) ? PROTECT.forecast : {}),
  };
}

export function defaultsWithoutKubelet(explicit: PlainRecord): DefaultsWithoutKubelet {
  return unstated(CAUTIOUS, explicit, 'eviction');
}

/** The settings that are in force on a node, which its files alone cannot tell. */
export function settingsOnNode(
  settings: NodeQosSettings,
  withoutKubelet: DefaultsWithoutKubelet | undefined,
  hasKubelet: boolean,
): NodeQosSettings {
  return hasKubelet ? settings : { ...settings, eviction: { ...settings.eviction, ...withoutKubelet } };
}

/**
 * Whether `eviction.alongsideKubelet` is left at `act`, the default of `protect`. That default never keeps the agent from
 * starting.
 */
export function actsByProfile({ profile }: NodeQosDocument, explicit: PlainRecord): boolean {
  return profile === 'protect' && !isExplicit(explicit, 'eviction', 'alongsideKubelet');
}

function unstated<T extends object>(defaults: T, explicit: PlainRecord, section: string): Partial<T> {
  const entries = Object.entries(defaults).filter(([key]) => !isExplicit(explicit, section, key));
  return Object.fromEntries(entries) as Partial<T>;
}

function isExplicit(explicit: PlainRecord, section: string, key: string): boolean {
  return valueAt(asRecord(explicit[section]), key) !== undefined;
}

/**
 * Warns of explicit keys that turn off a part or a safeguard of `protect`. Earlier releases shipped a nodeqos.yaml that sets
 * them.
 */
export function weakenedProfileProblems(
  document: NodeQosDocument,
  explicit: PlainRecord,
): readonly ConfigProblem[] {
  if (document.profile !== 'protect') return [];
  if (!document.memoryQos.enabled) return evictionProblems(document);
  return [...layoutProblems(document), ...evictionProblems(document), ...reliefProblems(document, explicit)];
}

/**
 * Warns of settings that turn off the profile's evictions, unless `evictor: dry` asks for that on purpose, as the Helm chart
 * does.
 */
function evictionProblems({ eviction }: NodeQosDocument): readonly ConfigProblem[] {
  if (eviction.evictor === 'dry') return [];
  const remedy = 'delete this line, or set eviction.evictor: dry if that is what you want';
  if (!eviction.enabled)
    return [
      { path: ['eviction', 'enabled'], message: `disables the protect profile's evictions; ${remedy}` },
    ];
  if (
    eviction.thresholds !== undefined &&
    !/memory\.available/i.test(
      Object.keys({ ...eviction.thresholds.hard, ...eviction.thresholds.soft }).join(),
    )
  ) {
    const message =
      "disables the protect profile's memory evictions, since it replaces all thresholds; add one for memory.available";
    return [{ path: ['eviction', 'thresholds'], message }];
  }
  const message = `disables the protect profile's evictions wherever a kubelet runs; ${remedy}`;
  return eviction.alongsideKubelet === 'observe' ? [{ path: ['eviction', 'alongsideKubelet'], message }] : [];
}

function layoutProblems({ memoryQos }: NodeQosDocument): readonly ConfigProblem[] {
  if (memoryQos.protection === 'safe' || memoryQos.reservationPolicy === 'None') return [];
  const message =
    memoryQos.reservationPolicy === 'Soft'
      ? "with the kubelet's layout, unused requests protect the page cache of other pods, and the system's services get no protection; delete this line"
      : "the protect profile does not enable protection with the kubelet's layout, because that layout can get a pod OOM-killed; delete this line";
  return [{ path: ['memoryQos', 'protection'], message }];
}

function reliefProblems(
  { stuckContainers, memoryQos }: NodeQosDocument,
  explicit: PlainRecord,
): readonly ConfigProblem[] {
  const mode =
    memoryQos.throttlingFactor === undefined
      ? 'stops the protect profile from raising memory.high, so a throttled container can hang; delete this line'
      : 'stops nodeqos from raising the memory.high that memoryQos.throttlingFactor sets, so a throttled container can hang; delete this line';
  const slower =
    'makes the protect profile raise memory.high more slowly, so a throttled container can stall; delete this line';
  return Object.entries({
    ...(stuckContainers.mode === PROTECT.stuckContainers.mode ? {} : { mode }),
    after: slower,
    step: slower,
  })
    .filter(([key]) => isExplicit(explicit, 'stuckContainers', key))
    .map(([key, message]) => ({ path: ['stuckContainers', key], message }));
}
