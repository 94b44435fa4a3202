// Explains why a pod rereads its files, and gives the remedy for that cause.

import { podName } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { LEAST_REREAD_BYTES } from '#agent/decide/rereads/cause.ts';
import { workloadContainer } from '#agent/decide/sizing/workload.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import {
  type PendingLoss,
  PROTECTION_STATES,
  type ProtectionFailure,
  type ProtectionOutcome,
  REREAD_CAUSES,
  type RereadCause,
} from '#agent/model/rereads.ts';
import { humanBytes } from '#agent/text/human.ts';
import { BECOMES_BURSTABLE } from '#agent/text/qos-change.ts';
import { causeLabel, failureText, pendingLossText, protectionText } from '#agent/text/rereads.ts';
import { listed } from '#agent/text/sentences.ts';
import { isKnown } from '#agent/text/unrecognised.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { Open } from '#config/text/open-enum.ts';
import type { ExplainedCgroup, Section } from './explain.ts';

/** The page cache that a container has reread since it started. Only a running agent knows the optional fields. */
export interface ContainerRereads {
  readonly container: string;
  readonly totalBytes: bigint;
  readonly bytesPerMinute?: number;
  readonly bytesByCause?: Readonly<Record<string, number>>;
  /** The cause of the container's latest rereads. */
  readonly cause?: Open<RereadCause>;
}

export interface RereadContext {
  readonly pod: Pod;
  /** Whether the node's settings protect requests at all. */
  readonly protectsRequests: boolean;
  readonly cgroups: readonly ExplainedCgroup[];
  /** Absent unless a running agent has answered. */
  readonly agentMode?: Open<AgentMode>;
  /** The running agent's verdict on whether protection holds. */
  readonly protection?: ProtectionOutcome;
}

/**
 * The labels that name an application, or a cluster that an operator runs. Any other label may change with a rollout or a failover, as
 * a revision's hash or a replica's role does.
 */
const NAME_LABEL = /^(?:app|k8s-app|app\.kubernetes\.io\/(?:name|instance))$|(?:^|\/)cluster(?:-name)?$/;

const SHORTAGE = 'The node or kubepods ran short of memory';

/** The section on rereads; empty if there is nothing to report. */
export function rereadSections(all: readonly ContainerRereads[], context: RereadContext): readonly Section[] {
  const sentences = rereadLines(all, context);
  return sentences.length === 0 ? [] : [{ heading: 'Rereads', sentences }];
}

/** Says how much each container has reread, why, and what helps. Then lists the pod's losses and failures of the last day. */
export function rereadLines(all: readonly ContainerRereads[], context: RereadContext): readonly string[] {
  return [
    ...all.flatMap((one) => [amountSentence(one), ...causeSentences(one, context)]),
    ...pendingLossesOfPod(context).map((loss) => `Container ${loss.container} ${pendingLossText(loss)}.`),
    ...failuresOfPod(context).map(
      (failure) => `The protection of container ${failure.container} failed ${failureText(failure)}.`,
    ),
  ];
}

function pendingLossesOfPod({ pod, protection }: RereadContext): readonly PendingLoss[] {
  return protection?.pendingLosses?.filter((loss) => loss.pod === podName(pod)) ?? [];
}

/** The pod's recent protection failures. An older agent reports only its last failure. */
function failuresOfPod({ pod, protection }: RereadContext): readonly ProtectionFailure[] {
  const { lastFailure, recentFailures = lastFailure === undefined ? [] : [lastFailure] } = protection ?? {};
  return recentFailures.filter((failure) => failure.pod === podName(pod));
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
      'The cause is not known: its cache was reclaimed before the agent started, before its protection was last turned on or off, or over a day ago.',
    ];
  const earlier = [...new Set([...REREAD_CAUSES, ...Object.keys(bytesByCause)])]
    .filter((other) => other !== cause && (bytesByCause[other] ?? 0) >= LEAST_REREAD_BYTES)
    .map(
      (other) => `${humanBytes(BigInt(bytesByCause[other] ?? 0))} that was reclaimed ${causeLabel(other)}`,
    );
  return [
    `Its cache was reclaimed ${causeLabel(cause)}. ${remedy(cause, rereads.container, context)}`,
    ...(earlier.length === 0 ? [] : [`Earlier it reread ${listed(earlier)}.`]),
  ];
}

function remedy(cause: Open<RereadCause>, container: string, context: RereadContext): string {
  const cgroups = context.cgroups.filter((one) => one.container === null || one.container === container);
  switch (cause) {
    case 'limit':
      return raisingRemedy('limit', context.pod);
    case 'throttled':
      return throttlingRemedy({ ...context, cgroups });
    case 'beyond-request':
      return [
        `${SHORTAGE}, or the agent was keeping memory free, and only memory within the request can be protected.`,
        raisingRemedy('request', context.pod),
        ...protectionSteps(context),
      ].join(' ');
    case 'within-request': {
      const isPlanned = cgroups.some(({ file, desired }) => isProtectionFile(file) && desired !== '0');
      if (!isPlanned && context.protectsRequests)
        return `${SHORTAGE}, and the settings do not protect this pod. The Memory QoS section below says why it has no memory.low.`;
      const steps = protectionSteps({ ...context, protectsRequests: isPlanned });
      return steps.length === 0 ? verdictSentences(container, context) : [`${SHORTAGE}.`, ...steps].join(' ');
    }
    default:
      return "Use the agent's own version of nodeqos to see the remedy.";
  }
}

/**
 * Says how to raise the request or the limit without changing the pod's QoS class. For a BestEffort pod, it says that the class
 * will change.
 */
function raisingRemedy(setting: 'request' | 'limit', pod: Pod): string {
  const ofPod =
    pod.podLevel?.[`${setting}s`].has('memory') === true ? ", and the pod's in spec.resources," : '';
  const raise = (what: string): string =>
    `Raise its memory ${what}${ofPod} until the files that it keeps reading fit.`;
  const qosClass = qosClassInForce(pod);
  if (qosClass === 'Guaranteed')
    return `${raise('request and limit')} Keep the two equal, so that the pod stays Guaranteed.`;
  if (setting === 'limit') return raise(setting);
  return qosClass === 'BestEffort'
    ? `Give it a memory request that covers the files that it keeps reading. ${BECOMES_BURSTABLE}`
    : `${raise(setting)} If it has a limit, keep that above the request.`;
}

/** The changes to nodeqos.yaml that are needed before a request protects anything. */
function protectionSteps({ protectsRequests, agentMode }: RereadContext): readonly string[] {
  return [
    ...(protectsRequests
      ? []
      : [`Protection is off on this node; to turn it on, set ${recommendedSettings()} in nodeqos.yaml.`]),
    ...(agentMode === 'dry-run'
      ? ['The agent is in dry-run, which protects nothing. Set mode: enforce.']
      : []),
  ];
}

/** The agent's verdict on a protected container that has lost page cache within its request. */
function verdictSentences(container: string, context: RereadContext): string {
  const { pod, protection } = context;
  const seeDoctor = 'Run nodeqos doctor to see what stands in the way.';
  if (protection === undefined) return seeDoctor;
  const { state, containers, reason } = protection;
  if (!isKnown(PROTECTION_STATES, state)) return `Protection is ${protectionText(protection)}.`;
  const loss = containers.find((one) => one.pod === podName(pod) && one.container === container);
  // Keep this short: a later sentence describes the failure, with its cause and remedy.
  if (loss?.cause !== undefined) return 'So its protection does not hold.';
  if (loss !== undefined)
    return `So its protection does not hold${reason === undefined ? '' : `: ${reason.message}`}. ${seeDoctor}`;
  if (reason !== undefined)
    return `Protection is ${protectionText({ state: 'not-in-force', containers: [], reason })}. ${seeDoctor}`;
  if (state === 'unknown') return seeDoctor;
  if (pendingLossesOfPod(context).some((pending) => pending.container === container))
    return 'Its protection holds only as long as it does not need the cache that it has lost.';
  return failuresOfPod(context).some((failure) => failure.container === container)
    ? 'That was a failure of its protection, which holds again now.'
    : 'That loss was too small or too long ago to count as a failure, so its protection holds.';
}

/** Says how to end the throttling of these cgroups, based on their current and planned memory.high. */
export function throttlingRemedy({ pod, cgroups }: RereadContext): string {
  const highs = cgroups.filter(({ file, current }) => file === 'memory.high' && current !== 'max');
  if (highs.length === 0) return 'It has no memory.high any more, so it is no longer throttled.';
  if (highs.every(({ desired }) => desired === 'max'))
    return 'nodeqos plans no memory.high for it, so the throttling ends once nodeqos enforces.';
  const labels = workloadLabels(pod);
  const matching = labels.map(([key, value]) => `${key}: ${JSON.stringify(value)}`).join(', ');
  const scope =
    labels.length === 0 ? 'its whole namespace, since none of its labels names its workload' : 'its workload';
  const rule = `{namespaces: [${JSON.stringify(pod.namespace)}], labels: {${matching}}, set: {memory-high: max}}`;
  return `To stop throttling ${scope}, add this to nodeqos.yaml, or append the rule to the ones you have: overrides: {rules: [${rule}]}`;
}

/**
 * The labels that the pod's replacements and sibling replicas also have. If no key matches NAME_LABEL, uses the labels whose value
 * is the workload's name.
 */
function workloadLabels(pod: Pod): readonly (readonly [string, string])[] {
  const { kind, workload } = workloadContainer(pod, '');
  const shared = [...pod.labels].filter(([, value]) => kind === 'Pod' || value !== pod.name);
  const names = shared.filter(([key]) => NAME_LABEL.test(key));
  // A Job or a bare ReplicaSet usually gets a new name each time.
  const isNameKept = kind !== 'Job' && kind !== 'ReplicaSet';
  return names.length > 0 ? names : shared.filter(([, value]) => isNameKept && value === workload);
}
