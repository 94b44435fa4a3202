import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type Server as HttpServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { runProgram } from '#agent/program.ts';
import { type Server, startServer } from '#agent/report/http/server.ts';
import { stateDocument } from '#agent/report/http/state-document.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { acquireLock, type Lock } from '#cgroup/disk/lock-file.ts';
import { lockPath } from '#cgroup/disk/lock-owner.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { nodeUnderPressure } from '#test/fakes/node/node-under-pressure.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { tickRecord } from '#test/fakes/program/tick-records.ts';

const NOW = Date.UTC(2026, 0, 2, 3, 4, 5);
let node: NodeFolder;
let stateDir: string;
let locks: Lock[];
let servers: Server[];
let others: HttpServer[];

beforeEach(() => {
  node = nodeUnderPressure();
  node.evictAsKubelet();
  stateDir = `${node.root}/var/lib/nodeqos`;
  locks = [];
  servers = [];
  others = [];
});

afterEach(async () => {
  for (const lock of locks) if (lock.kind === 'taken') lock.release();
  for (const server of servers) if (server.kind === 'listening') await server.close();
  for (const other of others) {
    other.closeAllConnections();
    other.close();
  }
  node.remove();
});

function lock(command = 'run'): void {
  locks.push(acquireLock(stateDir, command, NOW));
}

/** A tick of an agent with the PID of this process, which holds the lock. */
function ownRecord(): TickRecord {
  const record = tickRecord({ wallMs: Date.now() - 300 });
  return {
    ...record,
    agent: { ...record.agent, pid: process.pid, evictions: 'on', evictionsBecause: undefined },
  };
}

async function serve(
  record: TickRecord | undefined,
  dir = stateDir,
  overview?: NodeOverview,
): Promise<string> {
  const server = await startServer('127.0.0.1:0', {
    metrics: () => Promise.resolve({ text: '', contentType: 'text/plain' }),
    overview: () => Promise.resolve(overview && JSON.stringify(overview)),
    state: () => Promise.resolve(record && jsonText(stateDocument(record, { stateDir: dir }), 0)),
    health: () => ({ ok: true }),
    ready: () => ({ ok: true }),
  });
  servers.push(server);
  if (server.kind !== 'listening') throw new Error(server.kind);
  return server.address;
}

async function serveText(text: string | undefined): Promise<string> {
  const other = createServer((_request, response) => {
    if (text !== undefined) response.end(text);
  });
  others.push(other);
  other.listen(0, '127.0.0.1');
  await once(other, 'listening');
  return `127.0.0.1:${(other.address() as AddressInfo).port}`;
}

interface Seen {
  readonly agent: unknown;
  readonly conditions: unknown;
  readonly thresholds: readonly { readonly metSinceMs?: number | null }[];
  readonly warnings: readonly { readonly message: string }[];
}

async function status(listen: string): Promise<Seen> {
  const io = new RecordingIo();
  expect(await runProgram(['status', '--root', node.root, '--listen', listen, '-o', 'json'], io)).toBe(0);
  return JSON.parse(io.stdout) as Seen;
}

async function table(listen: string): Promise<string> {
  const io = new RecordingIo();
  expect(await runProgram(['status', '--root', node.root, '--listen', listen], io)).toBe(0);
  return io.stdout;
}

const SINCE = '2026-01-02T03:04:05.000Z';

describe('status of a node on which an agent runs', () => {
  it('includes the agent, its conditions, and since when each threshold is met', async () => {
    lock();
    const record = ownRecord();
    const seen = await status(await serve(record));
    expect(seen.agent).toEqual({
      pid: process.pid,
      version: '1.2.3',
      mode: 'enforce',
      evictions: 'on',
      startedAt: new Date(record.agent.startedAtMs).toISOString(),
      lastTickAt: new Date(record.wallMs).toISOString(),
      configurationValid: true,
      psiTrigger: true,
      troubles: ['pods: the list is old'],
      withheld: [{ signal: 'memory.available', why: 'a pod is on its way out' }],
    });
    expect(seen.conditions).toEqual(['DiskPressure', 'MemoryPressure']);
    expect(seen.thresholds[2]).toMatchObject({
      signal: 'memory.available',
      type: 'hard',
      value: { quantity: 104857600 },
      metSinceMs: record.wallMs - record.tookMs - 2500,
    });
    expect(seen.thresholds[0]).not.toHaveProperty('metSinceMs');
    expect(seen.warnings).toEqual([]);
  });

  it('says why no pod is evicted', async () => {
    lock();
    const record = ownRecord();
    const withheld = [{ signal: 'memory.available', why: 'the limit is reached' }] as const;
    const text = await table(await serve({ ...record, decision: { ...record.decision, withheld } }));
    expect(text).toContain('Agent: no eviction for memory.available: the limit is reached');
  });

  it('shows the agent while the pod source is down, and fails only without an agent', async () => {
    const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
    node.write({ 'etc/nodeqos/nodeqos.yaml': `${head}pods: {source: "cri:${node.root}/none.sock"}\n` });
    expect(await runProgram(['status', '--root', node.root, '--listen', 'none'], new RecordingIo())).toBe(69);
    lock();
    expect(await status(await serve(ownRecord()))).toMatchObject({
      agent: { pid: process.pid },
      warnings: [{ code: 'pods-unavailable' }],
    });
  });

  it("shows the agent's state and problems in the table", async () => {
    lock();
    const text = await table(await serve(ownRecord()));
    expect(text).toMatch(/memory\.available +48Mi +2Gi +hard 100Mi +-52Mi +MET for [0-9.]+ s\n/);
    expect(text).toMatch(
      /\n\nAgent: enforce, PID [0-9]+, last tick [0-9.]+ m?s ago\nAgent: problem with pods: the list is old\n/,
    );
    const record = ownRecord();
    const held = {
      ...record.agent,
      evictions: 'dry',
      evictionsBecause: 'a kubelet runs here',
      configurationValid: false,
      configurationError: 'nodeqos.yaml:1:1: no\u001b',
      failures: [
        { component: 'audit', message: 'one\u001b' },
        { component: 'lock', message: 'two' },
      ],
    } as const;
    const other = await table(await serve({ ...record, agent: held }));
    expect(other).toMatch(/Agent: enforce, PID .* ago; evictions are dry: a kubelet runs here\n/);
    expect(other).toContain(
      'Agent: it has rejected the configuration on disk, and keeps its earlier settings: nodeqos.yaml:1:1:\n  no\\u001b\nAgent: problem with audit: one\\u001b\nAgent: problem with lock: two\n',
    );
  });

  it('queries the agent at the listen address in nodeqos.yaml', async () => {
    lock();
    const config = node.path('nodeqos.yaml');
    const address = await serve(ownRecord());
    writeFileSync(
      config,
      `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nlisten: ${address}\n`,
    );
    const io = new RecordingIo();
    expect(await runProgram(['status', '--root', node.root, '--config', config, '-o', 'json'], io)).toBe(0);
    expect(JSON.parse(io.stdout)).toMatchObject({ agent: { pid: process.pid, mode: 'enforce' } });
  });

  it('lists no problems for a healthy agent', async () => {
    lock();
    const record = ownRecord();
    const listen = await serve({ ...record, agent: { ...record.agent, failures: [] } });
    expect(await status(listen)).toMatchObject({ agent: { troubles: [] } });
    expect(await table(listen)).not.toContain('trouble');
  });

  it.each([
    ['no process holds the lock', () => undefined],
    [
      'apply holds it',
      () => {
        lock('apply');
      },
    ],
    [
      'it cannot be read',
      () => {
        lock();
        writeFileSync(lockPath(stateDir), 'torn');
      },
    ],
  ])('shows a responding agent, with a warning about the lock, if %s', async (_, prepare) => {
    prepare();
    const listen = await serve(ownRecord());
    const seen = await status(listen);
    expect(seen).toMatchObject({
      agent: { pid: process.pid, mode: 'enforce', troubles: ['pods: the list is old'] },
      conditions: ['DiskPressure', 'MemoryPressure'],
    });
    expect(seen.warnings.map(({ message }) => message)).toEqual([
      `the agent that answers at ${listen} (PID ${process.pid}) does not hold ${lockPath(stateDir)}; it writes no limit until it does`,
    ]);
    expect(await table(listen)).toContain(`Agent: enforce, PID ${process.pid}, last tick`);
  });

  it.each<[string, () => Promise<string>]>([
    ['nobody', () => Promise.resolve('none')],
    ['an agent of another state folder', () => serve(ownRecord(), '/var/lib/nodeqos')],
    ['something else', () => serveText('{"kind":"AgentState","agent":{}}')],
  ])('reports no agent if the lock is free and %s answers', async (_, answering) => {
    const seen = await status(await answering());
    expect(seen).toMatchObject({ agent: null, conditions: ['MemoryPressure'], warnings: [] });
  });

  it.each<[string, () => Promise<string>, string]>([
    [
      'whose answer has another PID',
      () => serve({ ...ownRecord(), agent: tickRecord().agent }),
      'another agent answers there',
    ],
    [
      'whose answer is of another state folder',
      () => serve(ownRecord(), '/var/lib/nodeqos'),
      'another agent answers there',
    ],
    [
      'that has had no tick yet',
      () => serve(undefined),
      'the response is not from an agent, or it has had no tick yet',
    ],
    [
      'in whose place something else answers',
      () => serveText('{"kind":"AgentState","agent":{}}'),
      'the response is not from an agent, or it has had no tick yet',
    ],
    ['that takes too long', () => serveText(undefined), 'nothing came within 1000 ms'],
    ['whose answer is too long', () => serveText('x'.repeat(5 << 20)), 'the answer is too long'],
  ])('reports only the PID and start time of an agent %s', async (_, answering, why) => {
    lock();
    const listen = await answering();
    const seen = await status(listen);
    expect(seen.agent).toEqual({ pid: process.pid, startedAt: SINCE });
    expect(seen.conditions).toEqual(['MemoryPressure']);
    expect(seen.warnings.map(({ message }) => message)).toEqual([
      `the agent (PID ${process.pid}) does not answer at ${listen}: ${why}`,
    ]);
    expect(await table('none')).toContain(`Agent: PID ${process.pid}, whose state is not known\n`);
  });

  it('says that the agent was not asked if listen is none', async () => {
    lock();
    expect(await status('none')).toMatchObject({
      agent: { pid: process.pid },
      warnings: [{ message: `the agent (PID ${process.pid}) is not asked: listen is set to none` }],
    });
  });

  it('omits the agent field if the lock cannot be read', async () => {
    lock();
    writeFileSync(lockPath(stateDir), 'torn');
    const seen = await status('none');
    expect(seen).not.toHaveProperty('agent');
    expect(seen.warnings.map(({ message }) => message)).toEqual([
      `whether an agent runs is not known: ${lockPath(stateDir)} cannot be read`,
    ]);
  });
});

describe('the verdict of status', () => {
  const agent = { pid: process.pid, mode: 'enforce', evictions: 'on', evictionsBecause: null } as const;
  const overview = nodeOverview({ ...overviewInputs([memoryPod('seen-by-agent', 500)], '8Gi'), agent });

  it.each([
    ["is the agent's, which assumes nothing", overview, false, 'default/seen-by-agent', 0],
    ['is computed locally if an option replaces an input of the agent', overview, true, 'shop/cache', 3],
    [
      "is the agent's despite such an option while the agent withholds an eviction",
      overview,
      true,
      'default/seen-by-agent',
      0,
      true,
    ],
    ['is computed locally if the agent gives none', undefined, false, 'shop/cache', 3],
  ])('%s', async (_, answer, hasPods, pod, assumptions, isWithholding = false) => {
    lock();
    const record = ownRecord();
    const withheld = isWithholding ? record.decision.withheld : [];
    const listen = await serve({ ...record, decision: { ...record.decision, withheld } }, stateDir, answer);
    const io = new RecordingIo();
    const pods = hasPods ? ['--pods', node.path('pods.json')] : [];
    await runProgram(['status', '--root', node.root, '--listen', listen, ...pods, '-o', 'json'], io);
    const { verdict, assumes } = JSON.parse(io.stdout) as Partial<NodeOverview>;
    expect([verdict?.pod, assumes?.length]).toEqual([pod, assumptions]);
  });
});
