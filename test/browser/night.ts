import { readFileSync } from 'node:fs';
import { DEMO_MEMORY, demoFiles } from '#agent/tools/demo/demo-node.ts';
import type { TempFolder } from '../fakes/files/temp-folder.ts';
import { MI } from '../fakes/node/built-node.ts';
import { run } from '../fakes/program/run-command.ts';

interface TraceLine {
  readonly signals: Readonly<Record<string, { readonly available: number; readonly capacity: number }>>;
  readonly pods: readonly { readonly metadata: { readonly name: string; readonly uid: string } }[];
  readonly usage: Readonly<Record<string, { readonly memoryWorkingSetBytes: number }>>;
}

const NOTEBOOK = 'notebook-alice';
const STEP_MS = 5000;

/** What pods use above their calm usage, in MiB by the minute. */
const GROWTH: Readonly<Record<string, (minute: number) => number>> = {
  [NOTEBOOK]: (minute) => Math.max(0, minute - 25) * 26,
  'nightly-report-q7d2x': (minute) => Math.max(0, minute - 175) * 15,
  'spark-executor-17': (minute) => Math.max(0, minute - 160) * 12,
  'catalog-4mzxk': (minute) => 150 + 90 * Math.sin(minute / 7) + 25 * Math.sin(minute / 1.3),
};

/**
 * Writes kubelet.yaml and a trace of the demo's node, whose path it returns. A notebook leaks until it is evicted; then batch
 * jobs grow, and the trace ends shortly before the next eviction.
 */
export async function demoNight(place: TempFolder): Promise<string> {
  const calm = await calmLine(place);
  const lines: string[] = [];
  let { pods } = calm;
  let written: TraceLine['pods'] | undefined;
  let shortForMs = 0;
  for (let atMs = 0; ; atMs += STEP_MS) {
    const line = grown(calm, pods, atMs);
    const availableMib = (line.signals['memory.available']?.available ?? 0) / MI;
    if (pods !== calm.pods && availableMib < 900) return place.write('night.jsonl', `${lines.join('\n')}\n`);
    lines.push(JSON.stringify({ atMs, ...line, pods: pods === written ? undefined : pods }));
    written = pods;
    shortForMs = availableMib < 800 ? shortForMs + STEP_MS : 0;
    if (shortForMs > 90_000) pods = pods.filter(({ metadata }) => metadata.name !== NOTEBOOK);
  }
}

async function calmLine(place: TempFolder): Promise<TraceLine> {
  for (const [name, text] of demoFiles()) place.write(name, text);
  await run(
    ...[
      'fake-tree',
      '--dir',
      place.path('node'),
      '--pods',
      place.path('pods.json'),
      '--memory-capacity',
      DEMO_MEMORY,
    ],
    ...['--kubelet-config', place.path('kubelet.yaml'), '--usage', place.path('usage-calm.json')],
  );
  await run('record', '--root', place.path('node'), '--out', place.path('calm.jsonl'), '--duration', '0s');
  return JSON.parse(readFileSync(place.path('calm.jsonl'), 'utf8')) as TraceLine;
}

function grown(calm: TraceLine, pods: TraceLine['pods'], atMs: number): TraceLine {
  const usage = Object.fromEntries(
    pods.map(({ metadata: { name, uid } }) => {
      const growth = Math.round((GROWTH[name]?.(atMs / 60_000) ?? 0) * MI);
      return [uid, { memoryWorkingSetBytes: (calm.usage[uid]?.memoryWorkingSetBytes ?? 0) + growth }];
    }),
  );
  const total = (of: TraceLine['usage']): number =>
    Object.values(of).reduce((sum, one) => sum + one.memoryWorkingSetBytes, 0);
  const taken = total(usage) - total(calm.usage);
  const signals = Object.entries(calm.signals).map(
    ([signal, { available, capacity }]) =>
      [signal, { available: available - (/memory/i.test(signal) ? taken : 0), capacity }] as const,
  );
  return { signals: Object.fromEntries(signals), pods, usage };
}
