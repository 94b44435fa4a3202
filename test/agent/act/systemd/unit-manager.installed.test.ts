import { readFileSync } from 'node:fs';
import { Message, Variant } from '@jellybrick/dbus-next';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SystemBus } from '#agent/act/systemd/system-bus.ts';
import { polkitSupport, systemdVersion, unitManager } from '#agent/act/systemd/unit-manager.ts';
import { collectGarbage } from '#test/fakes/program/collect-garbage.ts';
import { FakeSystemd, RunningBus } from '#test/fakes/systemd/message-bus.ts';
import { lacking } from '#test/package/support/tools.ts';

const INFINITY = 18446744073709551615n;
const POD = 'kubepods-pod1.slice';
const TIMES = { answerMs: 20_000, tryAgainMs: 0 };

let bus: RunningBus;
let systemBus: SystemBus;

function systemd(): FakeSystemd {
  return new FakeSystemd()
    .with(POD, {
      ControlGroup: new Variant('s', '/kubepods.slice/kubepods-pod1.slice'),
      MemoryMin: new Variant('t', 4096n),
      MemoryHigh: new Variant('t', INFINITY),
      MemoryZSwapWriteback: new Variant('b', true),
      MemoryCurrent: new Variant('t', 1n),
      Slice: new Variant('s', 'kubepods.slice'),
    })
    .with('a.scope', {
      ControlGroup: new Variant('s', ''),
      OOMPolicy: new Variant('s', 'continue'),
    });
}

describe.skipIf(lacking('systemd over a message bus', { 'dbus-daemon': 'dbus-daemon' }))(
  'systemd over a message bus',
  () => {
    beforeEach(async () => {
      bus = new RunningBus();
      await bus.start();
      systemBus = new SystemBus(bus.socket, TIMES);
    });
    afterEach(async () => {
      systemBus.close();
      await bus.remove();
    });

    it("reports a unit's cgroup and its stored properties", async () => {
      await systemd().on(bus);
      const manager = unitManager(systemBus);
      expect(await manager.probe()).toBeUndefined();
      expect(await manager.read(POD)).toEqual({
        kind: 'unit',
        cgroup: 'kubepods.slice/kubepods-pod1.slice',
        kept: new Map([
          ['MemoryMin', 4096n],
          ['MemoryHigh', INFINITY],
          ['MemoryZSwapWriteback', 1n],
        ]),
      });
      expect(await manager.read('a.scope')).toEqual({
        kind: 'unit',
        cgroup: '',
        kept: new Map([['OOMPolicy', 'continue']]),
      });
    });

    it('lets replies be garbage-collected while the connection stays open', async () => {
      await bus.peer('org.example.Peer', (call) => Message.newMethodReturn(call, 's', ['pong']));
      const ping = async (): Promise<WeakRef<object>> => {
        const peer = { destination: 'org.example.Peer', path: '/', interface: 'org.example.Peer' };
        const reply = await systemBus.call({ ...peer, member: 'Ping', signature: '', body: () => [] });
        if (reply.kind !== 'reply') throw new Error(JSON.stringify(reply));
        return new WeakRef(reply.body);
      };
      const replies = [await ping(), await ping(), await ping()];
      // The library may still refer to the last one.
      await ping();
      collectGarbage();
      expect(replies.filter((reply) => reply.deref() !== undefined)).toHaveLength(0);
    });

    it('sets properties until the next boot, exact to the byte', async () => {
      const asked = await systemd().on(bus);
      const properties = [
        { name: 'MemoryMin', value: 9007199254740993n },
        { name: 'MemoryHigh', value: INFINITY },
      ];
      expect(await unitManager(systemBus).set(POD, properties)).toEqual({ kind: 'set' });
      expect(asked.set).toEqual([
        [
          POD,
          true,
          [
            ['MemoryMin', new Variant('t', 9007199254740993n)],
            ['MemoryHigh', new Variant('t', INFINITY)],
          ],
        ],
      ]);
    });

    it('reports its version, or a failure while it is not on the bus', async () => {
      expect(await systemdVersion(systemBus)).toMatchObject({ kind: 'failed', why: 'away' });
      await systemd().on(bus);
      expect(await systemdVersion(systemBus)).toEqual({ kind: 'version', version: '252' });
    });

    it.each([
      ['js', 'rules'],
      ['local', 'pkla-only'],
    ])('recognises the polkit backend %s', async (backend, support) => {
      expect(await polkitSupport(systemBus)).toBe('unavailable');
      await bus.peer('org.freedesktop.PolicyKit1', (call) =>
        Message.newMethodReturn(call, 'v', [new Variant('s', backend)]),
      );
      expect(await polkitSupport(systemBus)).toBe(support);
    });

    it('reports a unit that does not exist', async () => {
      await systemd().on(bus);
      expect(await unitManager(systemBus).read('b.slice')).toEqual({
        kind: 'failed',
        why: 'no-unit',
        error: 'systemd has no unit b.slice',
      });
    });

    it.each([
      [
        'org.freedesktop.DBus.Error.AccessDenied',
        'denied',
        'systemd does not let this user set properties of units (the reason); install the polkit rule of nodeqos, or run it as root (drop-in root.conf), as polkit 0.105 of Ubuntu 22.04 requires',
      ],
      [
        'org.freedesktop.DBus.Error.InteractiveAuthorizationRequired',
        'denied',
        'systemd does not let this user set properties of units (the reason); install the polkit rule of nodeqos, or run it as root (drop-in root.conf), as polkit 0.105 of Ubuntu 22.04 requires',
      ],
      [
        'org.freedesktop.DBus.Error.InvalidArgs',
        'refused',
        'systemd refused to set properties of kubepods-pod1.slice: the reason',
      ],
      ['org.freedesktop.DBus.Error.NoReply', 'away', 'systemd is not on the system bus (the reason)'],
    ])('translates the D-Bus error %s', async (refusal, why, error) => {
      const asked = await systemd().on(bus);
      asked.refusal = refusal;
      const set = await unitManager(systemBus).set(POD, [{ name: 'MemoryMin', value: 0n }]);
      expect(set).toEqual({ kind: 'failed', why, error });
    });

    it('is unreachable if its bus name has no owner', async () => {
      const whyUnavailable = await unitManager(systemBus).probe();
      expect(whyUnavailable).toMatchObject({ kind: 'failed', why: 'away' });
      expect(whyUnavailable?.error).toMatch(
        /^systemd is not on the system bus \(.*org\.freedesktop\.systemd1.*\)$/,
      );
    });

    it('counts as unreachable, without an exception, if a read gets a nonsensical reply', async () => {
      await bus.peer('org.freedesktop.systemd1', (call) => Message.newMethodReturn(call, 's', ['nonsense']));
      const manager = unitManager(systemBus);
      expect(await manager.read(POD)).toEqual({
        kind: 'failed',
        why: 'away',
        error: 'systemd does not answer on the system bus (Invalid object path: nonsense)',
      });
      expect(await manager.set(POD, [])).toEqual({ kind: 'set' });
    });

    it('causes no exception if it returns no properties', async () => {
      await bus.peer('org.freedesktop.systemd1', (call) =>
        call.member === 'GetUnit'
          ? Message.newMethodReturn(call, 'o', ['/unit'])
          : Message.newMethodReturn(call, 's', ['nonsense']),
      );
      expect(await unitManager(systemBus).read(POD)).toEqual({ kind: 'unit', cgroup: '', kept: new Map() });
    });

    it('is unreachable as soon as the bus stops, and reachable again when it restarts', async () => {
      await systemd().on(bus);
      const manager = unitManager(systemBus);
      expect(await manager.probe()).toBeUndefined();
      await bus.stop();
      expect(await manager.read(POD)).toMatchObject({ kind: 'failed', why: 'away' });
      expect(await manager.read(POD)).toEqual({
        kind: 'failed',
        why: 'away',
        error: `systemd does not answer on the system bus (${bus.socket}: connect ENOENT ${bus.socket})`,
      });
      await bus.start();
      await systemd().on(bus);
      expect(await manager.read(POD)).toMatchObject({ kind: 'unit' });
    });

    it('opens one connection for calls that begin together', async () => {
      await systemd().on(bus);
      const connections = () => readFileSync('/proc/net/unix', 'utf8').split(bus.socket).length;
      const before = connections();
      const manager = unitManager(systemBus);
      await Promise.all([manager.read(POD), manager.read(POD), manager.read(POD)]);
      expect(connections() - before).toBe(1);
    });

    it('is unreachable after a timeout, and is then not called again for a while', async () => {
      await systemd().on(bus);
      systemBus.close();
      systemBus = new SystemBus(bus.socket, { answerMs: 500, tryAgainMs: 3_600_000 });
      const manager = unitManager(systemBus);
      expect(await manager.probe()).toBeUndefined();
      bus.freeze('SIGSTOP');
      const late: unknown = {
        kind: 'failed',
        why: 'away',
        error: 'systemd does not answer on the system bus (GetUnit had no answer for 0.5 s)',
      };
      expect(await manager.read(POD)).toEqual(late);
      bus.freeze('SIGCONT');
      expect(await manager.read(POD)).toEqual(late);
      manager.close();
      expect(await manager.read(POD)).toMatchObject({ kind: 'unit' });
    });
  },
);

it('is unreachable if there is no bus', async () => {
  const manager = unitManager(new SystemBus('/nowhere/socket', TIMES));
  expect(await manager.probe()).toEqual({
    kind: 'failed',
    why: 'away',
    error: 'systemd does not answer on the system bus (/nowhere/socket: connect ENOENT /nowhere/socket)',
  });
  manager.close();
});
