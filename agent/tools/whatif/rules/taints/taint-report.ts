import { podName } from '#agent/decide/pods/pod.ts';
import { isCordonTaint, taintText, withCordon } from '#agent/decide/taints/taint.ts';
import type { PodTaintEntry, TolerationEntry } from '#agent/decide/taints/tolerations.ts';
import type { NodeObject, Taint } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Parsed, parsed } from '#config/result.ts';
import { ADMISSION_PLUGINS, withAdmissionPlugin, withAutomaticTolerations } from './automatic-tolerations.ts';
import { expectedTaints, type TaintDrift, taintDrift } from './expected-taints.ts';
import { editTaints, matchesRemoval, type TaintEdits } from './taint-edits.ts';
import { podTaintEntry, type TaintMatch, taintMatch } from './taint-match.ts';

/** A node's actual and expected taints, and their effect on its pods. */
export interface TaintReport {
  readonly node: string;
  /** After the edits, in the node's order. */
  readonly taints: readonly Taint[];
  readonly expectedByCondition: readonly Taint[];
  readonly drift: TaintDrift;
  readonly pods: readonly ReportedPod[];
  /** Notes on the answer's assumptions, as sentences. */
  readonly notes: readonly string[];
}

export interface ReportedPod extends PodTaintEntry {
  /** If the pod is not on this node, `noExecute` says what would happen once it is scheduled here, and is `stay` if it cannot be. */
  readonly onNode: boolean;
  /** One match for each taint that the node has, or that its conditions will bring. */
  readonly matches: readonly TaintMatch[];
}

/**
 * Applies edits to a node's listed taints and reports the effect on each pod, in order. Taints that the node's conditions
 * will bring count too, unless an edit removes them. No edit lifts a cordon. Rejects edits that conflict with the node's taints.
 */
export function taintReport(node: NodeObject, pods: readonly Pod[], edits: TaintEdits): Parsed<TaintReport> {
  const isListed = (taint: Taint): boolean => node.isCordonUnlisted !== true || !isCordonTaint(taint);
  const edited = editTaints(node.taints.filter(isListed), edits);
  if (!edited.ok) return edited;
  const taints = withCordon(edited.value, node.isUnschedulable);
  const drift = taintDrift(taints, node);
  const coming = drift.missing.filter(
    (taint) => !edits.remove.some((removal) => matchesRemoval(removal, taint)),
  );
  const counted = [...taints, ...coming];
  const entries = pods.map((pod) => reportedPod(pod, counted));
  return parsed({
    node: node.name,
    taints,
    expectedByCondition: expectedTaints(node),
    drift,
    pods: entries,
    notes:
      pods.length === 0
        ? []
        : [
            ...comingNote(coming),
            ...unreachableNote(counted, entries),
            ...defaultsNote(pods, counted),
            ...pluginNotes(pods, counted),
          ],
  });
}

function reportedPod(pod: Pod, taints: readonly Taint[]): ReportedPod {
  const entry = {
    ...podTaintEntry(pod, taints),
    onNode: pod.nodeName !== undefined || pod.isStatic || pod.phase === 'Running',
    matches: taints.map((taint) => taintMatch(pod.tolerations, taint)),
  };
  return entry.onNode || entry.schedulable
    ? entry
    : { ...entry, noExecute: 'stay', evictAfterSeconds: null, decidedBy: null };
}

function comingNote(coming: readonly Taint[]): readonly string[] {
  if (coming.length === 0) return [];
  return [`The control plane will add ${coming.map(taintText).join(', ')}; that is taken into account.`];
}

function unreachableNote(taints: readonly Taint[], pods: readonly ReportedPod[]): readonly string[] {
  if (!taints.some(({ key, effect }) => key === 'node.kubernetes.io/unreachable' && effect === 'NoExecute'))
    return [];
  const stuck = pods.filter(({ onNode, terminating }) => onNode && terminating === true).map(podName);
  const until =
    stuck.length === 0
      ? ''
      : ` Until then, or until the Node is deleted or tainted as out of service, ${truncatedList(stuck)} ${stuck.length === 1 ? 'stays' : 'stay'} in Terminating.`;
  return [
    `An evicted pod may keep running on an unreachable node, since its kubelet does not learn of the deletion until it reconnects.${until}`,
  ];
}

/** Notes if the default tolerations, which a manifest lacks but its pods get in a cluster, would change the answer. */
function defaultsNote(pods: readonly Pod[], taints: readonly Taint[]): readonly string[] {
  const outcome = (pod: Pod): string => {
    const { schedulable, noExecute, evictAfterSeconds } = reportedPod(pod, taints);
    return [schedulable, noExecute, evictAfterSeconds].join();
  };
  const changed = pods.filter((pod) => outcome(pod) !== outcome(withAutomaticTolerations(pod)));
  if (changed.length === 0) return [];
  return [
    `The tolerations that a cluster adds by default would change the answer for ${truncatedList(changed.map(podName))}; to count them, add --with-defaults.`,
  ];
}

/** The plugins that are off by default and would change the answer. */
function pluginNotes(pods: readonly Pod[], taints: readonly Taint[]): readonly string[] {
  const isSchedulable = (pod: Pod): boolean => podTaintEntry(pod, taints).schedulable;
  const rejected = pods.filter((pod) => !isSchedulable(pod));
  return ADMISSION_PLUGINS.slice(1).flatMap((plugin) => {
    const helped = rejected.filter((pod) => isSchedulable(withAdmissionPlugin(pod, plugin)));
    return helped.length === 0
      ? []
      : [
          `The admission plugin ${plugin}, off by default, would make ${truncatedList(helped.map(podName))} schedulable; if your cluster has it, add --enable-admission-plugins ${plugin}.`,
        ];
  });
}

/** Why a taint is tolerated or not: `team Equal blue NoSchedule differs in value`. */
export function matchText({ taint, tolerated, toleration, differs }: TaintMatch): string {
  if (toleration === null) return `no toleration has the key ${taint.key}`;
  if (tolerated && toleration.key === undefined)
    return `tolerates every ${toleration.effect === undefined ? '' : `${toleration.effect} `}taint`;
  const text = tolerationText(toleration);
  return tolerated ? `tolerated by ${text}` : `${text} differs in ${differs.join(' and ')}`;
}

/** Describes the effect of the node's taints on a pod, in sentences. */
export function taintLines(entry: PodTaintEntry): readonly string[] {
  const scheduling =
    entry.firstUntolerated === null
      ? "It tolerates all of the node's NoSchedule and NoExecute taints."
      : `It would not be scheduled here again: it does not tolerate ${taintText(entry.firstUntolerated)}.`;
  const preferred =
    entry.preferNoScheduleCount === 0
      ? []
      : [
          `The scheduler prefers other nodes, because the pod does not tolerate ${entry.preferNoScheduleCount} of this node's PreferNoSchedule taints.`,
        ];
  return [scheduling, ...preferred, ...noExecuteLines(entry)];
}

function noExecuteLines(entry: PodTaintEntry): readonly string[] {
  const { decidedBy } = entry;
  if (entry.terminating === true) return ['It is already terminating, so no toleration keeps it here.'];
  if (decidedBy === null) return [];
  const taint = taintText(decidedBy.taint);
  const by =
    decidedBy.toleration === null
      ? ''
      : `, because of its toleration ${tolerationText(decidedBy.toleration)}`;
  switch (entry.noExecute) {
    case 'stay':
      return [`It keeps running despite ${taint}${by}.`];
    case 'evict-after':
      return [`${taint} evicts it after ${entry.evictAfterSeconds ?? 0n} s${by}.`];
    case 'evict-now':
      return [`${taint} evicts it immediately${by === '' ? ', because it has no matching toleration' : by}.`];
  }
}

/** A toleration as a short text: `node.kubernetes.io/not-ready Exists NoExecute 300 s`. */
export function tolerationText(toleration: TolerationEntry): string {
  return [
    toleration.key ?? '(no key)',
    toleration.operator,
    toleration.value,
    toleration.effect,
    toleration.tolerationSeconds === undefined ? undefined : `${toleration.tolerationSeconds} s`,
  ]
    .filter((part) => part !== undefined)
    .join(' ');
}
