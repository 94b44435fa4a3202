import { readFileSync } from 'node:fs';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { chooseEvictor } from '#agent/decide/node/eviction-mode.ts';
import { podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import { type AutoSource, lastResort } from '#agent/peers/auto-pods.ts';
import { PodsApi } from '#agent/peers/pods-api/pods-api.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { podOf } from '#test/fakes/memory-qos/planning.ts';
import { encodedPod, FakePodsApi, field } from '#test/fakes/peers/pods-api-server.ts';
import { run } from '#test/fakes/program/run-command.ts';

/** Pods as an API server of 1.34 gave them in both encodings; test/cluster/protobuf.test.ts writes it. */
const SAMPLE = JSON.parse(
  readFileSync(new URL('../../../fixtures/protobuf-pods.json', import.meta.url), 'utf8'),
) as readonly {
  readonly json: PlainRecord;
  readonly protobuf: string;
}[];
const DEADLINE_MS = 5000;
const RUNNING = field(3, field(1, 'Running'));
const FROM_FILE = field(12, field(1, 'kubernetes.io/config.source'), field(2, 'file'));
const STATIC = field(1, field(1, 'static'), FROM_FILE);
const BAD_OVERHEAD = field(2, field(32, field(1, 'memory'), field(2, field(1, 'much'))));

let kubelet: FakePodsApi;
let clock: FakeClock;
let source: PodsApi;
let over: AbortController;

beforeEach(async () => {
  kubelet = await new FakePodsApi().start();
  kubelet.pods = [encodedPod('b'), encodedPod('a')];
  clock = new FakeClock();
  source = new PodsApi({ socket: kubelet.socket, deadlineMs: DEADLINE_MS, clock });
  over = new AbortController();
});

afterEach(() => {
  over.abort();
  source.close();
  kubelet.remove();
});

describe('a list from the Pods API', () => {
  it('decodes to the same pods as their JSON', async () => {
    kubelet.pods = SAMPLE.map(({ protobuf }) => Buffer.from(protobuf, 'base64'));
    expect((await source.list(over.signal)).pods).toEqual(SAMPLE.map(({ json }) => podOf(json)));
  });

  it('is the same object while no field that nodeqos reads changes, and may be empty', async () => {
    const first = await source.list(over.signal);
    kubelet.pods = [encodedPod('a', field(3, field(6, '10.0.0.1'))), encodedPod('b')];
    expect(await source.list(over.signal)).toBe(first);
    kubelet.pods = [];
    expect((await source.list(over.signal)).pods).toEqual([]);
  });

  it('reads the DRA claims of 1.37, and marks a pod with those of 1.38 as possibly critical', async () => {
    const claim = field(21, field(4, field(1, 'memory'), field(2, field(1, '1Ki'))));
    kubelet.pods = [encodedPod('a', field(3, claim)), encodedPod('b', field(3, field(24, field(1, 'c'))))];
    const { pods, warnings } = await source.list(over.signal);
    expect(pods.map((pod) => [podMemoryRequestBytes(pod), pod.mayBeCritical])).toEqual([
      [1024n, undefined],
      [0n, true],
    ]);
    expect(warnings).toMatchObject([{ code: 'pods-source', pod: 'shop/b' }]);
  });

  it.each([
    [status.FAILED_PRECONDITION, 'has not synced its pods yet'],
    [status.RESOURCE_EXHAUSTED, 'rate limiting'],
    [status.UNIMPLEMENTED, 'does not serve v1alpha1.Pods'],
    [status.INTERNAL, 'did not return a complete pod list'],
  ])('fails with a clear error for the gRPC status %i', async (code, message) => {
    kubelet.trouble = code;
    await expect(source.list(over.signal)).rejects.toThrow(message);
  });

  it.each([
    [encodedPod('a', BAD_OVERHEAD), 'the pod shop/a that cannot be read (spec.overhead.memory'],
    [encodedPod('a').subarray(0, 7), 'did not return a complete pod list'],
  ])('fails with a clear error if a pod is invalid or truncated', async (pod, message) => {
    kubelet.pods = [pod];
    await expect(source.list(over.signal)).rejects.toThrow(message);
  });

  it('works as --pods for the commands, and selects the api evictor', async () => {
    const { stdout } = await run('qos', '--pods', `pods-api:${kubelet.socket}`, '-o', 'json');
    expect(JSON.parse(stdout) as object).toMatchObject({ pods: [{ name: 'a' }, { name: 'b' }] });
    expect((await run('qos', '--pods', `pods-api:${kubelet.folder}/none`)).status).toBe(69);
    expect((await run('qos', '--pods', 'pods-api:')).status).toBe(64);
    expect(chooseEvictor('auto', source.name)).toEqual({ name: 'api' });
  });
});

describe('a watch of the Pods API', () => {
  let updates: string[];
  let watching: Promise<void>;

  function watch(): void {
    updates = [];
    watching = source.watch((update) => {
      if (update.kind === 'unavailable') updates.push(update.failure.message);
      if (update.kind === 'pods')
        updates.push(update.snapshot.pods.map(({ name, phase = '' }) => name + phase).join());
    }, over.signal);
  }

  /** Waits for a state, while the clock moves on by `stepMs` for each look. */
  async function until(isReached: () => boolean, stepMs = 0): Promise<void> {
    await vi.waitUntil(
      async () => {
        if (isReached()) return true;
        await clock.advance(stepMs);
        return false;
      },
      { timeout: 20_000, interval: 10 },
    );
  }

  /** Lets the pause between two watches pass, and no timeout. */
  async function nextWatch(pauses: number): Promise<void> {
    await until(() => clock.slept.filter((ms) => ms <= 1000).length >= pauses);
    await clock.advance(1000);
  }

  it('keeps no finished pods', async () => {
    const failed = field(3, field(1, 'Failed'));
    kubelet.pods = [...kubelet.pods, encodedPod('c', failed)];
    watch();
    await until(() => updates.length === 1);
    kubelet.send('modified', encodedPod('a', failed));
    await until(() => updates.length === 2);
    expect(updates).toEqual(['a,b', 'b']);
  });

  it('reports the whole list once, then each change, and closes when it is stopped', async () => {
    watch();
    await until(() => updates.length === 1);
    kubelet.send('added', encodedPod('c'));
    kubelet.send('modified', encodedPod('c'));
    kubelet.send('unknown', encodedPod('d'));
    kubelet.send('modified', encodedPod('a', RUNNING));
    kubelet.send('deleted', encodedPod('b'));
    await until(() => updates.length >= 4);
    expect(updates).toEqual(['a,b', 'a,b,c', 'aRunning,b,c', 'aRunning,c']);
    over.abort();
    await watching;
    await until(() => kubelet.openWatchCount === 0);
  });

  it('catches up on missed changes after it was dropped, without reporting an outage', async () => {
    watch();
    await until(() => updates.length === 1);
    kubelet.pods = [encodedPod('c')];
    kubelet.dropWatches();
    await nextWatch(1);
    await until(() => updates.length >= 2);
    expect(updates).toEqual(['a,b', 'c']);
  });

  it.each([
    ['they are back', ['a', 'b'], 0, 'aRunning,bRunning'],
    ['the deadline', [], 100, ''],
  ])(
    'keeps the pods that a restarted kubelet does not list yet, until %s',
    async (...[, added, stepMs, last]) => {
      watch();
      await until(() => updates.length === 1);
      kubelet.pods = [];
      kubelet.dropWatches();
      await nextWatch(1);
      await until(() => kubelet.watchCount === 2);
      for (const name of added) kubelet.send('added', encodedPod(name, RUNNING));
      await until(() => updates.length >= 2, stepMs);
      expect(updates).toEqual(['a,b', last]);
    },
  );

  it('reports each stage of a restart once, and the list again after it', async () => {
    watch();
    await until(() => updates.length === 1);
    kubelet.stop();
    await nextWatch(1);
    await until(() => updates.length === 2);
    kubelet.trouble = status.FAILED_PRECONDITION;
    await kubelet.start();
    await nextWatch(2);
    await nextWatch(3);
    await until(() => kubelet.watchCount === 3);
    kubelet.trouble = undefined;
    await nextWatch(4);
    await until(() => updates.length >= 4);
    expect(updates).toEqual([
      'a,b',
      expect.stringContaining('does not exist'),
      expect.stringContaining('has not synced its pods yet'),
      'a,b',
    ]);
  });

  it('reports an error, not a list, if it ends before the initial state is complete', async () => {
    kubelet.trouble = 'cut';
    watch();
    await until(() => updates.length >= 1);
    expect(updates).toEqual([expect.stringContaining('did not return a complete pod list')]);
  });

  it('reports "did not answer" if the kubelet hangs with its connection open', async () => {
    watch();
    await until(() => updates.length === 1);
    kubelet.trouble = 'hang';
    await until(() => updates.length >= 2, DEADLINE_MS);
    expect(updates).toEqual(['a,b', expect.stringContaining('did not answer within 5 s')]);
  });

  it('reports an unreadable pod as an error, instead of a list without that pod', async () => {
    watch();
    await until(() => updates.length === 1);
    kubelet.send('added', encodedPod('c', BAD_OVERHEAD));
    kubelet.send('added', encodedPod('d'));
    await until(() => updates.length >= 2);
    expect(updates).toEqual(['a,b', expect.stringContaining('shop/c that cannot be read')]);
  });
});

describe('the Pods API in auto', () => {
  const manifests = (exist: boolean): AutoSource => ({
    name: 'auto',
    list: () => Promise.resolve(exist ? { pods: [], warnings: [] } : undefined),
  });

  it('is chosen once the manifests would miss a pod, and then kept', async () => {
    const auto = lastResort(source, () => true, manifests(true));
    const counts = [];
    for (const pods of [[STATIC], [STATIC, encodedPod('b')], []]) {
      kubelet.pods = pods;
      counts.push((await auto.list(over.signal))?.pods.length);
    }
    expect(counts).toEqual([undefined, 2, 0]);
  });

  it('is chosen if there are no manifests, but only if its socket exists', async () => {
    kubelet.pods = [STATIC];
    expect(await lastResort(source, () => true, manifests(false)).list(over.signal)).toBeDefined();
    expect(await lastResort(source, () => false, manifests(false)).list(over.signal)).toBeUndefined();
  });
});
