import { oomFigureSentences } from '../decide/explain/oom-figures.ts';
import { podName } from '../decide/pods/pod.ts';
import type { OomKill } from '../model/agent-event.ts';
import { withoutFullStop } from '../text/sentences.ts';

/** An OOM kill with its figures, for the log and for an Event. */
export function oomText(kill: OomKill): string {
  return withoutFullStop([`${victimText(kill)}.`, ...oomFigureSentences(kill)].join(' '));
}

function victimText({ processes, pod, container, cgroup, isInferred }: OomKill): string {
  const killed = `the kernel's OOM killer killed ${processes === 1 ? '1 process' : `${processes} processes`}`;
  if (pod === undefined) return `${killed} of an unknown pod in ${cgroup}`;
  const inferred = isInferred ? ' (inferred: no other has ended)' : '';
  return `${killed} of ${podName(pod)}, ${container === undefined ? 'in an unknown container' : `container ${container}`}${inferred}`;
}
