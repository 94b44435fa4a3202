// A profile changes defaults and nothing else. The reservation policy also depends on the kubelet's configuration, so
// config/policy.ts resolves it.
import type { ConfigProblem, TextFile } from '../diagnostic.ts';
import { asRecord, type PlainRecord, valueAt } from '../text/plain-value.ts';
import { forecastHasTicks, pointlessPolling } from './consistency.ts';
import type { Profile } from './profile-names.ts';
import type { NodeQosDocument } from './schema.ts';

/** Thresholds above the kubelet's are met by page cache alone, and the kubelet remains for pods within their requests. */
const BESIDE_KUBELET = { availability: 'honest', withinRequests: 'never' } as const;

/** The defaults of `protect`, by section and key. */
export const PROTECT = {
  memoryQos: { reservationPolicy: 'Soft', protection: 'safe' },
  stuckContainers: { mode: 'enforce' },
  eviction: { ...BESIDE_KUBELET, alongsideKubelet: 'act' },
  loop: { pollMemory: true },
  forecast: { announce: true },
} as const;

/** `--profile` as a last drop-in. So it wins over every file, outlasts a reload, and is kept in a capture. */
export function profileOption(profile: Profile): TextFile {
  return { file: '--profile', text: `profile: ${profile}\n` };
}

/**
 * The document with the defaults that follow from its profile and other settings, for the keys that are not in `stated`. A
 * default that other settings rule out is left away, so that a profile never makes a valid configuration invalid.
 */
export function withProfile(document: NodeQosDocument, stated: PlainRecord): NodeQosDocument {
  const section = <Name extends keyof typeof PROTECT>(
    name: Name,
    defaults: Partial<NodeQosDocument[Name]>,
  ): NodeQosDocument[Name] => ({
    ...document[name],
    ...Object.fromEntries(Object.entries(defaults).filter(([key]) => !isStated(stated, name, key))),
  });
  const loop = section('loop', { pollMemory: pointlessPolling(document) === undefined });
  if (document.profile !== 'protect') {
    const acts = document.eviction.alongsideKubelet === 'act';
    return { ...document, loop, eviction: section('eviction', acts ? BESIDE_KUBELET : {}) };
  }
  return {
    ...document,
    memoryQos: section('memoryQos', { protection: PROTECT.memoryQos.protection }),
    eviction: section('eviction', PROTECT.eviction),
    loop,
    forecast: section('forecast', forecastHasTicks(document) ? PROTECT.forecast : {}),
  };
}

/** Whether `alongsideKubelet: act` is only the profile's, which never keeps the agent from starting. */
export function actsByProfile({ profile }: NodeQosDocument, stated: PlainRecord): boolean {
  return profile === 'protect' && !isStated(stated, 'eviction', 'alongsideKubelet');
}

function isStated(stated: PlainRecord, section: string, key: string): boolean {
  return valueAt(asRecord(stated[section]), key) !== undefined;
}

/** Stated keys that take away what makes `protect` harmless. Earlier releases shipped a nodeqos.yaml that states them. */
export function halfProfileProblems(
  document: NodeQosDocument,
  stated: PlainRecord,
): readonly ConfigProblem[] {
  if (document.profile !== 'protect') return [];
  if (!document.memoryQos.enabled) return evictionProblems(document);
  return [...layoutProblems(document), ...evictionProblems(document), ...reliefProblems(document, stated)];
}

/** `evictor: dry` is the way to ask for that, and is what the chart states. */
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
  stated: PlainRecord,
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
    .filter(([key]) => isStated(stated, 'stuckContainers', key))
    .map(([key, message]) => ({ path: ['stuckContainers', key], message }));
}
