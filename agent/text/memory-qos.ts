// The state of Memory QoS in a few lines, as `status`, `doctor` and the page give it.

import type { KeepFreeState, MemoryQosSetup, MemoryQosSummary } from '../model/agent-state.ts';
import type { PageMemoryQos } from '../model/page.ts';
import type { KeepFreeLimit } from '../model/tick.ts';
import { limitedPodsText } from './flood-limit.ts';
import { humanBytes } from './human.ts';
import { LEFTOVER_REMEDY, leftoverText } from './leftover-values.ts';
import { reclaimedFromText } from './reclaimed-from.ts';
import { protectionText } from './rereads.ts';
import { truncatedList } from './sentences.ts';
import { labelOf } from './unrecognised.ts';

const KEEP_FREE_LIMITS: Readonly<Record<KeepFreeLimit, string>> = {
  'little-cache': 'there is too little unprotected page cache to reclaim',
  'unreachable-cache':
    'most page cache is in cgroups that the agent cannot reclaim from, such as the root cgroup',
  'unprotected-pods': "the pods' protection has not been written yet",
};

/** The summary as labelled lines, without the unknown ones. `isDryRun` is the mode of the running agent. */
export function memoryQosFacts(summary: MemoryQosSummary, isDryRun: boolean): PageMemoryQos['facts'] {
  const { setup, values, protected: amounts, leftover, keepFree } = summary;
  const texts = {
    'Memory QoS': setupText(setup),
    Protection: outcomeText(summary),
    Values: values && valuesText(values, isDryRun),
    [coveredTerm(summary, isDryRun)]:
      amounts &&
      `${humanBytes(amounts.podsBytes)} in pods and ${humanBytes(amounts.servicesBytes)} in system services`,
    'Left over': leftover && leftoverWithRemedy(leftover),
    'Kept free': keepFree && keptFreeText(keepFree),
    'Giving up page cache': keepFree?.reclaimedFrom && reclaimedFromText(keepFree.reclaimedFrom),
    'Flood limit': keepFree?.limitedPods && limitedPodsText(keepFree.limitedPods),
  };
  return Object.entries(texts).flatMap(([term, text]) => (text === undefined ? [] : { term, text }));
}

/** The memory that the values cover is not called "Protected" if they do not work, or if nodeqos does not maintain them. */
function coveredTerm({ setup, protection }: MemoryQosSummary, isDryRun: boolean): string {
  const isIneffective = protection?.state === 'not-in-force' || protection?.state === 'fails';
  return setup.enabled && !isDryRun && !isIneffective ? 'Protected' : 'Values cover';
}

function leftoverWithRemedy(leftover: NonNullable<MemoryQosSummary['leftover']>): string | undefined {
  const found = leftoverText(leftover);
  return found === undefined || 'error' in leftover
    ? found
    : `${found}. To restore the originals, ${LEFTOVER_REMEDY}`;
}

/** Beside a kubelet with Soft, the name of the protection would mislead: `safe` stays on, but changes no value of the pods. */
export function protectionSettingText(setup: Pick<MemoryQosSetup, 'protection' | 'kubeletSetsSums'>): string {
  return setup.kubeletSetsSums === true ? 'sums set by the kubelet' : `protection ${setup.protection}`;
}

function setupText(setup: MemoryQosSetup): string {
  const { enabled, reservationPolicy, throttlingFactor } = setup;
  return enabled
    ? `reservation policy ${reservationPolicy}, throttling factor ${throttlingFactor ?? 'none'}, ${protectionSettingText(setup)}`
    : 'off (memoryQos.enabled is false)';
}

function valuesText(
  { asPlanned, toWrite }: NonNullable<MemoryQosSummary['values']>,
  isDryRun: boolean,
): string {
  const pending = isDryRun ? 'would be written, but the agent is in dry-run' : 'still to be written';
  const rest = toWrite === 0 ? '' : `; ${toWrite} ${pending}`;
  return `${asPlanned} of ${asPlanned + toWrite} match the plan${rest}`;
}

function outcomeText({ protection, protected: amounts }: MemoryQosSummary): string | undefined {
  if (protection !== undefined) return protectionText(protection);
  return (amounts?.podsBytes ?? 0n) > 0n
    ? 'unknown; only a running agent can tell whether it holds'
    : undefined;
}

/** Describes the keep-free goal and the current free memory; undefined unless the agent keeps memory free. */
export function keptFreeText({
  keptBytes,
  freeBytes,
  limitedBy,
  boundPods,
}: KeepFreeState): string | undefined {
  if (keptBytes === undefined) return undefined;
  const goal = keptBytes === 0n ? 'nothing' : `up to ${humanBytes(keptBytes)} above the kernel's watermarks`;
  return [
    limitedBy === undefined ? goal : `${goal}, because ${labelOf(KEEP_FREE_LIMITS, limitedBy, 'of ')}`,
    ...(freeBytes === undefined ? [] : [`${humanBytes(freeBytes)} is free now`]),
    ...(boundPods === undefined
      ? []
      : [
          `this does not help pods that are pinned to one NUMA node, which can fill up while others have room: ${truncatedList(boundPods)}`,
        ]),
  ].join('; ');
}
