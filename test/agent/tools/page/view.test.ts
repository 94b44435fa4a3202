import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { PageSnapshot } from '#agent/model/page.ts';
import { runProgram } from '#agent/program.ts';
import { answerOf } from '#test/e2e/support/http-answer.ts';
import { BuiltNode, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';

const PODS = [runningPod('db', '2Gi'), runningPod('hog', '100Mi')];

function builtNode(threshold = '500Mi'): Promise<BuiltNode> {
  return BuiltNode.of({
    hasKubelet: true,
    pods: PODS,
    usage: { 'db/app': '1Gi', 'hog/app': '700Mi' },
    kubelet: {
      evictionHard: { 'memory.available': threshold },
      memoryReservationPolicy: 'TieredReservation',
    },
  });
}

/** Starts a command whose last option takes the page's address, and waits for the page. Returns the text at a path. */
async function serving(
  node: BuiltNode,
  ...argv: readonly string[]
): Promise<(path: string) => Promise<string>> {
  const io = new RecordingIo();
  const socketPath = node.scratch.path('page.sock');
  const ended = runProgram([...argv, `unix:${socketPath}`], io);
  onTestFinished(async () => {
    io.stop.abort('SIGINT');
    expect([await ended, existsSync(socketPath)]).toEqual([0, false]);
  });
  await expect.poll(async () => (await answerOf({ socketPath }, '/snapshot')).status).toBe(200);
  return async (path) => (await answerOf({ socketPath }, path)).text;
}

function trace(node: BuiltNode, availableMib: (second: number) => number, startMs?: number): string {
  const usage = { db: { memoryWorkingSetBytes: GI }, hog: { memoryWorkingSetBytes: 700 * MI } };
  const lines = Array.from({ length: 2000 }, (_, second) =>
    JSON.stringify({
      atMs: 5000 + second * 1000,
      time: startMs && new Date(startMs + second * 1000),
      signals: { 'memory.available': { available: availableMib(second) * MI, capacity: 16 * GI } },
      ...(second === 0 ? { pods: PODS, usage } : {}),
      ...(second === 1500 ? { pods: PODS.slice(0, 1) } : {}),
    }),
  );
  return node.scratch.write('night', `${lines.join('\n')}\n`);
}

describe('nodeqos view', () => {
  it('recognises a capture by its content, and shows its next victim, its plan and the what-if view', async () => {
    const node = await builtNode();
    await node.run('capture', node.scratch.path('saved'));
    const get = await serving(node, 'view', node.scratch.path('saved'), '--listen');
    const { overview, plan } = JSON.parse(await get('/snapshot')) as PageSnapshot;
    expect(overview.next.pod).toBe('default/hog');
    expect('writes' in plan && plan.writes).toContainEqual(
      expect.objectContaining({ target: 'default/db/app', file: 'memory.low', from: 0, to: 2 * GI }),
    );
    expect(JSON.parse(await get('/what-if?available=0'))).toMatchObject({
      evictions: [{ pod: 'default/hog' }],
    });
  });

  it('gives the time at which a capture was taken, and invents none for an eviction', async () => {
    const node = await builtNode();
    const evicted = {
      ...runningPod('gone', '1Mi'),
      status: { phase: 'Failed', reason: 'Evicted', message: 'The node was low on resource: memory.' },
    };
    node.write('pods.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [...PODS, evicted] }));
    const [archive, unpacked] = [node.scratch.path('saved.tar.gz'), node.scratch.path('unpacked')];
    await node.run('capture', archive);
    mkdirSync(unpacked);
    execFileSync('tar', ['-xzf', archive, '-C', unpacked]);
    // Only the manifest of a real host has this field.
    const manifest = `${unpacked}/nodeqos-capture.json`;
    writeFileSync(
      manifest,
      readFileSync(manifest, 'utf8').replace('{', '{"takenAt": "2026-02-03T04:05:06.000Z",'),
    );
    const get = await serving(node, 'view', unpacked, '--listen');
    const { origin, decisions } = JSON.parse(await get('/snapshot')) as PageSnapshot;
    expect(origin).toEqual({ kind: 'capture', file: 'unpacked', takenAtMs: Date.UTC(2026, 1, 3, 4, 5, 6) });
    expect(decisions).toEqual([
      { isEndedPod: true, text: expect.stringContaining('default/gone was evicted by the kubelet') },
    ]);
  });

  it('opens a trace at its first eviction, and can show other points in time', async () => {
    const node = await builtNode();
    const file = trace(node, (second) => ({ 1001: 400, 1002: 300 })[second] ?? 900);
    const get = await serving(
      node,
      'view',
      file,
      '--kubelet-config',
      node.scratch.path('kubelet.json'),
      '--listen',
    );
    const { overview, decisions } = JSON.parse(await get('/snapshot')) as PageSnapshot;
    expect(overview).toMatchObject({
      atMs: 1_001_000,
      next: { pod: 'default/hog', severity: 'met' },
      warnings: [],
    });
    expect(decisions.map(({ text }) => text)).toEqual([
      'MemoryPressure is False',
      'would have been evicted by nodeqos for memory.available',
      'MemoryPressure is True',
    ]);
    expect(JSON.parse(await get('/what-if?available=0&moment=120'))).toMatchObject({
      evictions: [{ pod: 'default/db' }],
    });
    expect(await get('/snapshot?moment=240')).toContain('no such moment');
  });

  it("uses a trace's wall-clock times if it has them", async () => {
    const node = await builtNode();
    const file = trace(node, (second) => 600 + Math.abs(second - 77), Date.parse('2026-03-01T03:00:00Z'));
    const get = await serving(node, 'view', file, '--listen');
    expect(JSON.parse(await get('/snapshot'))).toMatchObject({
      origin: { hasClock: true },
      overview: { atMs: Date.parse('2026-03-01T03:01:17Z') },
    });
  });

  it('opens a trace without evictions at its lowest available memory, and warns that the thresholds are defaults', async () => {
    const node = await builtNode();
    const get = await serving(
      node,
      'view',
      trace(node, (second) => 600 + Math.abs(second - 77)),
      '--listen',
    );
    expect(JSON.parse(await get('/snapshot'))).toMatchObject({
      overview: { atMs: 77_000, warnings: [expect.stringContaining('default thresholds')] },
    });
  });

  it.each(['view', 'replay'])('%s rejects an audit log, and says that it is one', async (command) => {
    const node = await builtNode();
    const ran = await run(
      command,
      node.scratch.write('audit', '{"time":"2026-01-01T03:00:00.000Z","kind":"start"}\n'),
    );
    expect([ran.status, ran.stderr]).toEqual([
      65,
      expect.stringContaining('an audit log, not a trace or a capture'),
    ]);
  });

  it.each([
    [['view', 'missing.tar.gz'], 66, 'no such file'],
    [['view', 'LICENSE'], 65, 'LICENSE:'],
    [['view', 'LICENSE', '--listen', ':9478'], 64, 'not a loopback address'],
    [['run', '--root', 'missing', '--page', '0.0.0.0:9478'], 64, 'not a loopback address'],
  ])('refuses %j', async (argv, status, message) => {
    const ran = await run(...argv);
    expect([ran.status, ran.stderr]).toEqual([status, expect.stringContaining(message)]);
  });
});

describe('nodeqos run --page', () => {
  it('shows the decisions of a dry run, with their reports', async () => {
    const node = await builtNode('15Gi');
    const get = await serving(node, 'run', '--root', node.root, '--listen', 'none', '--page');
    const { decisions, memory, overview } = JSON.parse(await get('/snapshot')) as PageSnapshot;
    expect(decisions.flatMap(({ eviction }) => eviction ?? [])).toEqual([
      { pod: 'default/hog', cause: 'allocatableMemory.available', report: 'hog' },
    ]);
    expect(memory.at(-1)?.availableBytes).toBe(overview.signals[0]?.available);
    expect(await get('/report.txt?pod=hog')).toContain('default/hog');
  });

  it('keeps the agent running if the page cannot listen', async () => {
    const node = await builtNode('15Gi');
    const io = new RecordingIo();
    const taken = node.scratch.write('taken', 'a file');
    const ended = runProgram(['run', '--root', node.root, '--listen', 'none', '--page', `unix:${taken}`], io);
    await expect.poll(() => io.stdout).toContain('would evict default/hog');
    io.stop.abort('SIGINT');
    expect([await ended, readFileSync(taken, 'utf8')]).toEqual([0, 'a file']);
    expect(io.stderr).toContain(`page: unix:${taken} is not a socket`);
  });
});
