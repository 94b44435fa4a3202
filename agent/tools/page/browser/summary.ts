import { amountText } from '#agent/decide/signals/usage.ts';
import type { NodeOverview, OverviewSignal, OverviewThreshold } from '#agent/model/overview.ts';
import type { PageSnapshot } from '#agent/model/page.ts';
import {
  conditionLabels,
  growingPods,
  isBlind,
  shownSeverity,
  slowedContainers,
} from '#agent/text/highlights.ts';
import { humanDuration } from '#agent/text/human.ts';
import { labelOf } from '#agent/text/unrecognised.ts';
import { assumptionsText } from '#agent/text/verdict.ts';
import { visible } from '#agent/text/visible.ts';
import { byId, type Child, h, layer, show } from './dom.ts';
import { bytes } from './format.ts';
import { protectionAlarm } from './memory-qos.ts';
import { recentEvictionLines } from './recent-evictions.ts';

const URGENCY = { ok: 'No pressure', near: 'Close to a threshold', met: 'Under pressure' } as const;
const CALM = 'No shortage';
const CALM_AGAIN = 'No shortage now';
const LEFT_TO_KUBELET = "The kubelet's eviction threshold is met";
const BLIND = 'Cannot see the node';
const EVICTIONS = { on: 'evictions on', dry: 'evictions dry-run', off: 'evictions off' } as const;

/** The top of the page: which node this is, who is evicted next, and the signals. */
export function showSummary(snapshot: PageSnapshot): void {
  const { origin, overview, memoryQos } = snapshot;
  const { agent, next, warnings } = overview;
  const name = overview.nodeName ?? (origin.kind === 'agent' ? '' : origin.file);
  const recent = recentEvictionLines(snapshot);
  const hasRecent = recent.length > 0;
  const urgency = urgencyOf(overview, hasRecent);
  const severity = shownSeverity(next);
  showTitle((severity === 'ok' ? protectionAlarm(memoryQos) : undefined) ?? urgency, name);
  show('node', name);
  const modes =
    agent === null
      ? []
      : [agent.mode, ...(agent.mode === 'enforce' ? [labelOf(EVICTIONS, agent.evictions)] : [])];
  show(
    'badges',
    ...modes.map((mode) => h('span.badge', mode)),
    ...conditionLabels(overview).map(({ label, isClearing }) =>
      h(isClearing ? 'span.badge' : 'span.badge.met', label),
    ),
  );
  const instead = quietText(overview, hasRecent) ?? next.underWay;
  show('announcement', `${urgency}. ${instead ?? `${nextHeading(overview)}: ${next.pod ?? 'no pod'}`}.`);
  const tone = isBlind(next) || (hasRecent && severity === 'ok') ? 'near' : severity;
  byId('next', HTMLElement).className = `card wide ${tone}`;
  show(
    'next',
    h(
      'div.heading',
      h('h2', instead === undefined ? nextHeading(overview) : 'Evictions'),
      h('span.badge', urgency),
    ),
    ...nextEviction(overview, recent),
  );
  show('signals', ...signals(overview));
  show('warnings', ...warnings.map((warning) => h('li', warning)));
}

/** Marks the page as no longer live, so that it does not keep reporting a healthy node, especially in the title of a hidden tab. */
export function showOutdated(state: 'Disconnected' | 'Paused', snapshot: PageSnapshot): void {
  const { overview } = snapshot;
  const next = { ...overview.next, isCalm: false, blindness: 'the page is disconnected from the agent' };
  if (state === 'Disconnected') showSummary({ ...snapshot, overview: { ...overview, next } });
  showTitle(state, overview.nodeName ?? '');
}

function showTitle(state: string, node: string): void {
  document.title = visible(`${state} · nodeqos ${node}`);
}

function nextHeading({ next }: NodeOverview): string {
  return next.isHypothetical === true ? 'Next in line for eviction' : 'Next to be evicted';
}

function urgencyOf({ signals, next, conditions }: NodeOverview, hasRecent: boolean): string {
  if (signals.length === 0) return 'No signal is observed';
  if (isBlind(next)) return 'State unknown';
  // A node condition stays set for the transition period after the pressure has ended.
  const severity = shownSeverity(next);
  return severity === 'ok' && (hasRecent || conditions.length > 0) ? 'Recovered' : URGENCY[severity];
}

/** Why no eviction by nodeqos is expected; undefined if one is. */
function quietText({ next, verdict }: NodeOverview, hasRecent: boolean): string | undefined {
  if (isBlind(next)) return BLIND;
  if (next.isLeftToKubelet === true) return LEFT_TO_KUBELET;
  if (verdict?.noThreshold !== undefined) return `No threshold is set for ${verdict.signal}`;
  if (next.isCalm !== true) return undefined;
  return hasRecent ? CALM_AGAIN : CALM;
}

/** When the first pod in line would be evicted, while no eviction by nodeqos is expected. */
function occasionOf(next: NodeOverview['next']): string {
  if (next.isLeftToKubelet === true) return 'by nodeqos, but the kubelet may choose another pod';
  return next.isCalm === true || isBlind(next) ? 'in a shortage' : 'if a threshold were set';
}

function nextEviction(overview: NodeOverview, recent: readonly HTMLElement[]): readonly Child[] {
  const { next, assumes, pods } = overview;
  const { pod, underWay, why, when, caveat, isCalm = false, isLeftToKubelet = false } = next;
  const quiet = quietText(overview, recent.length > 0);
  const whyTerm = underWay === undefined ? 'Why' : 'Why no other';
  const list = (term: string, items: readonly HTMLElement[]): readonly Child[] =>
    items.length === 0 ? [] : [h('dt', term), h('dd', ...items)];
  const growing = growingPods(overview).map(({ namespace, name, changeBytesPerMinute }) =>
    h(
      'p',
      h('strong', `${namespace}/${name}`),
      h('strong.toned.near', ` +${bytes(changeBytesPerMinute)}/min`),
    ),
  );
  const slowed = slowedContainers(pods).map(({ name, what, severity }) =>
    h('p', name, h(`strong.toned.${severity}`, ` ${what}`)),
  );
  const fact = (term: string, text: string | null): readonly Child[] =>
    text === null ? [] : [h('dt', term), h('dd', text)];
  return [
    h('p.victim', quiet ?? pod ?? underWay ?? 'No pod can be evicted'),
    h(
      'dl',
      ...fact('Unknown', next.blindness ?? null),
      ...fact('Kubelet', isLeftToKubelet ? caveat : null),
      ...(quiet === undefined ? [] : list('Recently', recent)),
      ...fact(
        'First',
        quiet !== undefined && pod !== null ? `${pod} would be evicted ${occasionOf(next)}` : null,
      ),
      ...fact(isCalm && pod === null ? 'If short' : whyTerm, why),
      ...fact('When', pod === null ? null : when),
      ...fact('But', isLeftToKubelet ? null : caveat),
      ...list('Growing', growing),
      ...list('Slowed', slowed),
      ...(quiet === undefined ? list('Recently', recent) : []),
      ...fact('Assumed', assumes.length === 0 ? null : assumptionsText(assumes)),
    ),
  ];
}

function signals({
  signals: all,
  kubeletAvailableBytes: kubelet,
  honestAvailableBytes: kernelView,
  stallPercent,
}: NodeOverview): readonly Child[] {
  const notes = [
    ...(kernelView === null ? [] : [`${bytes(kernelView)} free or reclaimable (kubelet: ${bytes(kubelet)})`]),
    ...(stallPercent === null ? [] : [`${stallPercent.toFixed(1)}% of the time stalled on memory`]),
  ];
  return [
    ...all.map((signal, index) => signalRow(signal, index === 0 || signal.severity !== 'ok')),
    h('p.note', all.length === 0 ? 'None is observed.' : notes.join(' · ')),
  ];
}

function signalRow(one: OverviewSignal, isDetailed: boolean): HTMLElement {
  const { signal, available, cacheInUse, capacity, changePerMinute, severity, thresholds } = one;
  const text = (amount: number): string => amountText(signal, BigInt(Math.round(amount)));
  const heading = h(
    'p.heading',
    h('span', signal),
    h('span', h('strong', text(available)), h('span.muted', ` left of ${text(capacity)}`)),
  );
  if (!isDetailed) return h('div.signal.quiet', heading);
  const change = Math.round(changePerMinute ?? 0);
  const facts = [
    ...(cacheInUse === undefined ? [] : [`${text(available - cacheInUse)} without the page cache in use`]),
    ...(change === 0 ? [] : [`${change < 0 ? 'falling' : 'rising'} ${text(Math.abs(change))}/min`]),
    ...thresholds.map(
      (threshold) => `${threshold.type} ${text(threshold.amount)}${crossing(threshold, available)}`,
    ),
  ];
  return h(
    `div.signal.${severity}`,
    heading,
    h(
      'div.bar',
      layer('level', capacity - available, capacity),
      ...thresholds.map(({ amount }) => layer('mark', capacity - amount, capacity)),
    ),
    h('p.note', facts.join(' · ')),
  );
}

function crossing({ severity, amount, crossedInMs }: OverviewThreshold, available: number): string {
  if (severity === 'met') return ' crossed';
  if (available < amount) return ' crossed, eviction deferred';
  return crossedInMs === null ? '' : ` in ${humanDuration(crossedInMs)}`;
}
