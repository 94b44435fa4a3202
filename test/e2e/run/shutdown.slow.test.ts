import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type AgentOnNode, beside, FLOUR, onCalmNode } from '../support/agent-on-node.ts';
import { Manager } from '../support/manager.ts';

const HARD_ONLY = 'eviction: {pressureTransitionPeriod: 0s, thresholds: {hard: {memory.available: 200Mi}}}';
const QOS = 'throttlingFactor: 0.9, reservationPolicy: TieredReservation';

/** What can be written of a node's cgroups. */
function limits(on: AgentOnNode): readonly (readonly [string, string])[] {
  return Object.entries(on.node.cgroups()).filter(([path]) => /\/memory\.(min|low|high|max)$/.test(path));
}

function isUnlocked(on: AgentOnNode): boolean {
  return !existsSync(join(on.node.state, 'lock')) && !existsSync(on.socket);
}

describe.concurrent('run that is told to stop', () => {
  it.each(['SIGTERM', 'SIGINT'] as const)(
    'by %s logs that, releases the lock, and leaves the limits unchanged',
    async (signal) => {
      await onCalmNode(async (on) => {
        const agent = await on.started(['--enforce']);
        await on.written(agent);
        const written = limits(on);
        expect(await agent.kill(signal)).toEqual({ code: 0, signal: null });
        expect(limits(on)).toEqual(written);
        expect(on.records().at(-1)).toMatchObject({ kind: 'stop', mode: 'enforce', reason: signal });
        expect(agent.stdout.trimEnd().split('\n').at(-1)).toMatch(
          new RegExp(
            `^\\S+ info: nodeqos is stopping: ${signal}; some cgroup values stay changed, and nodeqos reset `,
          ),
        );
        expect(isUnlocked(on)).toBe(true);
        expect((await beside(['plan', '--root', on.node.root, '--check'])).status).toBe(0);
      })();
    },
  );

  it(
    'restores every value with onStop: reset, and records that in the audit log',
    onCalmNode(async (on) => {
      on.node.writeCgroup(`${FLOUR.leaf}/memory.high`, '1099511627776\n');
      on.node.writeCgroup('kubepods.slice/memory.low', '4096\n');
      const before = limits(on);
      on.configure(`memoryQos: {${QOS}, onStop: reset}`);
      const agent = await on.started(['--enforce']);
      await on.written(agent);
      expect(limits(on)).not.toEqual(before);
      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(limits(on)).toEqual(before);
      const records = on.records('write');
      const places = new Set(records.map(({ cgroup, file }) => `${String(cgroup)}/${String(file)}`));
      expect(agent.stderr).toContain('onStop is reset: 16 of 16 limits done\n');
      // Each was written once and put back once.
      expect([places.size, records.length]).toEqual([16, 32]);
      expect(records.every(({ outcome }) => outcome === 'written')).toBe(true);
      expect(on.records().at(-1)?.kind).toBe('stop');
      expect(isUnlocked(on)).toBe(true);
      expect((await beside(['reset', '--root', on.node.root])).stdout).toBe('0 values restored\n');
    }),
  );

  it(
    'uses the onStop that is in effect at the stop, not the one from its start',
    onCalmNode(async (on) => {
      on.configure(`memoryQos: {${QOS}, onStop: keep}`);
      const before = limits(on);
      const agent = await on.started(['--enforce']);
      await on.written(agent);
      expect(limits(on)).not.toEqual(before);
      on.configure(`memoryQos: {${QOS}, onStop: reset}`);
      const [reload] = await on.recorded(agent, 'reload');
      expect(reload).toMatchObject({ ok: true, changes: ['memoryQos.onStop: "keep" -> "reset"'] });
      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(limits(on)).toEqual(before);
    }),
  );

  it.each([
    ['keep', 'some cgroup values stay changed, and the journal with their originals could not be saved'],
    ['reset', 'the original cgroup values are restored'],
  ])(
    'with onStop: %s says what is left, if its state directory cannot be recreated',
    async (onStop, text) => {
      await onCalmNode(async (on) => {
        on.configure(`memoryQos: {${QOS}, onStop: ${onStop}}`);
        const before = limits(on);
        const agent = await on.started(['--enforce']);
        await on.written(agent);
        const written = limits(on);
        renameSync(on.node.state, on.node.path('former-state'));
        writeFileSync(on.node.state, '');
        expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
        expect(agent.stdout).toContain(`is stopping: SIGTERM; ${text}\n`);
        expect(limits(on)).toEqual(onStop === 'reset' ? before : written);
      })();
    },
  );

  it(
    'changes nothing at the stop in dry-run, whatever onStop says',
    onCalmNode(async (on) => {
      on.configure(`memoryQos: {${QOS}, onStop: reset}`);
      expect((await on.start(['--once', '--enforce']).ended).code).toBe(0);
      const written = limits(on);
      const agent = await on.started(['--dry-run']);
      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(limits(on)).toEqual(written);
    }),
  );

  it(
    'while a pod is terminating does not wait for it and kills no pod, and the next run finishes the eviction',
    onCalmNode(async (on) => {
      on.configure(HARD_ONLY);
      on.kernel.dies(FLOUR.pod, 'never');
      const agent = await on.started(['--enforce']);
      on.kernel.use(FLOUR.leaf, 290);
      await on.recorded(agent, 'evicting');
      await agent.until(() => on.kernel.killedPods.length > 0, 'the pod is killed');
      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(on.records('eviction')).toMatchObject([
        { outcome: 'still-there', why: 'it was killed, and the agent stopped before it was gone' },
      ]);
      expect(on.kernel.killedPods).toEqual([FLOUR.pod]);

      on.kernel.dies(FLOUR.pod, 0);
      const next = await on.started(['--enforce']);
      const evictions = await on.recorded(next, 'eviction', 2);
      expect(evictions[1]).toMatchObject({ name: 'flour-report-28841760-kk8dp', outcome: 'gone' });
      expect(on.kernel.killedPods).toEqual([FLOUR.pod, FLOUR.pod]);
      // One shortage, one victim: it was told to go once.
      expect(new Set(on.records('evicting').map(({ name }) => name)).size).toBe(1);
    }),
  );

  it(
    'twice in a row still exits',
    onCalmNode(async (on) => {
      const agent = await on.started(['--enforce']);
      agent.child.kill('SIGTERM');
      agent.child.kill('SIGTERM');
      const { code, signal } = await agent.ended;
      expect([0, null]).toContain(code);
      expect([null, 'SIGTERM']).toContain(signal);
    }),
  );
});

describe.concurrent('run under a service manager', () => {
  it(
    'is ready after its first tick, notifies of changes, reloads and its stop, and pings the watchdog',
    onCalmNode(async (on) => {
      on.configure(HARD_ONLY);
      on.node.evictAsKubelet();
      const manager = new Manager(on.node.path('notify.sock'));
      const agent = on.start(['--enforce'], { NOTIFY_SOCKET: manager.socket, WATCHDOG_USEC: '2000000' });
      await manager.hears(agent, /^WATCHDOG=1$/);
      expect(manager.told[0]).toMatch(
        /^READY=1\nSTATUS=enforce; no pressure; (slow: [^;]+; )?5 pods; 40 values, \d+ to write/,
      );
      expect(manager.told.filter((text) => text.startsWith('READY'))).toHaveLength(1);
      await manager.hears(agent, /^STATUS=enforce; no pressure; 5 pods; 40 values, 0 to write$/);

      const asked = manager.told.length;
      agent.child.kill('SIGHUP');
      const reloading = await manager.hears(agent, /^RELOADING=1\nMONOTONIC_USEC=\d{6,}$/, asked);
      await manager.hears(agent, /^READY=1\nSTATUS=/, reloading);

      on.configure('mode: [');
      await manager.hears(agent, /STATUS=.*the configuration on disk was rejected/);
      on.kernel.dies(FLOUR.pod, 'never');
      on.kernel.use(FLOUR.leaf, 290);
      await manager.hears(agent, /^STATUS=enforce; MemoryPressure; /);

      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(manager.listen().at(-1)).toBe('STOPPING=1');
      manager.receiver.close();
    }),
  );

  it(
    'while it cannot read the node stops pinging the watchdog, is unhealthy and evicts no pod, and then recovers',
    onCalmNode(async (on) => {
      on.configure(HARD_ONLY);
      const manager = new Manager(on.node.path('notify.sock'));
      const agent = on.start(['--enforce'], { NOTIFY_SOCKET: manager.socket, WATCHDOG_USEC: '60000000' });
      await manager.hears(agent, /^WATCHDOG=1$/);
      const stat = join(on.node.mount, 'memory.stat');
      renameSync(stat, on.node.path('memory.stat.away'));
      await on.state(agent, ({ agent: { blindTicks } }) => Number(blindTicks) >= 5, 'five blind ticks');
      manager.listen();
      const blindFrom = manager.told.length;
      await on.state(agent, ({ agent: { blindTicks } }) => Number(blindTicks) >= 10, 'ten blind ticks');
      expect(manager.listen().slice(blindFrom)).not.toContain('WATCHDOG=1');
      expect(manager.told.findLast((text) => text.startsWith('STATUS='))).toMatch(/; blind; /);
      const health = await on.ask('/healthz');
      expect([health.status, health.text]).toEqual([
        503,
        expect.stringMatching(
          /^blind for \d+ ticks: statistics: .*memory\.stat is not there: memory\.available is not observed/,
        ),
      ]);
      expect((await on.ask('/readyz')).status).toBe(503);
      expect(agent.stderr).toContain('crit: statistics: ');
      expect(on.kernel.killed).toEqual([]);

      const seeing = manager.told.length;
      renameSync(on.node.path('memory.stat.away'), stat);
      await manager.hears(agent, /^WATCHDOG=1$/, seeing);
      await on.state(agent, ({ agent: { blindTicks } }) => blindTicks === 0, 'a tick that sees');
      expect((await on.ask('/healthz')).status).toBe(200);
      await agent.says('statistics: recovered');
      manager.receiver.close();
    }),
  );

  it(
    "logs in journald's format if its output goes there: level prefixes and no timestamps",
    onCalmNode(async (on) => {
      const script = 'exec "$@" 2>"$ERR" >"$OUT"';
      const env = { OUT: on.node.path('out'), ERR: on.node.path('err') };
      const journal = ['sh', '-c', `: >"$OUT"; JOURNAL_STREAM="$(stat -c %d:%i "$OUT")" ${script}`, 'sh'];
      const { code } = await on.start(['--once'], env, journal).ended;
      expect(code).toBe(0);
      const lines = readFileSync(env.OUT, 'utf8').trimEnd().split('\n');
      expect(lines[0]).toMatch(/^<6>nodeqos \S+ starts \(dry-run, PID \d+/);
      for (const line of lines) expect(line).toMatch(/^<[0-7]>/);
      expect(lines.at(-1)).toBe('<6>nodeqos is stopping: done; this run leaves no cgroup value changed');
      // The other stream goes to a file that is no journal.
      expect(readFileSync(env.ERR, 'utf8')).toMatch(/^\S+Z warning: /);
    }),
  );
});
