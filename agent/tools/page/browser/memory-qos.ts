import type { PageMemoryQos, PageSnapshot } from '#agent/model/page.ts';
import { byId, h, show } from './dom.ts';
import { recentEvictions } from './recent-evictions.ts';

const HEADLINES: Readonly<Record<PageMemoryQos['state'], readonly [text: string, tone: string]>> = {
  holds: ['Protection holds', 'ok'],
  fails: ['Protection does not hold', 'met'],
  'not-in-force': ['Protection is not in force', 'near'],
  'dry-run': ['Dry run: nothing is enforced', ''],
  none: ['No container is protected', ''],
  off: ['Memory QoS is off', ''],
  unknown: ['Whether protection holds is not known', 'near'],
};

/** The headline, if the verdict is bad enough for the title of the tab. */
export function protectionAlarm(memoryQos: PageMemoryQos | undefined): string | undefined {
  const state = memoryQos?.state;
  return state === 'fails' || state === 'not-in-force' ? HEADLINES[state][0] : undefined;
}

/**
 * Shows the Memory QoS setup and whether protection holds. It comes first on the page, unless it is unknown or a threshold is near
 * or met. A recent eviction also goes before it, except while protection is failing.
 */
export function showMemoryQos(snapshot: PageSnapshot): void {
  const { memoryQos, overview } = snapshot;
  const card = byId('memory-qos', HTMLElement);
  card.hidden = memoryQos === undefined;
  const isShort =
    overview.next.isLeftToKubelet === true || overview.signals.some(({ severity }) => severity !== 'ok');
  const isAftermath = recentEvictions(snapshot).length > 0 && protectionAlarm(memoryQos) === undefined;
  putFirst(memoryQos === undefined || isShort || isAftermath ? 'evictions' : 'qos');
  if (memoryQos === undefined) return;
  const [headline, tone] = HEADLINES[memoryQos.state];
  card.className = `card ${tone}`;
  show(
    'memory-qos',
    h('h2', 'Memory QoS'),
    h('p.victim', headline),
    h(
      'dl',
      ...memoryQos.facts.flatMap(({ term, text }, index) => [
        h('dt', index === 0 ? 'Setup' : term),
        h('dd', text),
      ]),
    ),
  );
}

/** A page that has lost its agent keeps only the setup, and makes no claim about protection. */
export function showMemoryQosUnknown(snapshot: PageSnapshot): void {
  const facts = snapshot.memoryQos?.facts.slice(0, 1);
  showMemoryQos({ ...snapshot, memoryQos: facts && { state: 'unknown', facts } });
}

/**
 * Reorders the two parts in the DOM, so that the keyboard and a screen reader follow the same order. Only the Memory QoS part is
 * moved, so the sliders keep their focus.
 */
function putFirst(part: 'qos' | 'evictions'): void {
  const [qos, evictions] = [byId('qos', HTMLElement), byId('evictions', HTMLElement)];
  const isQosFirst = qos.nextElementSibling === evictions;
  if (part === 'qos' && !isQosFirst) evictions.before(qos);
  if (part === 'evictions' && isQosFirst) evictions.after(qos);
}
