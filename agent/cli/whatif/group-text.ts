import { podName } from '../../decide/pods/pod.ts';
import { truncatedList } from '../../text/sentences.ts';
import type { CheaperPlacement, GroupPreemptionPlan, Shortfall } from '../../whatif/group/group-plan.ts';

/** A longer option is of no use on a terminal. */
const MAX_MEMBERS_TO_PRINT = 20;

/** The titled lists that only the plan of a group has. */
export function groupLists({
  cheaperPlacement,
  shortfalls = [],
}: GroupPreemptionPlan): readonly (readonly [title: string, items: readonly string[]])[] {
  return [
    [
      'A cheaper placement exists, but the scheduler does not search for one:',
      cheaperPlacement === undefined ? [] : cheaperLines(cheaperPlacement),
    ],
    ['Groups that miss their minimum:', shortfalls.map(shortfallText)],
  ];
}

function cheaperLines({ placement, victims }: CheaperPlacement): readonly string[] {
  const names = victims.map((pod) => `${podName(pod)} (priority ${pod.priority})`);
  return [
    placement.length > MAX_MEMBERS_TO_PRINT
      ? '-o json lists it as cheaperPlacement'
      : `--placement ${placement.map(({ name, node }) => `${name}=${node}`).join(',')}`,
    `it preempts ${names.length === 0 ? 'no pod' : truncatedList(names)}`,
  ];
}

function shortfallText(group: Shortfall): string {
  const { kind, scheduled, minimum, topologyKey } = group;
  const members = kind === 'PodGroup' ? 'pods' : 'child groups';
  const where = topologyKey === null ? '' : ` within one ${topologyKey}`;
  return `${kind} ${podName(group)}: ${scheduled} of the ${minimum} required ${members} would run${where}`;
}
