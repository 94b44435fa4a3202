import type { Manifest, SchedulerAnswer } from '../case.ts';
import type { ComponentLog, LogEntry } from './component-log.ts';

/** The verbosity at which the scheduler logs what is read here. */
export const SCHEDULER_VMODULE =
  'schedule_one=10,schedule_one_podgroup=3,eventhandlers=4,preemption=5,default_preemption=5,executor=2';

export const ATTEMPT = 'Attempting to schedule pod';
export const BOUND = 'Successfully bound pod to node';
export const FINAL_SCORE = "Calculated node's final score for pod";
export const UNSCHEDULABLE = 'Unable to schedule pod; no fit; waiting';
/** From 1.37 on it is the second, since a group may be preempted as a whole. */
const POSSIBLE_VICTIMS = [
  'Pod is a potential preemption victim on node',
  'Pods are potential preemption victims on node',
];

/** Waits for the first attempt to schedule a pod. Only the log has the scores, and the victims on nodes that lost. */
export async function firstAttempt(log: ComponentLog, pod: string): Promise<SchedulerAnswer> {
  const last = await log.find(
    `the result for ${pod}`,
    ({ message, fields }) => fields['pod'] === pod && [BOUND, UNSCHEDULABLE].includes(message),
  );
  const cycle = cycleOf(log.entries, pod);
  const logged = (wanted: string): LogEntry['fields'][] =>
    cycle.filter(({ message }) => message === wanted).map(({ fields }) => fields);
  if (last.message === BOUND) {
    const totals = logged(FINAL_SCORE);
    const parts = (name: string): string[] =>
      logged('Plugin scored node for pod').flatMap(({ node, plugin = '', score = '' }) =>
        node === name ? [`${plugin} ${score}`] : [],
      );
    return {
      outcome: 'not-needed',
      nodes: [last.fields['node'] ?? ''],
      victims: {},
      scores: Object.fromEntries(totals.map(({ node = '', score }) => [node, Number(score)])),
      details: totals.map(({ node = '' }) => `${node}: ${parts(node).join(', ')}`),
    };
  }
  const victims: Record<string, string[]> = {};
  for (const { fields } of cycle.filter(({ message }) => POSSIBLE_VICTIMS.includes(message))) {
    const { node = '', pod: victim = '', pods } = fields;
    victims[node] = [...(victims[node] ?? []), ...(pods === undefined ? [victim] : namesIn(pods))].sort();
  }
  const nodes = logged('the target node for the preemption is determined').map(({ node = '' }) => node);
  const failure = logged('Pod is not eligible for preemption').length > 0 ? 'not-eligible' : 'no-candidate';
  return {
    outcome: nodes.length > 0 ? 'planned' : failure,
    nodes,
    victims,
    details: [last.fields['err'] ?? ''],
  };
}

function namesIn(list: string): readonly string[] {
  return (JSON.parse(list) as Manifest['metadata'][]).map(
    ({ namespace = '', name }) => `${namespace}/${name}`,
  );
}

function cycleOf(entries: readonly LogEntry[], pod: string): readonly LogEntry[] {
  const start = entries.findIndex(({ message, fields }) => message === ATTEMPT && fields['pod'] === pod);
  const end = entries.findIndex(({ message }, index) => index > start && message.startsWith(ATTEMPT));
  return entries.slice(start, end < 0 ? undefined : end);
}
