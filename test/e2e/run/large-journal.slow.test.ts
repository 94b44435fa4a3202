import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { journalPath } from '#cgroup/disk/journal-file.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

const FORMER_PODS = 100_000;
/** Half of the shipped heap. */
const HEAP = '--max-old-space-size=64';

function nodeqos(...args: readonly string[]): Promise<unknown> {
  return promisify(execFile)(process.execPath, [HEAP, 'dist/nodeqos.mjs', ...args]);
}

it('starts on a journal of 100,000 former pods, and keeps the records of the live ones', async () => {
  const folder = new TempFolder();
  onTestFinished(() => {
    folder.remove();
  });
  const root = folder.path('node');
  const path = journalPath(`${root}/var/lib/nodeqos`);
  await nodeqos(
    'fake-tree',
    '--dir',
    root,
    '--pods',
    'examples/pods',
    '--kubelet-config',
    'examples/kubelet.yaml',
  );
  await nodeqos('apply', '--root', root);
  const live = readFileSync(path, 'utf8');
  const ofPod = live
    .split(/(?<=\n)/)
    .filter((line) => line.includes('burstable-pod') && line.includes('memory.low'));
  expect(ofPod).toHaveLength(2);
  const former = Array.from({ length: FORMER_PODS }, (_, pod) =>
    ofPod.join('').replaceAll('-pod', `-pod${pod}`),
  );
  // The journal is compacted when it takes a new record, so leave one out.
  const lines = live.split(/(?<=\n)/);
  const others = lines.filter((line) => !line.includes('"kubepods.slice","file":"memory.low"'));
  writeFileSync(path, [...others, ...former].join(''));
  folder.write('node/sys/fs/cgroup/kubepods.slice/memory.low', '0\n');

  await nodeqos('run', '--once', '--enforce', '--root', root, '--listen', 'none');
  expect(
    readFileSync(path, 'utf8')
      .split(/(?<=\n)/, 100)
      .toSorted(),
  ).toEqual(lines.toSorted());
});
