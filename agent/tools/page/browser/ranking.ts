import { amountText } from '#agent/decide/signals/usage.ts';
import type { NodeOverview, OverviewPod } from '#agent/model/overview.ts';
import { isGrowing } from '#agent/text/highlights.ts';
import { byId, h, key, layer, show, withAttributes } from './dom.ts';
import { filtered, onFilterChange } from './filter.ts';
import { bytes } from './format.ts';

type Signal = NodeOverview['next']['signal'];

const FIRST_PODS = 6;

/** The pods in eviction order. Returns the function that updates them. */
export function rankingPanel(): (overview: NodeOverview) => void {
  const toggle = byId('all-pods', HTMLButtonElement);
  let pods: readonly OverviewPod[] = [];
  let hasVictim = false;
  let signal: Signal = 'memory.available';
  let isExpanded = false;
  const render = (): void => {
    const matching = filtered(pods);
    const scale = Math.max(...pods.map(amountsOf).map(({ usage, request }) => Math.max(usage ?? 0, request)));
    const rows = (isExpanded ? matching : matching.slice(0, FIRST_PODS)).map((pod) =>
      row(pod, signal, scale, hasVictim),
    );
    const usage = h('span.legend', 'Usage', key('usage', 'within request'), key('over', 'over'));
    const head = h('thead', h('tr', h('th', 'Turn'), h('th', 'Pod'), h('th', usage), h('th', 'Why')));
    const none = pods.length === 0 ? 'No pod is known on this node.' : 'No pod matches.';
    show('ranking', rows.length === 0 ? h('p.note', none) : h('table', head, h('tbody', ...rows)));
    toggle.hidden = matching.length <= FIRST_PODS;
    toggle.ariaExpanded = String(isExpanded);
    show('all-pods', isExpanded ? `Show the first ${FIRST_PODS}` : `Show all ${matching.length} pods`);
  };
  onFilterChange(render);
  toggle.addEventListener('click', () => {
    isExpanded = !isExpanded;
    render();
  });
  return (overview) => {
    ({ pods } = overview);
    ({ signal } = overview.next);
    hasVictim = overview.next.pod !== null;
    show('ranking-title', `Eviction order for ${overview.next.signal}`);
    render();
  };
}

/** The amounts that the pods are ranked by. */
function amountsOf({
  ranked,
  workingSetBytes,
  requestBytes,
}: OverviewPod): NonNullable<OverviewPod['ranked']> {
  return ranked ?? { usage: workingSetBytes, request: requestBytes };
}

function row(pod: OverviewPod, signal: Signal, scale: number, hasVictim: boolean): HTMLElement {
  const { turn, ranked, highHits } = pod;
  const { usage, request } = amountsOf(pod);
  const used = usage ?? 0;
  const text = (amount: number | null): string =>
    ranked === undefined || amount === null ? bytes(amount) : amountText(signal, BigInt(amount));
  const change = ranked === undefined ? Math.round(pod.changeBytesPerMinute ?? 0) : 0;
  const facts = [pod.qosClass, `priority ${pod.priority}`];
  const isThrottled = (pod.highHitsPerMinute ?? 0) > 0;
  const throttling =
    (highHits ?? 0) > 0 &&
    h(
      isThrottled ? 'p.note.toned.near' : 'p.note',
      isThrottled ? `throttled now, ${pod.highHitsPerMinute}× a minute` : `throttled ${highHits}× so far`,
    );
  return h(
    'tr',
    h('td', h(turn === 1 && hasVictim ? 'span.turn.first' : 'span.turn', String(turn ?? 'no'))),
    h('td', h('strong', `${pod.namespace}/${pod.name}`), h('p.note', facts.join(' · ')), throttling),
    h(
      'td',
      h(
        'p.heading',
        h(
          'span',
          h('strong', text(usage)),
          change !== 0 &&
            h(isGrowing(pod) ? 'span.toned.near' : 'span', ` ${change > 0 ? '+' : ''}${bytes(change)}/min`),
        ),
        h('span.note', request === 0 ? 'no request' : `requests ${text(request)}`),
      ),
      h(
        'div.bar',
        layer('over', used, scale),
        layer('usage', Math.min(used, request), scale),
        layer('mark', request, scale),
      ),
    ),
    withAttributes(h('td.muted', pod.decidedBy ?? pod.why), { title: pod.why }),
  );
}
