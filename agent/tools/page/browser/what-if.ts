import type { PageSnapshot, PredictedEviction, ShortageOutcome } from '#agent/model/page.ts';
import { humanDuration } from '#agent/text/human.ts';
import { byId, h, layer, show } from './dom.ts';
import { bytes } from './format.ts';
import { latestOnly } from './requests.ts';

const MIB = 2 ** 20;

/** Sets up the what-if slider, whose outcome the server computes. Returns a function that repeats the query for a new snapshot. */
export function whatIfPanel(): (snapshot: PageSnapshot) => void {
  const slider = byId('available', HTMLInputElement);
  const outcome = byId('outcome', HTMLElement);
  const send = latestOnly(showOutcome);
  let moment = '';
  let isMoved = false;
  const ask = (): void => {
    const available = slider.valueAsNumber * MIB;
    slider.ariaValueText = bytes(available);
    show('available-text', bytes(available));
    send(`what-if?available=${available}${moment}`);
  };
  slider.addEventListener('input', () => {
    isMoved = true;
    // A screen reader announces the answers to the slider, but not every update of the node.
    outcome.ariaLive = 'polite';
    ask();
  });
  slider.addEventListener('blur', () => {
    outcome.ariaLive = 'off';
  });
  return ({ origin, overview }) => {
    moment = origin.kind === 'trace' ? `&moment=${origin.moment}` : '';
    const thresholds = overview.signals.find(({ signal }) => signal === 'memory.available')?.thresholds ?? [];
    // Nothing happens above the highest threshold, so most of the slider lies below it.
    const reachMib = (1.5 * (thresholds[0]?.amount ?? 1024 * MIB)) / MIB;
    const stepMib = 10 ** Math.max(0, Math.floor(Math.log10(reachMib / 20)));
    const maxMib = Math.ceil(reachMib / stepMib) * stepMib;
    slider.max = String(maxMib);
    slider.step = String(stepMib);
    if (!isMoved) slider.valueAsNumber = (thresholds.at(-1)?.amount ?? 0) / MIB / 2;
    const zones = thresholds.map(({ type, amount }) => {
      const zone = layer(type === 'hard' ? 'met' : 'near', amount, maxMib * MIB);
      zone.append(type);
      return zone;
    });
    show('zones', h('div.bar', ...zones));
    ask();
  };
}

function showOutcome(outcome: ShortageOutcome | string): void {
  if (typeof outcome === 'string') {
    show('outcome', h('p', `No answer: ${outcome}.`));
    return;
  }
  show('outcome', h('ol', ...outcome.evictions.map(evictionItem)), h('p', outcome.conclusion));
  show('outcome-notes', outcome.notes.join(' '));
}

function evictionItem({ pod, cause, afterMs, freedBytes }: PredictedEviction, index: number): HTMLElement {
  const when = afterMs === 0 ? 'at once' : `after ${humanDuration(afterMs)}`;
  const freed = freedBytes === null ? 'unmeasured' : `freeing ${bytes(freedBytes)}`;
  return h(
    'li',
    h('span.turn', String(index + 1)),
    h('div', h('strong', pod), h('p.note', `would be evicted ${when} (${cause}), ${freed}`)),
  );
}
