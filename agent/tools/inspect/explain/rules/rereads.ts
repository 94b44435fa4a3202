// Why a pod rereads its files, and the one remedy for that cause.

import { podName } from '#agent/decide/pods/pod.ts';
import { LEAST_REREAD_BYTES } from '#agent/decide/rereads/cause.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import { type ProtectionOutcome, REREAD_CAUSES, type RereadCause } from '#agent/model/rereads.ts';
import { humanBytes } from '#agent/text/human.ts';
import { CAUSE_LABELS, protectionText } from '#agent/text/rereads.ts';
import { listed } from '#agent/text/sentences.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';
import type { ExplainedCgroup } from './explain.ts';

/** What a container has reread since it started. The rest is known only to a running agent. */
export interface ContainerRereads {
  readonly container: string;
  readonly totalBytes: bigint;
  readonly bytesPerMinute?: number;
  readonly bytesByCause?: Readonly<Partial<Record<RereadCause, number>>>;
  /** That of its latest rereads. */
  readonly cause?: RereadCause;
}

export interface RereadContext {
  readonly pod: Pick<Pod, 'namespace' | 'name' | 'labels'>;
  readonly cgroups: readonly ExplainedCgroup[];
  /** Absent unless a running agent has answered. */
  readonly agentMode?: AgentMode;
  /** That agent's verdict. */
  readonly protection?: ProtectionOutcome;
}

/** Labels that name a workload. */
const NAME_LABELS = ['app.kubernetes.io/instance', 'app.kubernetes.io/name', 'app', 'k8s-app'];
/** Labels that a pod's replacement does not share. */
const PASSING_LABEL = /(?:-hash|pod-name|-index|-uid|job-name|-generation)$/;

/** For each container, how much it has reread, why, and what helps. */
export function rereadLines(all: readonly ContainerRereads[], context: RereadContext): readonly string[] {
  return all.flatMap((one) => [amountSentence(one), ...causeSentences(one, context)]);
}

function amountSentence({ container, totalBytes, bytesPerMinute }: ContainerRereads): string {
  const opening = `Container ${container} has reread ${humanBytes(totalBytes)} of page cache since it started`;
  if (bytesPerMinute === undefined) return `${opening}.`;
  return bytesPerMinute === 0
    ? `${opening}, but nothing in the last minute.`
    : `${opening}, and now rereads ${humanBytes(BigInt(bytesPerMinute))} a minute.`;
}

function causeSentences(rereads: ContainerRereads, context: RereadContext): readonly string[] {
  const { cause, bytesByCause = {} } = rereads;
  if (context.agentMode === undefined)
    return [
      'The cause is not known: the kernel does not record what took the cache, so only a running agent can tell.',
    ];
  if (cause === undefined)
    return [
      'The cause is not known: its cache was reclaimed before the agent started, before the container was protected, or over a day ago.',
    ];
  const earlier = REREAD_CAUSES.filter(
    (other) => other !== cause && (bytesByCause[other] ?? 0) >= LEAST_REREAD_BYTES,
  ).map(
    (other) => `${humanBytes(BigInt(bytesByCause[other] ?? 0))} that was reclaimed ${CAUSE_LABELS[other]}`,
  );
  return [
    `Its cache was reclaimed ${CAUSE_LABELS[cause]}. ${remedy(cause, rereads.container, context)}`,
    ...(earlier.length === 0 ? [] : [`Earlier it reread ${listed(earlier)}.`]),
  ];
}

function remedy(cause: RereadCause, container: string, context: RereadContext): string {
  const cgroups = context.cgroups.filter((one) => one.container === null || one.container === container);
  switch (cause) {
    case 'limit':
      return 'Raise its memory limit until the files that it keeps reading fit.';
    case 'throttled':
      return throttlingRemedy({ ...context, cgroups });
    case 'beyond-request':
      return 'The node or kubepods ran short of memory, or the agent kept memory free, and only the request is protected. Raise its memory request until the files that it keeps reading fit.';
    case 'within-request':
      if (!cgroups.some(({ file, desired }) => isProtectionFile(file) && desired !== '0'))
        return 'The node or kubepods ran short of memory, and the settings do not protect this pod. Protect its request; the section Memory QoS says why it has no memory.low.';
      return context.agentMode === 'dry-run'
        ? 'The node or kubepods ran short of memory, and a dry run protects nothing. Set mode: enforce.'
        : verdictSentences(container, context);
  }
}

/** The agent's verdict on a protected container that has lost page cache within its request. */
function verdictSentences(container: string, { pod, protection }: RereadContext): string {
  const seeDoctor = 'Run nodeqos doctor to see what stands in the way.';
  if (protection === undefined) return seeDoctor;
  const { state, containers, reason } = protection;
  if (containers.some((one) => one.pod === podName(pod) && one.container === container))
    return `So its protection does not hold${reason === undefined ? '' : `: ${reason.message}`}. ${seeDoctor}`;
  if (reason !== undefined)
    return `Protection is ${protectionText({ ...protection, state: 'not-in-force' })}. ${seeDoctor}`;
  return state === 'unknown'
    ? seeDoctor
    : 'That loss was too small or too long ago to count as a failure, so its protection holds.';
}

/** What ends the throttling of these cgroups, by their present and planned values. */
export function throttlingRemedy({ pod, cgroups }: RereadContext): string {
  const highs = cgroups.filter(({ file, current }) => file === 'memory.high' && current !== 'max');
  if (highs.length === 0) return 'It has no memory.high any more, so its throttling is over.';
  if (highs.every(({ desired }) => desired === 'max'))
    return 'Its memory.high is planned as max, so its throttling ends once nodeqos enforces.';
  const labels = workloadLabels(pod.labels);
  const matching = labels.map(([key, value]) => `${key}: ${JSON.stringify(value)}`).join(', ');
  const scope = labels.length === 0 ? 'its whole namespace, since it has no lasting labels' : 'its workload';
  const rule = `{namespaces: [${JSON.stringify(pod.namespace)}], labels: {${matching}}, set: {memory-high: max}}`;
  return `To end throttling for ${scope}, add this to nodeqos.yaml: overrides: {rules: [${rule}]}`;
}

function workloadLabels(labels: Pod['labels']): readonly (readonly [string, string])[] {
  const lasting = [...labels].filter(([key]) => !PASSING_LABEL.test(key));
  const names = lasting.filter(([key]) => NAME_LABELS.includes(key));
  return names.length > 0 ? names : lasting;
}
