import {
  type Ender,
  type Evidence,
  exitOf,
  isCgroupOf,
  type Measurement,
  measure,
  type RacePod,
} from '../race/evidence.ts';
import type { Entry } from './stories.ts';
import type { Story } from './story.ts';

export interface Death {
  /** A workload, since the pods of a Deployment have other names in each twin; or a cgroup outside the story's pods. */
  readonly of: string;
  readonly by: Ender;
  /** Why a pod failed that nobody ended, as its status says. */
  readonly why?: string;
}

interface Outcome extends Pick<Measurement, 'lowestMib' | 'records'> {
  readonly deaths: readonly Death[];
}

/** A line of the results file. */
export interface Result extends Entry, Outcome {
  /** Whether all that the story sets going came to its end in time. */
  readonly isPlayedOut: boolean;
  readonly hostLoad: number;
}

/** Who died in a run. `others` has every further pod that was seen, also those that came and went. */
export function outcomeOf({ steps = [] }: Story, evidence: Evidence): Outcome {
  const seen = [...evidence.actors, ...evidence.others];
  // How a deleted pod exits tells nothing, unless the kubelet had evicted it.
  const isTelling = ({ metadata, status }: RacePod): boolean =>
    metadata.deletionTimestamp === undefined || status.reason === 'Evicted';
  const { pods, oomKills, lowestMib, records } = measure({
    ...evidence,
    after: evidence.after.filter(isTelling),
  });
  const ofPods = pods.flatMap(({ name, endedBy }, index): readonly Death[] => {
    const of = seen[index]?.metadata.labels?.app ?? name;
    const isRemoved = endedBy === 'itself' && steps.some((step) => 'name' in step && step.name === of);
    if (endedBy === null || isRemoved) return [];
    const last = [...evidence.after, ...seen].find(({ metadata }) => metadata.name === name);
    return [
      { of, by: endedBy, why: endedBy === 'itself' && last !== undefined ? failureOf(last) : undefined },
    ];
  });
  const elsewhere = oomKills
    .filter((line) => !seen.some((pod) => isCgroupOf(pod, line)))
    .map((line): Death => ({ of: line.split(',')[0] ?? line, by: 'kernel' }));
  return { deaths: [...ofPods, ...elsewhere], lowestMib, records };
}

function failureOf(pod: RacePod): string {
  const { reason, message } = pod.status;
  const exit = exitOf(pod);
  const parts = [reason, message, exit?.reason, exit && `exit code ${exit.exitCode}`];
  return parts.filter((part) => part !== undefined).join(': ') || 'it was deleted';
}
