import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { captures } from './markdown.ts';
import { expectReadmeSession, expectSession, sessionsIn } from './sessions.ts';

it("the README's commands print the output that it shows, and the two warnings that it mentions", () => {
  expect(expectReadmeSession('.')).toEqual([
    expect.stringContaining('of the memory.min of kubepods is unused'),
    expect.stringContaining('memory.min equals the memory limit of default/db'),
  ]);
});

it("the README's predictions begin with the lines that it shows, and print no warning", () => {
  const [, , session = '', ...untested] = sessionsIn('README.md');
  expect(session).toMatch(/preempt .* --pod .*preempt .* --group .*taints /s);
  expect(untested).toEqual([]);
  expect(expectSession(session.replaceAll(/^\$ (.*)/gm, '$$ set -o pipefail; $1 | sed -n 1,2p'))).toEqual([]);
});

it.each(['what-if'])(
  'the examples in the guide to %s print the output that it shows, and no warning',
  (page) => {
    // test/cluster/ has helm, and runs the others.
    const sessions = sessionsIn(`docs/guide/${page}.md`).filter((session) => !session.includes('$ helm '));
    expect(sessions).not.toEqual([]);
    // 1 is the answer "no".
    expect(expectSession(sessions.join(''), '.', [0, 1])).toEqual([]);
  },
);

it('the example of a disk and a PID shortage prints the output that the guide shows, and no warning', () => {
  const [session = 'missing'] = sessionsIn('docs/reference/signals.md');
  expect(session).toMatch(/nodefs.available.*MET.*pid.available.*MET/s);
  expect(expectSession(session)).toEqual([]);
});

it('the recipe for a tree made by hand gives a complete tree, its values and a ranking', () => {
  const page = 'docs/reference/inputs.md';
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  symlinkSync(resolve('dist'), place.path('dist'));
  const [recipe = ''] = captures(readFileSync(page, 'utf8'), /```sh\n(.*?)```/gs);
  execFileSync('sh', ['-ec', recipe], { cwd: place.folder });
  expect(expectSession(sessionsIn(page).join(''), place.folder)).toEqual([
    expect.stringContaining('no KubeletConfiguration was found'),
    expect.stringContaining('memory_recursiveprot'),
  ]);
});

it("on a node that is too small for the README's pods, the daemon kills only the first in the ranking", () => {
  const session = `
$ nodeqos fake-tree --dir /dev/shm/node --memory-capacity 2900Mi --kubelet-config examples/kubelet.yaml --pods examples/eviction/pods.yaml --usage examples/eviction/usage.yaml
$ nodeqos run --once --enforce --root /dev/shm/node | grep -o 'evicting [^:]*'
evicting default/batch
$ cat /dev/shm/node/sys/fs/cgroup/*/*/*pod*/cgroup.kill | grep -o 1 | wc -l
1
`;
  expectSession(session);
});

it.each(['README.md', 'docs/guide/install.md'])('the nodeqos.yaml in %s is complete and valid', (page) => {
  const [text = ''] = captures(readFileSync(page, 'utf8'), /```yaml\n(.*?)```/gs);
  expect(readNodeQosConfiguration({ file: page, text }, [])).toMatchObject({
    errors: [],
    settings: { mode: 'enforce' },
  });
});
