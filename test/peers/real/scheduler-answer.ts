import type { SchedulerAnswer } from '../case.ts';
import type { ComponentLog, LogEntry } from './component-log.ts';

/** The verbosity at which the scheduler logs what is read here. */
export const SCHEDULER_VMODULE = 'schedule_one=10,eventhandlers=4,preemption=5,default_preemption=5';

const ATTEMPT = 'Attempting to schedule pod';
const BOUND = 'Successfully bound pod to node';
const UNSCHEDULABLE = 'Unable to schedule pod; no fit; waiting';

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
    const totals = logged("Calculated node's final score for pod");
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
  for (const { node = '', pod: victim = '' } of logged('Pod is a potential preemption victim on node')) {
    victims[node] = [...(victims[node] ?? []), victim].sort();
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

function cycleOf(entries: readonly LogEntry[], pod: string): readonly LogEntry[] {
  const start = entries.findIndex(({ message, fields }) => message === ATTEMPT && fields['pod'] === pod);
  const end = entries.findIndex(({ message }, index) => index > start && message === ATTEMPT);
  return entries.slice(start, end < 0 ? undefined : end);
}
