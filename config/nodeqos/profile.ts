// A profile changes defaults and nothing else. Throttling and the reservation policy also depend on the kubelet's
// configuration, so config/policy.ts resolves those two.
import type { Fault, TextFile } from '../finding.ts';
import { asRecord, type PlainRecord, valueAt } from '../text/plain-value.ts';
import { forecastHasTicks, pointlessPolling } from './consistency.ts';
import type { NodeQosDocument } from './schema.ts';
import type { Profile } from './settings.ts';

/** The defaults of `protect`, by section and key. */
export const PROTECT = {
  memoryQos: { reservationPolicy: 'TieredReservation', protection: 'safe', throttlingFactor: 0.9 },
  stuckContainers: { mode: 'enforce' },
  eviction: { availability: 'honest', withinRequests: 'never' },
  loop: { pollMemory: true },
  forecast: { announce: true },
} as const;

/** `--profile` as a last drop-in. So it wins over every file, outlasts a reload, and is kept in a capture. */
export function profileOption(profile: Profile): TextFile {
  return { file: '--profile', text: `profile: ${profile}\n` };
}

/**
 * The document with its profile's defaults for the keys that are not in `stated`. A default that other settings rule out
 * is left away, so that a profile never makes a valid configuration invalid.
 */
export function withProfile(document: NodeQosDocument, stated: PlainRecord): NodeQosDocument {
  if (document.profile !== 'protect') return document;
  const section = <Name extends keyof typeof PROTECT>(
    name: Name,
    defaults: Partial<NodeQosDocument[Name]>,
  ): NodeQosDocument[Name] => ({
    ...document[name],
    ...Object.fromEntries(Object.entries(defaults).filter(([key]) => !isStated(stated, name, key))),
  });
  return {
    ...document,
    memoryQos: section('memoryQos', { protection: PROTECT.memoryQos.protection }),
    eviction: section('eviction', PROTECT.eviction),
    loop: section('loop', pointlessPolling(document) === undefined ? PROTECT.loop : {}),
    forecast: section('forecast', forecastHasTicks(document) ? PROTECT.forecast : {}),
  };
}

function isStated(stated: PlainRecord, section: string, key: string): boolean {
  return valueAt(asRecord(stated[section]), key) !== undefined;
}

/** Stated keys that take away what makes `protect` harmless. Earlier releases shipped a nodeqos.yaml that states them. */
export function halfProfileFaults(document: NodeQosDocument, stated: PlainRecord): readonly Fault[] {
  if (document.profile !== 'protect' || !document.memoryQos.enabled) return [];
  return [...layoutFaults(document), ...reliefFaults(document, stated)];
}

function layoutFaults({ memoryQos }: NodeQosDocument): readonly Fault[] {
  if (memoryQos.protection === 'safe' || memoryQos.reservationPolicy === 'None') return [];
  const message =
    "profile protect turns on no protection with the kubelet's layout, which can get a pod OOM-killed; delete this line";
  return [{ path: ['memoryQos', 'protection'], message }];
}

function reliefFaults(
  { stuckContainers, memoryQos }: NodeQosDocument,
  stated: PlainRecord,
): readonly Fault[] {
  const mode =
    memoryQos.throttlingFactor === undefined
      ? 'profile protect turns on no throttling without relief, since a container can hang under memory.high; delete this line'
      : 'memoryQos.throttlingFactor throttles, and without relief a container can hang under memory.high; delete this line';
  const slower =
    'slows down the relief that profile protect relies on, so a container can stall under memory.high; delete this line';
  return Object.entries({
    ...(stuckContainers.mode === PROTECT.stuckContainers.mode ? {} : { mode }),
    after: slower,
    step: slower,
  })
    .filter(([key]) => isStated(stated, 'stuckContainers', key))
    .map(([key, message]) => ({ path: ['stuckContainers', key], message }));
}
