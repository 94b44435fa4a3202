import { describe, expect, it } from 'vitest';
import { oomText } from '#agent/decide/explain/oom-figures.ts';
import type { Pod } from '#agent/model/pod.ts';
import { OomKills } from '#agent/observe/node/oom-kills.ts';
import type { FileRead } from '#cgroup/tree/file-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const TIER = 'kubepods/besteffort';
const INFERRED = '(inferred: no other has ended)';

/** Containers by name, with their IDs. */
function pod(name: string, ids: Readonly<Record<string, string>>): Pod {
  const containerStatuses = Object.entries(ids).map(([name, id]) => ({
    name,
    containerID: `containerd://${id}`,
  }));
  const containers = Object.keys(ids).map((name) => container(name));
  return podOf({
    name,
    metadata: { namespace: 'a', uid: name },
    spec: { containers },
    status: { containerStatuses },
  });
}

/** A tree that counts as the kernel does; paths are below the tier. */
class Node extends LiteralTree {
  readonly files: Record<string, string>;
  readonly watcher = new OomKills(this);
  pods = [pod('web', { app: 'a1', proxy: 'p1' }), pod('job', { main: 'm1' })];
  onRead: (path: string) => void = () => undefined;
  inodes = new Map<string, bigint>();

  constructor(files: Record<string, string> = {}) {
    super(files);
    this.files = files;
    for (const leaf of ['podweb/a1', 'podweb/p1', 'podjob/m1']) this.kill(leaf, 0);
  }

  override readFile(path: string): FileRead {
    this.onRead(path);
    return super.readFile(path);
  }

  override inodeOf(path: string): bigint | undefined {
    return this.inodes.get(path) ?? super.inodeOf(path);
  }

  kill(leaf: string, processes = 1): void {
    for (const parts = `${TIER}/${leaf}`.split('/'); parts.length > 0; parts.pop()) {
      const file = `${parts.join('/')}/memory.events`;
      this.files[file] = `oom_kill ${Number(this.files[file]?.split(' ')[1] ?? 0) + processes}\n`;
    }
  }

  remove(cgroup: string): void {
    for (const file of Object.keys(this.files))
      if (file.startsWith(`${TIER}/${cgroup}/`)) Reflect.deleteProperty(this.files, file);
  }

  tick(): readonly string[] {
    return this.watcher
      .take(this.pods, cgroupLayout('cgroupfs', '/'), 0)
      .map((kill) => oomText(kill).replace(/.* killed /, ''));
  }
}

/** Watched from after an earlier kill. */
function watched(): Node {
  const node = new Node();
  node.kill('podweb/a1');
  expect(node.tick()).toEqual([]);
  return node;
}

it.each([
  ['a container', 'podweb/a1', [], 'a/web, container app'],
  ['a cgroup inside a container', 'podweb/p1/init.scope', [], 'a/web, container proxy'],
  ['a container that is gone', 'podweb/a1', ['podweb/a1'], `a/web, container app ${INFERRED}`],
  [
    'one of two containers that are gone',
    'podweb/a1',
    ['podweb/a1', 'podweb/p1'],
    'a/web, in an unknown container',
  ],
  [
    'a restarted container whose ID is not listed yet',
    'podweb/a2',
    ['podweb/a1'],
    `a/web, container app ${INFERRED}`,
  ],
  ['a sandbox', 'podjob/pause', [], 'a/job, in an unknown container'],
  ['a pod that is gone', 'podjob/m1', ['podjob'], `a/job, container main ${INFERRED}`],
  ['one of two pods that are gone', 'podjob/m1', ['podjob', 'podweb'], `an unknown pod in ${TIER}`],
  ['a pod that is not listed', 'podx/x1', ['podjob'], `an unknown pod in ${TIER}/podx/x1`],
])('reports a kill in %s once', (_, leaf, removed, victim) => {
  const node = watched();
  node.kill(leaf, 2);
  for (const cgroup of removed) node.remove(cgroup);
  expect([node.tick(), node.tick()]).toEqual([[`2 processes of ${victim}`], []]);
});

it.each([
  [2, '1 process'],
  [4, '3 processes'],
  [1, '1 process'],
])('counts the victim of a group kill once, where the kernel counts %d', (counted, told) => {
  const node = watched();
  node.kill('podjob/m1', counted);
  node.files['kubepods/memory.events'] = `oom_kill ${counted + 1}\noom_group_kill 1\n`;
  expect(node.tick()).toEqual([`${told} of a/job, container main`]);
});

it('attributes a kill to a container that has restarted by the next tick', () => {
  const node = watched();
  node.kill('podweb/a1');
  node.remove('podweb/a1');
  node.kill('podweb/a2', 0);
  node.pods = [pod('web', { app: 'a2', proxy: 'p1' })];
  expect(node.tick()).toEqual([`1 process of a/web, container app ${INFERRED}`]);
});

it('counts from 0 in a cgroup that was recreated', () => {
  const node = watched();
  node.remove('podweb');
  node.inodes.set(`${TIER}/podweb`, 2n);
  node.kill('podweb/a1');
  expect(node.tick()).toEqual(['1 process of a/web, container app']);
});

it('reports only once a kill that happens during the scan', () => {
  const node = watched();
  node.kill('podjob/m1');
  node.onRead = (path) => {
    if (path.endsWith('m1/memory.events')) node.kill('podweb/p1');
  };
  expect([node.tick(), node.tick()]).toEqual([
    ['1 process of a/job, container main', '1 process of a/web, container proxy'],
    [],
  ]);
});

it('does not treat an unreadable counter as 0', () => {
  const node = watched();
  node.files['kubepods/memory.events'] = '!EMFILE';
  node.tick();
  node.files['kubepods/memory.events'] = 'oom_kill 1\n';
  expect(node.tick()).toEqual([]);
});

it('reads only one file per tick while there are no OOM events', () => {
  const node = watched();
  const read: string[] = [];
  node.onRead = (path) => void read.push(path);
  node.tick();
  expect(read).toEqual(['kubepods/memory.events']);
});

describe('the limit that caused an OOM kill', () => {
  const CONTAINER = `${TIER}/podweb/a1`;

  /** Counts as the kernel does: `oom` from the cgroup whose limit was reached upwards, `oom_kill` from the victim's. */
  class LimitedNode extends Node {
    constructor() {
      super();
      for (const file of Object.keys(this.files)) this.files[file] = 'oom 0\noom_kill 0\n';
      this.limitsAt(0);
    }

    count(key: string, cgroup: string): void {
      const raise = (file: string) => {
        this.files[file] = (this.files[file] ?? 'oom 0\noom_kill 0\n').replace(
          new RegExp(`(?<=^${key} )\\d+`, 'm'),
          (count) => String(Number(count) + 1),
        );
      };
      raise(`${cgroup}/memory.events.local`);
      this.files[`${cgroup}/memory.max`] = '4096\n';
      for (const parts = cgroup.split('/'); parts.length > 0; parts.pop())
        raise(`${parts.join('/')}/memory.events`);
    }

    limitsAt(atMs: number) {
      return this.watcher.take(this.pods, cgroupLayout('cgroupfs', '/'), atMs).map(({ limit }) => limit);
    }
  }

  it.each([
    [CONTAINER, undefined, { of: 'container', bytes: 4096n }],
    [CONTAINER, 'podweb/a1', { of: 'container' }],
    [CONTAINER, 'podweb', { of: 'container-or-pod' }],
    [`${TIER}/podweb`, undefined, { of: 'pod', bytes: 4096n }],
    [`${TIER}/podweb`, 'podweb/a1', { of: 'pod', bytes: 4096n }],
    [TIER, undefined, { of: 'tier', bytes: 4096n }],
    ['kubepods', 'podweb', { of: 'kubepods', bytes: 4096n }],
    [`${CONTAINER}/job`, 'podweb/a1/job', { of: 'inner' }],
    [`${TIER}/podjob/m1`, undefined, { of: 'node' }],
    [`${TIER}/podweb/p1`, 'podweb/a1', { of: 'node' }],
  ])('is identified after an oom event in %s, with %s removed', (breached, removed, limit) => {
    const node = new LimitedNode();
    node.count('oom', breached);
    node.count('oom_kill', CONTAINER);
    if (removed !== undefined) node.remove(removed);
    expect(node.limitsAt(1000)).toEqual([limit]);
  });

  it.each([
    ['job', 'inner'],
    ['container', 'container'],
  ])('for the cgroup %s below a container is: %s', (name, of) => {
    const node = new LimitedNode();
    for (const key of ['oom', 'oom_kill']) node.count(key, `${CONTAINER}/${name}`);
    expect(node.limitsAt(1000)).toEqual([{ of, bytes: 4096n }]);
  });

  it('is reported with the amount of protected page cache if the node ran out', () => {
    const node = new LimitedNode();
    const bytes = `${700 * 2 ** 20}\n`;
    for (const cgroup of ['kubepods', 'kubepods/poddb'])
      Object.assign(node.files, {
        [`${cgroup}/memory.min`]: bytes,
        [`${cgroup}/memory.current`]: bytes,
        [`${cgroup}/memory.stat`]: `inactive_file ${bytes}`,
      });
    node.count('oom_kill', CONTAINER);
    expect(node.tick().join()).toContain('The node held protected page cache: 700Mi under memory.min');
  });

  it.each([
    [2000, 'container'],
    [60_000, 'node'],
  ])('after an oom event in an earlier tick, for a kill at %d ms, is: %s', (atMs, of) => {
    const node = new LimitedNode();
    node.count('oom', CONTAINER);
    expect(node.limitsAt(1000)).toEqual([]);
    node.count('oom_kill', CONTAINER);
    node.remove('podweb/a1');
    expect(node.limitsAt(atMs)).toMatchObject([{ of }]);
  });
});
