import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { it } from 'vitest';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { PATIENCE_MS } from '../fakes/program/running-nodeqos.ts';

interface Step {
  readonly command: string;
  readonly shown: readonly string[];
}

function sessionsOf(page: string): readonly (readonly Step[])[] {
  return [...page.matchAll(/```console\n(.*?)```/gs)].map(([, session = '']) =>
    session
      .replaceAll('\\\n', '')
      .split(/^\$ /m)
      .slice(1)
      .map((step) => {
        const [command = '', ...shown] = step.trimEnd().split('\n');
        return { command, shown };
      }),
  );
}

/** The README's alias and fake tree, then its session with the daemon. */
function stepsOf(readme: string): readonly Step[] {
  const [first = [], second = []] = sessionsOf(readme);
  return [...first.slice(0, 2), ...second];
}

const GROWTH = /grew by ([\d.]+)Mi in [\d.]+ \w+(?:, and is ([\d.]+)Mi over)?/g;

/** Its amounts depend on when a tick comes. */
function withoutGrowth(text: string): string {
  return text.replaceAll(GROWTH, 'grew').replaceAll(/it uses [\d.]+Gi/g, 'it uses');
}

function firstGrowthIn(text: string) {
  const [, gainedMib, overMib = 0] = [...text.matchAll(GROWTH)][0] ?? [];
  return { gainedMib: Number(gainedMib), overMib: Number(overMib) };
}

/** A late tick raises the growth and the excess alike, so their difference is exact. */
function isAsShown(output: string, page: string): boolean {
  const [real, shown] = [firstGrowthIn(output), firstGrowthIn(page)];
  const lateMib = real.gainedMib - shown.gainedMib;
  const isExcessRight = shown.overMib === 0 || Math.abs(real.overMib - shown.overMib - lateMib) < 1;
  return isExcessRight && Math.abs(lateMib) < shown.gainedMib / 3;
}

/** The guide asks for that pause, since growth is measured over at most half of the time that the agent has watched. */
const BEFORE_GROWTH_MS = 30_000;

/** Types each command into one bash, and waits for what the README shows of its output. Returns all output. */
async function typed(steps: readonly Step[], beforeGrowthMs = 0): Promise<string> {
  const env = { PATH: `${dirname(process.execPath)}:${process.env['PATH'] ?? ''}` };
  const shell = spawn('bash', ['-e', '-O', 'expand_aliases'], { env });
  const closed = once(shell, 'close');
  let output = '';
  shell.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  shell.stdin.write("exec 2>&1; trap 'kill %%; wait' EXIT\n");
  const endMs = performance.now() + PATIENCE_MS;
  try {
    for (const { command, shown } of steps) {
      if (command.includes('--grow')) await sleep(beforeGrowthMs);
      shell.stdin.write(`${command}\n`);
      while (!shown.every((line) => withoutGrowth(output).includes(withoutGrowth(line)))) {
        if (shell.exitCode !== null || performance.now() > endMs)
          throw new Error(`${command} did not print ${shown.join(' and ')}:\n${output}`);
        await sleep(50);
      }
    }
  } finally {
    shell.stdin.end();
    await closed;
  }
  return output;
}

function inDryRun(readme: string): string {
  return readme
    .replace(' --enforce --listen', ' --listen')
    .replace(/^wrote /m, 'would write ')
    .replace(/^evicting/m, 'would evict');
}

it.concurrent.for([
  { mode: 'enforce', left: ['db', 'web'] },
  { mode: 'dry-run', left: ['batch', 'db', 'web'] },
])(
  "the README's daemon picks only the pod that the README names, without an error: $mode",
  async ({ mode, left }, { expect, onTestFinished }) => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const readme = readFileSync('README.md', 'utf8').replaceAll('/dev/shm/node', place.path('tree'));
    const output = await typed(stepsOf(mode === 'enforce' ? readme : inDryRun(readme)));
    expect(output).not.toMatch(/\b(?:error|crit): |^nodeqos: |drift in /m);
    expect(new Set(output.match(/(?<=(?:evicting|would evict) default\/)\w+/g))).toEqual(new Set(['batch']));
    expect(JSON.parse(readFileSync(place.path('tree/pods.json'), 'utf8'))).toMatchObject({
      items: left.map((name) => ({ metadata: { name } })),
    });
  },
);

it('the growth that the guide works out matches its first example', ({ expect }) => {
  const guide = readFileSync('docs/guide/protect.md', 'utf8').replaceAll(/\s+/g, ' ');
  const worked =
    /requests (\d+)Mi, has used (\d+)Mi all day, and then climbs to (\d+)Mi\. It has grown by (\d+)Mi, and is (\d+)Mi over/;
  const [request = 0, before = 0, now = 0, gained, over] = worked.exec(guide)?.slice(1).map(Number) ?? [];
  const { gainedMib, overMib } = firstGrowthIn(guide);
  expect([gained, over]).toEqual([now - before, now - request]);
  expect([gained, over]).toEqual([gainedMib, overMib].map(Math.round));
});

it.concurrent.for([
  { example: 'a leak', index: 0, victim: 'web' },
  { example: 'a peak', index: 1, victim: 'batch' },
])(
  '$example in the guide to protect evicts $victim, with the figure that the guide shows',
  async ({ index, victim }, { expect, onTestFinished }) => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const guide = readFileSync('docs/guide/protect.md', 'utf8').replaceAll(
      '/dev/shm/leak',
      place.path('tree'),
    );
    const [node = [], agent = [], ...examples] = sessionsOf(guide);
    const example = examples[index] ?? [];
    const alias = stepsOf(readFileSync('README.md', 'utf8')).slice(0, 1);
    const explain = {
      command: `nodeqos explain ${victim} --evicted --root ${place.path('tree')}`,
      shown: ['Why this pod'],
    };
    const output = await typed([...alias, ...node, ...agent, ...example, explain], BEFORE_GROWTH_MS);
    expect(isAsShown(output, example.flatMap(({ shown }) => shown).join()), output).toBe(true);
    expect(new Set(output.replaceAll(/\s+/g, ' ').match(/grew by \S+ in \S+/g)).size, output).toBe(1);
    expect(output.match(/(?<=evicting default\/)\w+/g)).toEqual([victim]);
  },
);
