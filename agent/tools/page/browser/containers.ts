import type { OverviewCgroup, OverviewLimit, OverviewPod, Severity } from '#agent/model/overview.ts';
import {
  containersOf,
  type NamedContainer,
  percentText,
  pressureSeveritiesOf,
} from '#agent/text/highlights.ts';
import { counted } from '#agent/text/human.ts';
import { causeLabel } from '#agent/text/rereads.ts';
import { byId, type Child, h, show } from './dom.ts';
import { filtered, onFilterChange } from './filter.ts';
import { bytes } from './format.ts';

const COLUMNS = ['Usage', 'Protection', 'Throttling', 'Rereads', 'Cause'] as const;
const MIB = 1 << 20;

type Cells = Partial<Record<(typeof COLUMNS)[number], readonly Child[]>>;
type Values = Partial<OverviewCgroup>;

/**
 * Sets up the table of containers, with their Memory QoS values, stalls, throttling and rereads. Returns the function that updates
 * it.
 */
export function containersPanel(): (pods: readonly OverviewPod[]) => void {
  let all: readonly OverviewPod[] = [];
  const render = (): void => {
    const pods = filtered(all);
    const cgroups = new Map(pods.map(({ namespace, name, cgroup }) => [`${namespace}/${name}`, cgroup]));
    const rows = [
      ...containersOf(pods).map((one) => containerRow(one, cgroups.get(one.pod) ?? {})),
      ...pods.filter(({ containers = [] }) => containers.length === 0).map(podRow),
    ];
    const head = h('thead', h('tr', ...['Container', ...COLUMNS].map((title) => h('th', title))));
    show(
      'containers',
      rows.length === 0 ? h('p.note', 'No pod or container matches.') : h('table', head, h('tbody', ...rows)),
    );
    show('containers-count', `${pods.length} of ${counted(BigInt(all.length), 'pod', 'pods')}`);
  };
  onFilterChange(render);
  return (pods) => {
    all = pods;
    // Hide the table for a trace or a kubelet summary, which have no cgroups.
    byId('strain', HTMLElement).hidden = pods.every(({ cgroup }) => cgroup === null);
    render();
  };
}

function containerRow(one: NamedContainer, ofPod: Values): HTMLElement {
  const { requestBytes = 0, limitBytes, stallPercent, highHits, highHitsPerMinute } = one;
  const { stall, throttling } = pressureSeveritiesOf(one);
  const sizes = [
    requestBytes === 0 ? 'no request' : `request ${bytes(requestBytes)}`,
    limitBytes === null ? 'no limit' : `limit ${bytes(limitBytes)}`,
  ];
  const hits = (highHitsPerMinute ?? 0) > 0 ? `${highHitsPerMinute}×/min` : `${highHits}× so far`;
  // With pod-level resources, the values are on the pod's cgroup.
  const shared = (text: string | undefined): string | undefined => text && `${text}, for the pod`;
  return row([h('strong', one.pod), h('p.note', one.name)], {
    Usage: [
      h('span', bytes(one.currentBytes)),
      h('p.note', sizes.join(', ')),
      stall !== 'ok' && note(`stalled ${percentText(stallPercent)} of the time`, stall),
    ],
    Protection: protectionCell(
      protectionText(one) ?? (one.sharesPodRequest === true ? shared(protectionText(ofPod)) : undefined),
      ofPod,
    ),
    Throttling: [
      value(highText(one) ?? shared(highText(ofPod))),
      (highHits ?? 0) > 0 && note(`throttled ${hits}`, throttling),
    ],
    ...rereadCells(one),
  });
}

function rereadCells(one: NamedContainer): Cells {
  const { refaultedBytes = 0, refaultedBytesPerMinute: perMinute, rereadCause: cause } = one;
  const { rereads } = pressureSeveritiesOf(one);
  const why = cause === undefined ? 'not known' : `reclaimed ${causeLabel(cause)}`;
  return {
    Rereads: [
      h(refaultedBytes < MIB ? 'span.muted' : 'span', bytes(refaultedBytes)),
      (perMinute ?? 0) > 0 && note(`now ${bytes(perMinute)}/min`, rereads),
    ],
    Cause:
      refaultedBytes < MIB
        ? undefined
        : [h(rereads === 'ok' ? 'span.muted' : `strong.toned.${rereads}`, why)],
  };
}

/** A pod whose containers cannot be read, as in a sandbox. */
function podRow({ namespace, name, cgroup, requestBytes }: OverviewPod): HTMLElement {
  const unknown = [h('span.muted', 'unknown')];
  return row([h('strong', `${namespace}/${name}`), h('p.note', 'the whole pod')], {
    Usage: [
      h('span', bytes(cgroup?.currentBytes ?? null)),
      h('p.note', requestBytes === 0 ? 'no request' : `request ${bytes(requestBytes)}`),
    ],
    Protection: cgroup === null ? unknown : protectionCell(protectionText(cgroup), cgroup),
    Throttling: cgroup === null ? unknown : [value(highText(cgroup))],
    Rereads: unknown,
  });
}

function row(name: readonly Child[], cells: Cells): HTMLElement {
  const cell = (column: keyof Cells): HTMLElement => {
    const content = cells[column];
    return content === undefined ? h('td') : h('td', h('span.label', `${column} `), ...content);
  };
  return h('tr', h('td', ...name), ...COLUMNS.map(cell));
}

/**
 * Shows the effective protection, since a written value counts only as far as the pod and its parents cover it. A small gap is
 * tolerated, because a parent's usage-based value may lag.
 */
function protectionCell(written: string | undefined, ofPod: Values): readonly Child[] {
  const { currentBytes = null, effectiveMinBytes = null, effectiveLowBytes = null } = ofPod;
  if (
    written === undefined ||
    currentBytes === null ||
    effectiveMinBytes === null ||
    effectiveLowBytes === null
  )
    return [value(written)];
  const effectiveBytes = Math.max(effectiveMinBytes, effectiveLowBytes);
  if (effectiveBytes === 0 && currentBytes > 0)
    return [value(undefined), note(`${written} is written, but not in force`, 'near')];
  const ownBytes = [ofPod.minBytes, ofPod.lowBytes].map((limit) =>
    limit === 'max' ? Infinity : (limit ?? 0),
  );
  return effectiveBytes < 0.9 * Math.min(currentBytes, Math.max(...ownBytes))
    ? [
        value(`${bytes(effectiveBytes)}, for the pod`),
        note(`${written} is written, but only partly in force`, 'near'),
      ]
    : [value(written)];
}

/** undefined if there is none. */
function protectionText({ minBytes = null, lowBytes = null }: Values): string | undefined {
  const part = (file: string, amount: OverviewLimit): readonly string[] =>
    amount === 0 ? [] : [`${file} ${bytes(amount)}`];
  const parts = [...part('min', minBytes), ...part('low', lowBytes)];
  return parts.length === 0 ? undefined : parts.join(', ');
}

/** undefined if there is none. */
function highText({ highBytes = null }: Values): string | undefined {
  return highBytes === 'max' ? undefined : `high ${bytes(highBytes)}`;
}

function value(text: string | undefined): HTMLElement {
  return text === undefined ? h('span.muted', 'none') : h('span', text);
}

function note(text: string, severity: Severity): HTMLElement {
  return h(severity === 'ok' ? 'p.note' : `p.note.toned.${severity}`, text);
}
