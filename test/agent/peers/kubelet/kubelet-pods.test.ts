import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { readPodDocuments } from '#agent/observe/pods/pod-documents.ts';
import { readSummary } from '#agent/observe/summary/summary.ts';
import { kubeletPods } from '#agent/peers/kubelet/kubelet-pods.ts';
import { kubeletSummaryText } from '#agent/peers/kubelet/kubelet-summary.ts';
import type { PodUpdate } from '#agent/ports.ts';
import { parseJson } from '#config/text/document.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { container, podDocument } from '#test/fakes/cluster/pods.ts';
import { dataSetForTests } from '#test/fakes/files/real-data.ts';
import { KubeletHarness, never, refusalOf, TOKEN } from '#test/fakes/peers/kubelet-harness.ts';
import { KubeletServer } from '#test/fakes/peers/kubelet-server.ts';

const { folder, isMissing } = dataSetForTests('kubelet-api');

let scene: KubeletHarness;
let server: KubeletServer;
beforeAll(() => {
  scene = new KubeletHarness();
});
beforeEach(async () => {
  server = await KubeletServer.start({ serving: scene.serving });
  server.tokens.add(TOKEN);
});
afterEach(async () => {
  scene.hangUp();
  await server.stop();
});
afterAll(() => {
  scene.remove();
});

function source() {
  return kubeletPods(scene.client(server.url), { everyMs: 10, clock: systemClock, withFinishedPods: true });
}

/** A pod as the kubelet lists it: without kind and version. */
function listed(name: string, metadata: PlainRecord = {}, status: PlainRecord = {}): PlainRecord {
  const spec = { nodeName: 'shelf-1', containers: [container('main', { memory: '1Mi' })] };
  const document = podDocument({
    name,
    metadata: { namespace: 'shop', uid: `uid-${name}`, ...metadata },
    spec,
    status,
  });
  const { metadata: written = null, spec: specified = null, status: reported = null } = document;
  return { metadata: written, spec: specified, status: reported };
}

function podList(...items: readonly PlainRecord[]): PlainRecord {
  return { kind: 'PodList', apiVersion: 'v1', metadata: {}, items };
}

describe('the pods of a kubelet', () => {
  it('are parsed like the pods of a file, and sorted by name', async () => {
    const annotations = { 'kubernetes.io/config.source': 'file', 'kubernetes.io/config.hash': 'abc' };
    server.pods = podList(
      listed('web', {}, { phase: 'Running', qosClass: 'Burstable' }),
      listed('proxy', { uid: 'abc', annotations }),
      listed('job', {}, { phase: 'Succeeded' }),
    );
    const pods = source();
    expect(pods.name).toBe(`kubelet:${server.url}`);
    const { pods: read, warnings } = await pods.list(never());
    expect(warnings).toEqual([]);
    expect(read.map(({ name, phase, isStatic, cgroupUid }) => [name, phase, isStatic, cgroupUid])).toEqual([
      ['job', 'Succeeded', false, 'uid-job'],
      ['proxy', undefined, true, 'abc'],
      ['web', 'Running', false, 'uid-web'],
    ]);
  });

  it('are empty if the kubelet sends items: null', async () => {
    expect(await source().list(never())).toEqual({ pods: [], warnings: [], source: `kubelet:${server.url}` });
  });

  it('are the same object as last time while they are unchanged, in any order', async () => {
    const pods = source();
    server.pods = podList(listed('a'), listed('b'));
    const first = await pods.list(never());
    expect(await pods.list(never())).toBe(first);
    // As a kubelet answers from one time to the next; a probe's time is nothing that counts.
    server.pods = podList(
      listed('b'),
      listed('a', {}, { conditions: [{ type: 'Ready', lastProbeTime: 'now' }] }),
    );
    expect(await pods.list(never())).toBe(first);
    server.pods = podList(listed('a', { deletionTimestamp: '2026-01-01T00:00:00Z' }), listed('b'));
    const changed = await pods.list(never());
    expect(changed.pods.map(({ terminating }) => terminating)).toEqual([true, false]);
  });
});

describe('the pod list of a restarted kubelet', () => {
  const annotations = { 'kubernetes.io/config.source': 'file', 'kubernetes.io/config.hash': 'abc' };
  const proxy = listed('proxy', { uid: 'abc', annotations });

  /** A kubelet that knows pods of both kinds and was away. */
  async function wasAway() {
    const clock = new FakeClock();
    // The connection is real, and its deadline is not what this is about.
    const client = scene.client(server.url);
    const pods = kubeletPods(client, { everyMs: 10, clock });
    server.pods = podList(listed('a'), proxy);
    const before = await pods.list(never());
    server.instead = (response) => response.writeHead(503).end();
    await refusalOf(pods.list(never()));
    server.instead = undefined;
    return { pods, before, clock };
  }

  it.each([
    ['no pods', podList()],
    ['only static pods', podList(proxy)],
  ])('is not trusted while it has %s', async (_, first) => {
    const { pods, before } = await wasAway();
    server.pods = first;
    const whyUnavailable = [
      69,
      `the kubelet at ${server.url} lists no pods from the API server, which is normal just after a restart; retrying (check its log if this persists)`,
    ];
    expect(await refusalOf(pods.list(never()))).toEqual(whyUnavailable);
    expect(await refusalOf(pods.list(never()))).toEqual(whyUnavailable);
    server.pods = podList(proxy, listed('a'));
    expect(await pods.list(never())).toBe(before);
    // It was not away since: they have gone.
    server.pods = first;
    expect((await pods.list(never())).pods.map(({ name }) => name)).not.toContain('a');
  });

  it('is trusted after five minutes, even with only static pods', async () => {
    const { pods, clock } = await wasAway();
    server.pods = podList(proxy);
    expect((await refusalOf(pods.list(never())))[0]).toBe(69);
    await clock.advance(5 * 60_000);
    expect((await refusalOf(pods.list(never())))[0]).toBe(69);
    await clock.advance(1);
    expect((await pods.list(never())).pods.map(({ name }) => name)).toEqual(['proxy']);
  });

  it('is trusted at once if it has a pod from the API server', async () => {
    const { pods } = await wasAway();
    server.pods = podList(listed('b'));
    expect((await pods.list(never())).pods.map(({ name }) => name)).toEqual(['b']);
  });

  it('is trusted at once by a client that has never listed it, or that knew only static pods', async () => {
    const { pods } = await wasAway();
    server.pods = podList(proxy);
    const others = source();
    server.instead = (response) => response.writeHead(503).end();
    await refusalOf(others.list(never()));
    server.instead = undefined;
    expect((await others.list(never())).pods).toHaveLength(1);
    server.instead = (response) => response.writeHead(503).end();
    await refusalOf(others.list(never()));
    server.instead = undefined;
    server.pods = podList();
    expect((await others.list(never())).pods).toEqual([]);
    expect((await refusalOf(pods.list(never())))[0]).toBe(69);
  });
});

describe('polling a kubelet', () => {
  let told: string[];
  let waiting: (() => void) | undefined;
  let stop: AbortController;
  let over: Promise<void>;

  beforeEach(() => {
    told = [];
    stop = new AbortController();
    over = source().watch((update) => {
      told.push(textOf(update));
      waiting?.();
    }, stop.signal);
  });
  afterEach(async () => {
    stop.abort();
    await over;
  });

  function textOf(update: PodUpdate): string {
    return update.kind === 'pods' ? update.snapshot.pods.map(({ name }) => name).join(' ') : update.kind;
  }

  async function toldTimes(count: number): Promise<void> {
    while (told.length < count) {
      await new Promise<void>((resolve) => {
        waiting = resolve;
      });
    }
  }

  it('reports added and removed pods, and nothing while nothing changes', async () => {
    await toldTimes(1);
    server.pods = podList(listed('a'));
    await toldTimes(2);
    const asked = server.asked.length;
    while (server.asked.length < asked + 5) await systemClock.sleep(5, never());
    server.pods = podList(listed('b'), listed('a'));
    await toldTimes(3);
    server.pods = podList(listed('b'));
    await toldTimes(4);
    expect(told).toEqual(['', 'a', 'a b', 'b']);
  });

  it('reports that the kubelet is unavailable, and the list again when it is back', async () => {
    await toldTimes(1);
    server.instead = (response) => response.writeHead(503).end();
    await toldTimes(2);
    server.instead = undefined;
    await toldTimes(3);
    expect(told).toEqual(['', 'unavailable', '']);
  });

  it('reconnects after the kubelet has restarted', async () => {
    await toldTimes(1);
    const { port } = server;
    await server.stop();
    await toldTimes(2);
    server = await KubeletServer.start({ serving: scene.serving }, port);
    server.tokens.add(TOKEN);
    server.pods = podList(listed('a'));
    await toldTimes(3);
    expect(told).toEqual(['', 'unavailable', 'a']);
  });
});

describe.skipIf(isMissing)('answers of real kubelets, over TLS', () => {
  it.each(['1.9-minikube-2018', '1.31-kubelet', '1.34-kubelet'])(
    'of %s are read like the same data from files',
    async (version) => {
      const pods = readFileSync(join(folder, `L-${version}-pods.json`), 'utf8');
      const summary = readFileSync(join(folder, `${version}-stats-summary.json`), 'utf8');
      Object.assign(server, { pods, summary });
      const fromFile = readPodDocuments({ file: 'pods.json', text: pods });
      if (!fromFile.ok) throw new Error(fromFile.message);
      const read = (await source().list(never())).pods;
      expect(read).toHaveLength(fromFile.value.pods.length);
      for (const pod of fromFile.value.pods) expect(read).toContainEqual(pod);
      expect(read.map(({ uid }) => uid)).not.toContain(undefined);

      const { file, text } = await kubeletSummaryText(scene.client(server.url), never());
      expect(file).toBe(`the kubelet at ${server.url}, /stats/summary`);
      const value = parseJson(text) ?? null;
      expect(readSummary(value, read)).toEqual(readSummary(parseJson(summary) ?? null, fromFile.value.pods));
      expect(readSummary(value, read).ok).toBe(true);
    },
  );

  it('give an empty list for a kubelet without pods', async () => {
    server.pods = readFileSync(join(folder, 'L-no-pods.json'), 'utf8');
    expect((await source().list(never())).pods).toEqual([]);
  });
});
