import { expect, it } from 'vitest';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import { ansiText } from '#agent/tools/top/lines.ts';
import { type Content, frameOf, type ScreenSize } from '#agent/tools/top/screen.ts';
import { afterKey, INITIAL_VIEW, type View } from '#agent/tools/top/view.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';
import { HOSTILE_NAMES } from '#test/fakes/program/hostile-names.ts';

const SMALL = { columns: 80, rows: 24 };
const MANY = Array.from({ length: 60 }, (_, index) => `p${index + 1}`);

/** The pods are evicted in the order of their names here. */
function contentOf(names: readonly string[], available = '8Gi'): Content {
  const pods = names.map((name, index) =>
    memoryPod(name, 10 + index, { priority: index, uid: encodeURIComponent(name) }),
  );
  return { overview: nodeOverview(overviewInputs(pods, available)) };
}

function screenOf(content: Content, view: View, size: ScreenSize = SMALL): string {
  return frameOf(content, view, size)
    .lines.map((line) => line.map(({ text }) => text).join(''))
    .join('\n');
}

function pressed(content: Content, keys: string): View {
  return keys.split(' ').reduce((view, key) => {
    const next = afterKey(view, key, frameOf(content, view, SMALL));
    if (next === 'quit') throw new Error(`${key} quits`);
    return next;
  }, INITIAL_VIEW);
}

it.each(Object.entries(HOSTILE_NAMES))(
  'keeps every page within the screen, and escapes a hostile name: %s',
  (_, name) => {
    const recent = {
      evictions: [{ atMs: 0, pod: name, uid: null, cause: name, outcome: name }],
      writes: [{ atMs: 0, target: name, file: name, from: null, to: 1, outcome: name }],
    };
    const content = {
      overview: {
        ...withContainers(contentOf([name, 'b']), name).overview,
        nodeName: name,
        warnings: [name],
        recent,
      },
      error: name,
    };
    for (const view of ['escape', 'enter', 'down enter', 'n', '?'].map((keys) => pressed(content, keys))) {
      for (const size of [
        { columns: 1, rows: 1 },
        { columns: 14, rows: 9 },
        SMALL,
        { columns: 200, rows: 50 },
      ]) {
        const rows = screenOf(content, view, size).split('\n');
        expect(rows).toHaveLength(size.rows);
        expect(rows.filter((row) => row.length > size.columns || /[^ -~█░│─…]/.test(row))).toEqual([]);
      }
    }
  },
);

it('truncates a long name in the middle, and shows it in full on the pod page', () => {
  const content = contentOf([HOSTILE_NAMES.long]);
  expect(screenOf(content, INITIAL_VIEW)).toMatch(/^> 1 default\/long-\S*…ng-end +0 +10Mi/m);
  expect(screenOf(content, pressed(content, 'enter')).replaceAll(/\s/g, '')).toContain(HOSTILE_NAMES.long);
});

it.each([
  ['end', /-60 of 60 (?:.*\n)+>60 default\/p60 /],
  ['end down home up', /^> 1 /m],
  ['s', /NO SHORTAGE {2}first in a shortage: default\/p1\n(?:.*\n)+.*by usage.*\n.*\n>60 /],
  ['/ P 4 q backspace 2 enter enter', /Turn +42 of 60/],
  ['/ x enter enter', /No pod matches/],
  ['/ x escape', /^> 1 /m],
])('shows the expected screen after the keys %s', (keys, expected) => {
  const content = contentOf(MANY);
  expect(screenOf(content, pressed(content, keys))).toMatch(expected);
});

it('keeps the same pod selected when the order changes, and says so when it is gone', () => {
  const content = contentOf(['a', 'b', 'c']);
  expect(screenOf(contentOf(['a', 'c', 'b']), pressed(content, 'down'))).toMatch(/^> 3 default\/b/m);
  expect(screenOf(contentOf(['b']), pressed(content, 'enter'))).toContain('no longer on the node');
});

it.each([
  ['1100Mi', '33', 'NEAR'],
  ['400Mi', '31', 'MET'],
])('marks a signal at %s by a colour and by a word', (available, colour, word) => {
  const [, line = []] = frameOf(contentOf(['a'], available), INITIAL_VIEW, SMALL).lines;
  expect(ansiText(line, { hasColour: true, hasUtf8: true })).toContain(`[0;1;${colour}m${word}`);
  expect(ansiText(line, { hasColour: false, hasUtf8: true })).toContain(`[0;1m${word}`);
});

it('names the growing pods once memory is near a threshold', () => {
  const screens = ['8Gi', '1100Mi'].map((available) => {
    const { overview } = contentOf(['a', 'b', 'c'], available);
    const pods = overview.pods.map((pod, index) => ({ ...pod, changeBytesPerMinute: index << 20 }));
    return /growing +(.*)/.exec(screenOf({ overview: { ...overview, pods } }, INITIAL_VIEW))?.[1];
  });
  expect(screens).toEqual([undefined, 'default/c +2Mi/min, default/b +1Mi/min']);
});

it('after a failed refresh, shows the time of the last update and the error', () => {
  expect(screenOf({ ...contentOf(['a']), error: 'bad file' }, INITIAL_VIEW)).toContain(
    'Not updated since 03:00:00: bad file',
  );
});

it.each([
  ['501Mi', /MET +soft 1Gi, not hard 500Mi$/m],
  ['499Mi', /MET +hard 500Mi, soft 1Gi$/m],
])('says which thresholds are met at %s', (available, expected) => {
  expect(screenOf(contentOf(['a'], available), INITIAL_VIEW, { columns: 100, rows: 24 })).toMatch(expected);
});

it('calls a threshold deferred if the signal is below it and it is not met', () => {
  const { overview } = contentOf(['a'], '501Mi');
  const signals = overview.signals.map((one) => ({ ...one, available: 400 * 2 ** 20 }));
  expect(
    screenOf({ overview: { ...overview, signals } }, INITIAL_VIEW, { columns: 120, rows: 24 }),
  ).toContain('soft 1Gi, hard 500Mi deferred');
});

it.each([
  ['memory.oom.group', '1 -> 0'],
  ['memory.swap.max', '1B -> 0'],
])('shows a write to %s as %s', (file, change) => {
  const writes = [{ atMs: 0, target: 'a', file, from: 1, to: 0, outcome: 'written' }];
  const overview = { ...contentOf(['a']).overview, recent: { evictions: [], writes } };
  expect(screenOf({ overview }, INITIAL_VIEW)).toContain(`${file} ${change}`);
});

it.each([
  [80, 'PRIO|USAGE|OVER|PER MIN|STALL|THROTTLED'],
  [120, 'CLASS|PRIO|USAGE|REQUEST|OVER|PER MIN|STALL|THROTTLED|WITH CACHE|COVERED'],
])('keeps two spaces between headings at %i columns', (columns, headings) => {
  expect(screenOf(contentOf(['a']), INITIAL_VIEW, { columns, rows: 24 }).replaceAll(/ {2,}/g, '|')).toContain(
    headings,
  );
});

it('shows a long caveat in full, since it ends with the remedy', () => {
  const { overview } = contentOf(['a']);
  const next = { ...overview.next, caveat: `${'a long reason; '.repeat(20)}remedy` };
  expect(screenOf({ overview: { ...overview, next } }, INITIAL_VIEW)).toContain('remedy');
});

it('labels the node\'s pressure "PSI some", since it is not the stall that confirms a shortage', () => {
  const { overview } = contentOf(['a']);
  expect(screenOf({ overview: { ...overview, stallPercent: 38.26 } }, INITIAL_VIEW)).toContain(
    'PSI some 38%',
  );
});

/** Each pod gets one container of this name, and that of the first pod is stalled and throttled. */
function withContainers({ overview }: Content, name: string): Content {
  const amounts = {
    name,
    currentBytes: 2048,
    heldBytes: 1024,
    limitBytes: null,
    highHits: 9,
    refaultedBytesPerMinute: 0,
  };
  const pods = overview.pods.map((pod, index) => ({
    ...pod,
    containers: [{ ...amounts, stallPercent: index === 0 ? 40 : 0, highHitsPerMinute: index === 0 ? 7 : 0 }],
  }));
  return { overview: { ...overview, pods } };
}

it("shows a stalled container's percentage in red, and the container table only if the pods leave rows free", () => {
  const content = withContainers(contentOf(['a', 'b']), 'app');
  expect(screenOf(content, INITIAL_VIEW)).toMatch(
    /slowed {2}default\/a\/app stalled 40% and throttled\n.*default\/a\/app +40% +0 +7 /s,
  );
  const spans = frameOf(content, INITIAL_VIEW, SMALL).lines.flat();
  expect(
    spans.filter(({ text }) => text.includes('40%')).map(({ styles }) => styles.includes('red')),
  ).toEqual([true, true, true]);
  expect(screenOf(withContainers(contentOf(MANY), 'app'), INITIAL_VIEW)).not.toContain('CONTAINER');
});

it.each([160, 200])('truncates no ranking reason at %i columns', (columns) => {
  expect(screenOf(contentOf(MANY), INITIAL_VIEW, { columns, rows: 50 })).toMatch(
    / lower priority than #12\n/,
  );
});

it('puts a container that rereads before one that is only throttled, and names the cause', () => {
  const { overview } = withContainers(contentOf(['a', 'b']), 'app');
  const strains = [
    { stallPercent: 2 },
    { refaultedBytesPerMinute: 300 << 20, rereadCause: 'within-request' as const },
  ];
  const pods = overview.pods.map((pod, index) => ({
    ...pod,
    containers: pod.containers?.map((one) => ({ ...one, ...strains[index] })),
  }));
  expect(screenOf({ overview: { ...overview, pods } }, INITIAL_VIEW)).toMatch(
    /REREADS\/MIN +CAUSE +THROTTLED\/MIN *\n default\/b\/app +0% +300Mi +within-request +0 *\n default\/a\/app +2% +0 +- +7/,
  );
});
