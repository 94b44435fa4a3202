// A capture of a real node with CRI-O 1.34, crun, conmon in the pods, and a kubelet 1.36 with TieredReservation.
import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { run } from '../fakes/program/run-command.ts';

const CAPTURE = 'test/fixtures/node/crio-crun.tar.gz';
const MI = 2 ** 20;

const ask = async (...argv: string[]) =>
  JSON.parse((await run(...argv, '--root', CAPTURE, '-o', 'json')).stdout);

it("the plan throttles in crun's sub-cgroup, protects both levels, and leaves conmon alone", async () => {
  const { entries } = await ask('plan');
  const ofApp = entries
    .filter(({ pod, container, file }) => pod === 'two' && container === 'app' && file !== 'memory.min')
    .map(({ cgroup, file, desired }) => [
      /\.scope(.*)$/.exec(cgroup)?.[1],
      file,
      Math.round(desired / MI) || desired,
    ]);
  expect(ofApp.toSorted()).toEqual([
    ['', 'memory.high', 'max'],
    ['', 'memory.low', 48],
    ['/container', 'memory.high', 170],
    ['/container', 'memory.low', 48],
  ]);
  expect(entries.filter(({ cgroup, action }) => cgroup.includes('conmon') || action === 'missing')).toEqual(
    [],
  );
});

it('under CRI-O, every pod is measured and ranked', async () => {
  const { stdout, warnings } = await run('rank', '--root', CAPTURE);
  expect(stdout.match(/(?<=^ +\S+ +default\/)\w+/gm)).toEqual([
    'best',
    'shared',
    'two',
    'hostnet',
    'inits',
    'guar',
  ]);
  expect(warnings).toEqual([]);
});

it("explain counts throttling events once, although the scope's counter includes those of its sub-cgroup", async () => {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  execFileSync('tar', ['-xzf', CAPTURE, '-C', place.folder]);
  for (const path of readdirSync(place.folder, { recursive: true, encoding: 'utf8' }))
    if (/\.scope\/(container\/)?memory\.events(\.local)?$/.test(path))
      writeFileSync(
        `${place.folder}/${path}`,
        `low 0\nhigh ${path.endsWith('.scope/memory.events') ? 14 : 7}\nmax 0\noom_kill 0\n`,
      );
  const { stdout } = await run('explain', 'hostnet', '--root', place.folder);
  expect(stdout).toContain('throttled at memory.high 7 times');
});
