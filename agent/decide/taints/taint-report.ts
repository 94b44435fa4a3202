import { type Parsed, parsed } from '../../../config/result.ts';
import type { NodeObject, Taint } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import { expectedTaints, type TaintDrift, taintDrift } from './expected-taints.ts';
import { editTaints, isCordonTaint, type TaintEdits, taintText, withCordon } from './taint.ts';
import { type PodTaintEntry, podTaintEntry, type TolerationEntry } from './tolerations.ts';

/** A node's actual and expected taints, and their effect on its pods. */
export interface TaintReport {
  readonly node: string;
  /** After the edits, in the node's order. */
  readonly taints: readonly Taint[];
  readonly expectedByCondition: readonly Taint[];
  readonly drift: TaintDrift;
  readonly pods: readonly PodTaintEntry[];
}

/**
 * Applies edits to a node's listed taints and reports the effect on each pod, in order. No edit lifts a cordon. Rejects
 * edits that conflict with the node's taints.
 */
export function taintReport(node: NodeObject, pods: readonly Pod[], edits: TaintEdits): Parsed<TaintReport> {
  const isListed = (taint: Taint): boolean => node.isCordonUnlisted !== true || !isCordonTaint(taint);
  const edited = editTaints(node.taints.filter(isListed), edits);
  if (!edited.ok) return edited;
  const taints = withCordon(edited.value, node.isUnschedulable);
  return parsed({
    node: node.name,
    taints,
    expectedByCondition: expectedTaints(node),
    drift: taintDrift(taints, node),
    pods: pods.map((pod) => podTaintEntry(pod, taints)),
  });
}

/** What the node's taints mean for a pod, in sentences. */
export function taintSentences(entry: PodTaintEntry): readonly string[] {
  const scheduling =
    entry.firstUntolerated === null
      ? 'It tolerates every taint of the node that keeps pods away.'
      : `It would not be scheduled here again: it does not tolerate ${taintText(entry.firstUntolerated)}.`;
  const preferred =
    entry.preferNoScheduleCount === 0
      ? []
      : [
          `The scheduler avoids the node for it: PreferNoSchedule taints not tolerated: ${entry.preferNoScheduleCount}.`,
        ];
  return [scheduling, ...preferred, ...noExecuteSentences(entry)];
}

function noExecuteSentences(entry: PodTaintEntry): readonly string[] {
  const { decidedBy } = entry;
  if (decidedBy === null) return [];
  const taint = taintText(decidedBy.taint);
  const by =
    decidedBy.toleration === null ? '' : `, by its toleration ${tolerationText(decidedBy.toleration)}`;
  switch (entry.noExecute) {
    case 'stay':
      return [`It stays in spite of ${taint}${by}.`];
    case 'evict-after':
      return [`${taint} evicts it after ${entry.evictAfterSeconds ?? 0n} s${by}.`];
    case 'evict-now':
      return [`${taint} evicts it at once${by === '' ? ': nothing tolerates it' : by}.`];
  }
}

/** A toleration as a short text: `node.kubernetes.io/not-ready Exists NoExecute 300 s`. */
export function tolerationText(toleration: TolerationEntry): string {
  return [
    toleration.key ?? 'every key',
    toleration.operator,
    toleration.value,
    toleration.effect,
    toleration.tolerationSeconds === undefined ? undefined : `${toleration.tolerationSeconds} s`,
  ]
    .filter((part) => part !== undefined)
    .join(' ');
}
