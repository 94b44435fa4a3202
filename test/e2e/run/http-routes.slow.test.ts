import { once } from 'node:events';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import {
  type AgentOnNode,
  beside,
  FLOUR,
  onCalmNode,
  type State,
  stateWithAnswer,
} from '../support/agent-on-node.ts';
import { answerOf } from '../support/http-answer.ts';

/** Everything that a line, a label or a terminal could trip over, as the name of a pod; the last is as long as a name may be. */
const HOSTILE_NAMES = [
  'line\nnodeqos_evictions_total{signal="title"} 1',
  'quote"\\back\\\\slash"} 1',
  'esc\u001b[2J\u001b]0;title\u0007',
  'bidi\u202etxt.exe\u2066',
  `long-${'x'.repeat(248)}`,
] as const;

function hostilePod(name: string, index: number): object {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace: `ns\n"${index}"`, name, uid: `6a000000-0000-4000-8000-00000000000${index}` },
    spec: { nodeName: 'mill-1', priority: -100, containers: [{ name: 'c' }] },
    status: { phase: 'Running' },
  };
}

/** Puts pods before those of the node. */
function addPods(on: AgentOnNode, pods: readonly object[]): void {
  const list = JSON.parse(readFileSync(on.node.path('pods.json'), 'utf8')) as { items: object[] };
  on.node.write('pods.json', JSON.stringify({ ...list, items: [...pods, ...list.items] }));
}

/** A port that nobody listens at for the moment, and the server that holds it meanwhile. */
async function heldPort(): Promise<{ readonly port: number; readonly free: () => Promise<void> }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return {
    port,
    free: async () => {
      const closed = once(server, 'close');
      server.close();
      await closed;
    },
  };
}

describe.concurrent("the agent's HTTP server", () => {
  it(
    'listens on a Unix socket that its owner and group may use, and removes the socket at exit',
    onCalmNode(async (on) => {
      const agent = await on.started(['--enforce']);
      expect(statSync(on.socket).mode & 0o777).toBe(0o660);
      expect(await on.ask('/healthz')).toEqual({
        status: 200,
        type: 'text/plain; charset=utf-8',
        text: 'ok\n',
      });
      expect(await on.ask('/readyz')).toMatchObject({ status: 200, text: 'ok\n' });
      expect(await on.ask('/metrics')).toMatchObject({
        status: 200,
        type: expect.stringMatching(/^text\/plain; version=0\.0\.4/) as string,
      });
      expect(await on.ask('/state')).toMatchObject({ status: 200, type: 'application/json' });
      expect(await on.ask('/', 'HEAD')).toMatchObject({ status: 200, text: '' });
      expect(await on.ask('/nodeqos.yaml')).toMatchObject({ status: 404 });
      for (const method of ['POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS']) {
        expect((await on.ask('/state', method)).status).toBe(405);
      }
      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(existsSync(on.socket)).toBe(false);
    }),
  );

  it(
    "serves /state with the documented fields and the agent's identity",
    onCalmNode(async (on) => {
      const agent = await on.started(['--enforce']);
      const state = await on.written(agent);
      expect(state).toMatchObject({
        apiVersion: 'nodeqos.dev/v1alpha1',
        kind: 'AgentState',
        conditions: [],
        taints: [],
        pods: { count: 5, ageMs: 0 },
        pending: [],
        troubles: [],
        memoryQos: { write: 0, keep: 40, missing: 0, leftAlone: 0, notInForce: 0, inFlight: 0 },
        agent: {
          pid: agent.child.pid,
          mode: 'enforce',
          evictions: 'on',
          configurationValid: true,
          psiTrigger: false,
          blindTicks: 0,
          stateDir: on.node.state,
        },
      });
      expect(Number(new Date(String(state.agent['startedAt'])))).toBeGreaterThan(performance.timeOrigin);
      expect(state.signals.map(({ signal }) => signal)).toEqual(
        state.signals.map(({ signal }) => signal).toSorted(),
      );
    }),
  );

  it(
    'is found by status and top, which then show since when a condition has held',
    onCalmNode(async (on) => {
      on.configure(
        `listen: unix:${on.socket}`,
        'eviction: {thresholds: {soft: {memory.available: 300Mi}, softGracePeriod: {memory.available: 10m}}}',
      );
      const agent = await on.started([]);
      on.kernel.use(FLOUR.leaf, 230);
      await on.state(agent, ({ conditions }) => conditions.length > 0, 'a condition');
      const seenMs = Date.now();
      const status = await stateWithAnswer(['status', '--root', on.node.root, '-o', 'json']);
      const top = await stateWithAnswer(['top', '--root', on.node.root, '--count', '1']);
      for (const document of [status, top]) {
        expect(document.agent).toMatchObject({
          pid: agent.child.pid,
          mode: 'dry-run',
          configurationValid: true,
          psiTrigger: false,
        });
        expect(document.conditions).toEqual(['MemoryPressure']);
        const told = document.thresholds.find(({ met, type }) => met && type === 'soft')?.metSinceMs;
        // Only the agent can know of a time before these commands began. Its clocks are rounded.
        expect(told).toBeLessThanOrEqual(seenMs + 2);
        expect(told).toBeGreaterThan(Date.parse(String(document.agent['startedAt'])));
      }
      await agent.kill('SIGTERM');
      const after = await beside(['status', '--root', on.node.root, '-o', 'json']);
      expect((JSON.parse(after.stdout) as State).agent).toBeNull();
    }),
  );

  it(
    'listens on a TCP address, and refuses requests with another Host name',
    onCalmNode(async (on) => {
      const { port, free } = await heldPort();
      await free();
      const agent = on.start(['--listen', `127.0.0.1:${port}`]);
      const where = { host: '127.0.0.1', port };
      await agent.untilState(
        () => answerOf(where, '/state'),
        () => true,
        'a first tick',
      );
      expect(await answerOf(where, '/readyz')).toMatchObject({ status: 200 });
      expect(await answerOf(where, '/state', 'GET', 'evil.example')).toMatchObject({ status: 403 });
    }),
  );

  it(
    'reports that its port is in use, and the agent keeps running',
    onCalmNode(async (on) => {
      const { port, free } = await heldPort();
      const agent = on.start(['--enforce', '--listen', `127.0.0.1:${port}`]);
      await agent.says(
        `error: listen: 127.0.0.1:${port} is in use by another program; give another address as listen or --listen`,
      );
      on.kernel.use(FLOUR.leaf, 290);
      expect((await on.recorded(agent, 'eviction'))[0]).toMatchObject({ outcome: 'gone' });
      expect(await on.recorded(agent, 'trouble')).toMatchObject([{ part: 'listen', over: false }]);
      await free();
    }),
  );

  it(
    'is off with --listen none, and status then reports only what the lock file says',
    onCalmNode(async (on) => {
      const agent = on.start(['--listen', 'none']);
      await on.recorded(agent, 'plan-applied');
      expect(existsSync(on.socket)).toBe(false);
      const { stdout, stderr } = await beside([
        'status',
        '--root',
        on.node.root,
        '-o',
        'json',
        '--listen',
        'none',
      ]);
      expect((JSON.parse(stdout) as State).agent).toMatchObject({ pid: agent.child.pid });
      expect(stderr).toContain(`the agent (PID ${agent.child.pid}) is not asked`);
    }),
  );
});

describe.concurrent('metrics of a running agent', () => {
  it(
    'count an eviction, and contain no part of a malicious name',
    onCalmNode(async (on) => {
      addPods(on, HOSTILE_NAMES.map(hostilePod));
      const agent = await on.started(['--enforce']);
      on.kernel.use(FLOUR.leaf, 290);
      await on.recorded(agent, 'eviction');
      const { text } = await on.ask('/metrics');
      expect(text).toContain('nodeqos_evictions_total{signal="memory.available",outcome="gone"} 1\n');
      expect(text).not.toMatch(/xxxx|ns-|long-|title|\u001b|\u202e/);
    }),
  );

  it(
    'have as many series with 500 pods as with 5',
    onCalmNode(async (on) => {
      const seriesOf = (text: string): readonly string[] =>
        text
          .split('\n')
          .filter((line) => line !== '' && !line.startsWith('#'))
          .map((line) => line.replace(/ \S+$/, ''));
      const agent = await on.started([]);
      await on.recorded(agent, 'plan-applied');
      const few = seriesOf((await on.ask('/metrics')).text);
      addPods(
        on,
        Array.from({ length: 495 }, (_, index) => ({
          ...hostilePod(`many-${index}`, 0),
          metadata: { namespace: `ns-${index}`, name: `many-${index}`, uid: `many-${index}` },
        })),
      );
      await on.state(agent, ({ pods }) => pods.count === 500, '500 pods');
      const many = seriesOf((await on.ask('/metrics')).text);
      expect(many.length).toBeLessThan(300);
      expect(many.filter((series) => !few.includes(series))).toEqual([]);
    }),
  );
});

describe.concurrent('misleading names', () => {
  it(
    'stay plain text in the log, the audit log and /state',
    onCalmNode(async (on) => {
      addPods(on, HOSTILE_NAMES.map(hostilePod));
      on.configure('eviction: {unmeasured: evict, thresholds: {hard: {memory.available: 200Mi}}}');
      const agent = await on.started(['--dry-run']);
      on.kernel.use(FLOUR.leaf, 290);
      const [eviction] = await on.recorded(agent, 'eviction');
      // All as they are, since JSON can say anything.
      const names = (eviction?.['rank'] as { name: string }[]).map(({ name }) => name);
      expect(names).toEqual(expect.arrayContaining([...HOSTILE_NAMES]));
      expect(HOSTILE_NAMES).toContain(eviction?.['name']);
      const audit = readFileSync(`${on.node.state}/audit.jsonl`, 'latin1');
      expect(audit).not.toMatch(/[\u0000-\u0009\u000b-\u001f]/);
      await agent.says('would evict');
      const log = agent.stdout + agent.stderr;
      expect(log).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/);
      for (const line of agent.stdout.trimEnd().split('\n')) {
        expect(line).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z (info|notice|warning|error|crit): /);
      }
      expect(agent.stdout).toContain('\\u000a');
      const state = await on.ask('/state');
      expect(state.text.trimEnd().split('\n')).toHaveLength(1);
      expect((JSON.parse(state.text) as State).pods.count).toBe(10);
    }),
  );
});

it(
  '/readyz fails while the agent is on hold, until the missing file appears',
  onCalmNode(async (on) => {
    on.configure('kubeletConfiguration: {file: /etc/kubelet.yaml}');
    const agent = await on.started([]);
    expect(await on.ask('/readyz')).toMatchObject({ status: 503, text: expect.stringContaining('on hold') });
    on.node.write('etc/kubelet.yaml', on.node.read('var/lib/kubelet/config.yaml'));
    await agent.until(async () => (await on.ask('/readyz')).status === 200, 'the agent is ready');
  }),
);

it(
  'an agent on hold serves no summary of its configuration until the missing file appears',
  onCalmNode(async (on) => {
    on.configure('kubeletConfiguration: {file: /etc/late.yaml}');
    const agent = await on.started([]);
    const hasSummary = async (): Promise<boolean> =>
      'summary' in (JSON.parse((await on.ask('/state')).text) as { agent: object }).agent;
    expect(await hasSummary()).toBe(false);
    on.node.write('etc/late.yaml', on.node.read('var/lib/kubelet/config.yaml'));
    await agent.until(hasSummary, 'the summary');
  }),
);
