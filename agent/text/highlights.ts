// Selects the pods and containers that `top` and the web page highlight. This file is also part of the page's bundle.

import { conditionOf, isSignal } from '#config/signal.ts';
import type { NodeOverview, OverviewContainer, OverviewPod, Severity } from '../model/overview.ts';
import { byNumber, orderedBy, whereFirst } from './ordered-by.ts';

const MIB = 1 << 20;
/** The stall share at which the shipped alert fires. */
const STALLED_PERCENT = 25;
const MAX_NAMED = 3;

/** Less than a mebibyte a minute is not worth pointing out. */
export function isGrowing({ changeBytesPerMinute }: OverviewPod): boolean {
  return (changeBytesPerMinute ?? 0) >= MIB;
}

/** The fastest-growing pods, while memory is short. The pod that causes a shortage is often not the one that is evicted for it. */
export function growingPods({ next, pods }: NodeOverview): readonly OverviewPod[] {
  if (next.severity === 'ok' || !isSignal(next.signal) || conditionOf(next.signal) !== 'MemoryPressure')
    return [];
  return pods
    .filter(isGrowing)
    .toSorted(byNumber((pod) => -(pod.changeBytesPerMinute ?? 0)))
    .slice(0, MAX_NAMED);
}

/** Labels for the node's conditions. If a condition's threshold is no longer met, its label says when it clears. */
export function conditionLabels({
  conditions,
  clearing = [],
}: NodeOverview): readonly { readonly label: string; readonly isClearing: boolean }[] {
  return conditions.map((condition) => {
    const inMs = clearing.find((one) => one.condition === condition)?.inMs;
    if (inMs === undefined) return { label: condition, isClearing: false };
    const seconds = Math.ceil(inMs / 1000);
    const left = seconds < 60 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
    return { label: `${condition} clears in ${left}`, isClearing: true };
  });
}

export interface NamedContainer extends OverviewContainer {
  /** `namespace/name`. */
  readonly pod: string;
}

/** All containers, ordered by their current stalls, rereads and throttling, then by their totals, then by size. */
export function containersOf(pods: readonly OverviewPod[]): readonly NamedContainer[] {
  return pods
    .flatMap(({ namespace, name, containers = [] }) =>
      containers.map((one) => ({ ...one, pod: `${namespace}/${name}` })),
    )
    .sort(
      orderedBy<NamedContainer>(
        whereFirst((one) => pressureSeveritiesOf(one).stall === 'met'),
        byNumber((one) => -Math.floor((one.refaultedBytesPerMinute ?? 0) / MIB)),
        byNumber((one) => -Math.floor(one.stallPercent ?? 0)),
        byNumber((one) => -(one.highHitsPerMinute ?? 0)),
        byNumber((one) => -Math.floor((one.refaultedBytes ?? 0) / MIB)),
        byNumber((one) => -(one.highHits ?? 0)),
        byNumber((one) => -one.heldBytes),
      ),
    );
}

/** The severity of a container's stalls, rereads and throttling. */
export function pressureSeveritiesOf(
  one: OverviewContainer,
): Readonly<Record<'stall' | 'rereads' | 'throttling', Severity>> {
  const percent = one.stallPercent ?? 0;
  const slight = percent >= 1 ? 'near' : 'ok';
  return {
    stall: percent >= STALLED_PERCENT ? 'met' : slight,
    rereads: (one.refaultedBytesPerMinute ?? 0) >= 10 * MIB ? 'near' : 'ok',
    throttling: (one.highHitsPerMinute ?? 0) > 0 ? 'near' : 'ok',
  };
}

/** The containers that lose most time to a lack of memory, each with a few words. Without PSI, throttling is all that shows. */
export function slowedContainers(
  pods: readonly OverviewPod[],
): readonly { readonly name: string; readonly what: string; readonly severity: Severity }[] {
  return containersOf(pods)
    .flatMap((one) => {
      const { stall, throttling } = pressureSeveritiesOf(one);
      const parts = [
        ...(stall === 'ok' ? [] : [`stalled ${percentText(one.stallPercent)}`]),
        ...(throttling === 'ok' ? [] : ['throttled']),
      ];
      const severity = stall === 'ok' ? throttling : stall;
      return severity === 'ok' ? [] : { name: `${one.pod}/${one.name}`, what: parts.join(' and '), severity };
    })
    .slice(0, MAX_NAMED);
}

export function percentText(percent: number | null): string {
  return percent === null ? '-' : `${Math.floor(percent)}%`;
}

/** Whether a headline has to say that the node cannot be observed. A known shortage takes precedence. */
export function isBlind({ blindness, severity }: NodeOverview['next']): boolean {
  return blindness !== undefined && severity === 'ok';
}

/** The severity of the node as a whole, which includes a shortage that only the kubelet sees. */
export function shownSeverity({ severity, isLeftToKubelet }: NodeOverview['next']): Severity {
  return isLeftToKubelet === true ? 'met' : severity;
}
