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

/** The README's alias and its fake tree, then its session with the daemon. */
function stepsOf(readme: string): readonly Step[] {
  const [first = [], second = []] = sessionsOf(readme);
  return [...first.slice(0, 2), ...second];
}

/** Types each command into one bash, and waits for what the README shows of its output. Returns all output. */
async function typed(steps: readonly Step[]): Promise<string> {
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
      shell.stdin.write(`${command}\n`);
      while (!shown.every((line) => output.includes(line))) {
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
    .replace(' --enforce &', ' &')
    .replace('9 written', '9 would be written')
    .replace(/^wrote (.*): 870Mi/m, 'would write $1: max')
    .replace(/^evicting/m, 'would evict')
    .replace(/^default\/batch is gone.*/m, 'No pod was evicted, and default/batch/job is back at 300Mi.');
}

it.concurrent.for([
  { profile: 'kubelet', mode: 'enforce', left: ['db', 'web'] },
  { profile: 'protect', mode: 'enforce', left: ['db', 'web'] },
  { profile: 'kubelet', mode: 'dry-run', left: ['batch', 'db', 'web'] },
  { profile: 'protect', mode: 'dry-run', left: ['batch', 'db', 'web'] },
])(
  "the README's daemon picks only the growing pod, without an error: $profile, $mode",
  async ({ profile, mode, left }, { expect, onTestFinished }) => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const readme = readFileSync('README.md', 'utf8')
      .replaceAll('/dev/shm/node', place.path('tree'))
      .replace('$ nodeqos run', profile === 'protect' ? '$& --profile protect' : '$&');
    const output = await typed(stepsOf(mode === 'enforce' ? readme : inDryRun(readme)));
    expect(output).not.toMatch(/\b(?:error|crit): |^nodeqos: |drift in /m);
    expect(new Set(output.match(/(?<=(?:evicting|would evict) default\/)\w+/g))).toEqual(new Set(['batch']));
    expect(output.includes('this node has no kubelet')).toBe(profile === 'protect');
    expect(JSON.parse(readFileSync(place.path('tree/pods.json'), 'utf8'))).toMatchObject({
      items: left.map((name) => ({ metadata: { name } })),
    });
  },
);

it.concurrent.for([
  { example: 'a leak', index: 0, victim: 'web' },
  { example: 'a peak', index: 1, victim: 'batch' },
])(
  "after the README's commands, $example in the guide to eviction costs $victim, and has one figure for its growth",
  async ({ index, victim }, { expect, onTestFinished }) => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const guide = readFileSync('docs/guide/eviction.md', 'utf8')
      .replaceAll('/dev/shm/node', place.path('tree'))
      .replaceAll(/grew by \d.*/g, 'grew by');
    const [node = [], agent = [], ...examples] = sessionsOf(guide);
    const [readme = []] = sessionsOf(
      readFileSync('README.md', 'utf8').replaceAll('/dev/shm/node', place.path('tree')),
    );
    const explain = {
      command: `nodeqos explain ${victim} --evicted --root ${place.path('tree')}`,
      shown: ['Why this pod'],
    };
    const output = await typed([...readme, ...node, ...agent, ...(examples[index] ?? []), explain]);
    expect(new Set(output.replaceAll(/\s+/g, ' ').match(/grew by \S+ in \S+/g)).size, output).toBe(1);
    expect(output.match(/(?<=evicting default\/)\w+/g)).toEqual([victim]);
  },
);
