// The files that each released build left when it was killed during an eviction, as test/fixtures/releases/record.sh stores them.
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { dayOf } from '#agent/decide/sizing/history.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { run } from '../fakes/program/run-command.ts';
import { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';

const FIXTURES = 'test/fixtures/releases';
const LEAK = 'kubepods/burstable/pod22222222-2222-4222-8222-222222222222';

const read = (path: string): string => readFileSync(path, 'utf8');
const linesOf = (path: string): readonly string[] => read(path).trim().split('\n');

/** Rebuilds the node. In the stored files only inodes and monotonic times are replaced, which no copy can keep. */
async function nodeLeftBy(release: string) {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const root = place.folder;
  const [mount, state] = [`${root}/sys/fs/cgroup`, `${root}/var/lib/nodeqos`];
  await run(
    ...['fake-tree', '--dir', root, '--memory-capacity', '4Gi', '--pods', `${FIXTURES}/pods.yaml`],
    ...['--usage', `${FIXTURES}/usage.yaml`, '--kubelet-config', `${FIXTURES}/kubelet.yaml`],
  );
  const left = linesOf(`${FIXTURES}/${release}/limits.txt`).map((line) => line.split(':'));
  const limits = (): readonly string[] => left.map(([file = '']) => read(`${mount}/${file}`).trim());
  const originalLimits = limits();
  for (const [file = '', value = ''] of left) writeFileSync(`${mount}/${file}`, `${value}\n`);

  cpSync(`${FIXTURES}/${release}/state`, state, { recursive: true });
  for (const name of readdirSync(state).filter((one) => /^(journal|pending|frozen)/.test(one))) {
    const text = read(`${state}/${name}`)
      .replaceAll(/(?<="cgroup":"([^"]+)"[^{}]*"inode":")\d+/g, (_, cgroup: string) =>
        String(statSync(`${mount}/${cgroup}`, { bigint: true }).ino),
      )
      .replaceAll(/(?<="(evictedAtMs|atMs)":)[\d.]+/g, String(systemClock.nowMs()));
    writeFileSync(`${state}/${name}`, text);
  }
  return { root, mount, state, limits, originalLimits };
}

// 0.1.0-first is commit 345df62, and 0.1.0 is commit 820011e.
const RELEASES = [
  '0.1.0-first',
  '0.1.0',
  '0.2.0',
  '0.3.0',
  '0.4.0',
  '0.5.0',
  '0.6.0',
  '0.7.0',
  '0.8.0',
  '0.9.0',
  '0.10.0',
  '0.11.0',
  '0.12.0',
  '0.13.0',
  '0.14.0',
  '0.15.0',
  '0.16.0',
  '0.17.0',
];

describe.each(RELEASES)('after an upgrade from %s', (release) => {
  const stored = `${FIXTURES}/${release}`;

  it('the agent starts with the old nodeqos.yaml and continues the eviction, and reset restores the limits', async () => {
    const { root, state, limits, originalLimits } = await nodeLeftBy(release);
    const [leftLimits, oldRecords] = [limits(), linesOf(`${state}/audit.jsonl`)];
    const agent = new RunningNodeqos([
      ...['run', '--enforce', '--root', root, '--pods', `${root}/pods.json`],
      ...['--config', `${stored}/nodeqos.yaml`, '--listen', 'none'],
    ]);
    onTestFinished(async () => {
      await agent.kill();
    });
    const newRecords = (): readonly string[] => linesOf(`${state}/audit.jsonl`).slice(oldRecords.length);
    await agent.until(
      () => newRecords().some((line) => line.includes('"kind":"no-eviction"')),
      'it waits for the pod',
    );
    expect((await agent.kill('SIGTERM')).code).toBe(0);

    expect(linesOf(`${state}/audit.jsonl`).slice(0, oldRecords.length)).toEqual(oldRecords);
    const actions = newRecords()
      .map((line) => JSON.parse(line) as { readonly kind: string })
      .filter(({ kind }) => ['evicting', 'eviction', 'drift', 'trouble'].includes(kind));
    expect(actions).toMatchObject([{ kind: 'eviction', name: 'leak', handedOver: true }]);
    expect(leftLimits).not.toEqual(originalLimits);
    expect((await run('reset', '--root', root)).status).toBe(0);
    expect(limits()).toEqual(originalLimits);
  });

  it('the agent closes the eviction in the audit log, once, if the pod has ended meanwhile', async () => {
    const { root, mount, state } = await nodeLeftBy(release);
    const list = JSON.parse(read(`${root}/pods.json`)) as { items: { metadata: { name: string } }[] };
    const items = list.items.filter(({ metadata }) => metadata.name !== 'leak');
    writeFileSync(`${root}/pods.json`, JSON.stringify({ ...list, items }));
    rmSync(`${mount}/${LEAK}`, { recursive: true });
    const once = ['run', '--once', '--root', root, '--pods', `${root}/pods.json`, '--listen', 'none'];
    await run(...once);
    await run(...once);

    const closing = linesOf(`${state}/audit.jsonl`).filter((line) => line.includes('"unresumed":true'));
    expect(closing.map((line) => JSON.parse(line))).toMatchObject([{ name: 'leak', outcome: 'gone' }]);
    const { stdout } = await run('explain', 'shop/leak', '--audit-log', `${state}/audit.jsonl`);
    const isConfirmed = read(`test/fixtures/releases/${release}/state/pending.json`).includes('isConfirmed');
    expect(stdout).toMatch(isConfirmed ? /leak was evicted.*has terminated/s : /leak was chosen.*not known/s);
    expect(stdout).toContain('256Mi');
  });

  it('the old nodeqos.yaml still protects a node that lacks the credentials and the socket that a drop-in names but does not need', async () => {
    const { root, mount } = await nodeLeftBy(release);
    rmSync(`${root}/var/lib/nodeqos`, { recursive: true });
    writeFileSync(`${mount}/${LEAK}/memory.low`, '0\n');
    const unused = {
      kubelet: { tokenFile: '/etc/token' },
      api: { kubeconfig: '/etc/kubeconfig' },
      runtime: { endpoint: '/run/cri.sock' },
    };
    cpSync(`${stored}/nodeqos.yaml`, `${root}/nodeqos.yaml`);
    mkdirSync(`${root}/nodeqos.yaml.d`);
    writeFileSync(`${root}/nodeqos.yaml.d/unused.yaml`, JSON.stringify(unused));
    const { status, stderr } = await run(
      ...['run', '--once', '--enforce', '--root', root, '--pods', `${root}/pods.json`],
      ...['--config', `${root}/nodeqos.yaml`, '--listen', 'none'],
    );
    expect([status, Number(read(`${mount}/${LEAK}/memory.low`)) > 0], stderr).toEqual([0, true]);
  });

  it('explain finds the eviction in the audit log', async () => {
    const { status, stdout, warnings } = await run(
      'explain',
      'shop/leak',
      '--audit-log',
      `${stored}/state/audit.jsonl`,
    );
    expect([status, warnings]).toEqual([0, []]);
    expect(stdout).toMatch(/shop\/leak.*256Mi/s);
  });

  it('replay of the trace evicts the same pod', async () => {
    const { stdout } = await run(
      'replay',
      `${stored}/state/trace.jsonl`,
      '--kubelet-config',
      `${FIXTURES}/kubelet.yaml`,
    );
    expect(new Set(stdout.match(/shop\/\w+/g))).toEqual(new Set(['shop/leak']));
  });

  it('the capture gives the same ranking, and a plan with nothing left to write', async () => {
    const answer = async (command: string): Promise<unknown> =>
      JSON.parse((await run(command, '--root', `${stored}/capture.tar.gz`, '-o', 'json')).stdout);
    expect(await answer('rank')).toMatchObject({ order: [{ name: 'leak' }, { name: 'db' }] });
    const { entries } = (await answer('plan')) as { readonly entries: readonly { action: string }[] };
    expect(new Set(entries.map(({ action }) => action))).toEqual(new Set(['keep']));
  });
});

describe.each([
  ['0.2.0', 9839],
  ['0.3.0', 9740],
  ['0.4.0', 9725],
  ['0.5.0', 9863],
  ['0.6.0', 9394],
  ['0.7.0', 9913],
  ['0.8.0', 8913],
  ['0.9.0', 9289],
  ['0.10.0', 9534],
  ['0.11.0', 9838],
  ['0.12.0', 9815],
  ['0.13.0', 9983],
  ['0.14.0', 9912],
  ['0.15.0', 9883],
  ['0.16.0', 9915],
  ['0.17.0', 9898],
])('the frozen pods and the history of %s', (release, watchedMs) => {
  it('a frozen pod is thawed', async () => {
    const { root, mount } = await nodeLeftBy(release);
    writeFileSync(`${mount}/${LEAK}/cgroup.freeze`, '1\n');
    expect((await run('reset', '--thaw-only', '--root', root)).status).toBe(0);
    expect(read(`${mount}/${LEAK}/cgroup.freeze`).trim()).toBe('0');
  });

  it('advise counts the history', async () => {
    const { root, state } = await nodeLeftBy(release);
    const [day = ''] = readdirSync(`${state}/history`);
    renameSync(`${state}/history/${day}`, `${state}/history/${dayOf(Date.now(), 1)}.v1.jsonl`);
    const { stdout } = await run('advise', '--root', root, '-o', 'json');
    expect(JSON.parse(stdout)).toMatchObject({ basis: { watched: 2, watchedMs }, warnings: [] });
  });
});

describe('the memory.min with which a killed 0.3.0 had pinned page cache', () => {
  async function nodeWithLoans() {
    const node = await nodeLeftBy('0.3.0-loans');
    const { root, mount } = node;
    const kubelet =
      '{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, cgroupDriver: cgroupfs}';
    writeFileSync(`${root}/var/lib/kubelet/config.yaml`, kubelet);
    const files = read(`${FIXTURES}/0.3.0-loans/limits.txt`).match(/^.*memory\.min/gm) ?? [];
    const start = async (settings: string) => {
      writeFileSync(
        `${root}/own.yaml`,
        `{apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, profile: protect, ${settings}}`,
      );
      await run(
        'run',
        '--once',
        '--root',
        root,
        '--pods',
        `${root}/pods.json`,
        '--config',
        `${root}/own.yaml`,
      );
    };
    return { ...node, start, loans: () => files.filter((file) => read(`${mount}/${file}`) !== '0\n').length };
  }

  it('is cleared by the first enforcing agent, and reset then restores the rest', async () => {
    const { root, start, loans, limits, originalLimits } = await nodeWithLoans();
    await start('mode: dry-run');
    expect(loans()).toBeGreaterThan(2);
    await start('mode: enforce');
    expect(loans()).toBe(0);
    await run('reset', '--root', root);
    expect(limits()).toEqual(originalLimits);
  });

  it('is cleared by reset alone', async () => {
    const { root, loans, limits, originalLimits } = await nodeWithLoans();
    await run('reset', '--root', root);
    expect([loans(), limits()]).toEqual([0, originalLimits]);
  });
});
