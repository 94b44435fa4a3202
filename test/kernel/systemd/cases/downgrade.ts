import assert from 'node:assert/strict';
import { appendFileSync, existsSync, readFileSync, renameSync } from 'node:fs';
import { MIB, readCgroup, until, writeCgroup } from '#test/kernel/guest/machine.ts';
import type { KernelCase, Notes } from '#test/kernel/guest/result.ts';
import { deafHog } from '#test/kernel/guest/workload.ts';
import { succeed, systemctl } from '../commands.ts';
import { onService, type Service, UNIT } from '../service.ts';
import { install } from './package.ts';

const CONFIGURATION = '/etc/nodeqos/nodeqos.yaml';
const STATE = '/var/lib/nodeqos';
const GRACE_SECONDS = 900;

/** Always met, so an eviction is under way for as long as its pod ignores SIGTERM. */
const EVICTION = {
  enabled: true,
  evictor: 'cgroup',
  thresholds: { soft: { 'memory.available': '99%' }, softGracePeriod: { 'memory.available': '0.1s' } },
  maxPodGracePeriodSeconds: GRACE_SECONDS,
};

function stored(name: string): string {
  return existsSync(`${STATE}/${name}`) ? readFileSync(`${STATE}/${name}`, 'utf8') : '';
}

/** dpkg keeps an edited configuration, and with it settings that 0.1.0 does not know. */
async function downgrade(service: Service, notes: Notes): Promise<void> {
  appendFileSync(CONFIGURATION, 'profile: protect\n');
  await install('0.1.0', notes);
  assert.deepEqual(await service.show('ActiveState', 'ExecMainStatus'), {
    ActiveState: 'failed',
    ExecMainStatus: '78',
  });
  const { MESSAGE } = await service.journalled('unknown key');
  assert.match(MESSAGE, /nodeqos\.yaml:\d+:\d+: profile: unknown key; .*remove it/);
  renameSync(`${CONFIGURATION}.dpkg-dist`, CONFIGURATION);
  await systemctl('start', UNIT);
}

async function previousReleaseTakesOver(service: Service, notes: Notes): Promise<void> {
  const cart = service.add({ name: 'cart', class: 'Burstable', request: '32Mi', limit: '64Mi' });
  const batch = service.add({ name: 'batch', class: 'BestEffort', graceSeconds: GRACE_SECONDS });
  writeCgroup(cart.container, 'memory.high', String(40 * MIB));
  const victim = await deafHog(batch.container, 8);
  await service.enforce({ eviction: EVICTION, trace: { enabled: true } });
  await service.recorded('evicting');
  await until(() => stored('pending.json').includes('"unfinished"'), 'an eviction on disk');
  // A clean stop would not leave the eviction unfinished.
  process.kill(await service.pid(), 'SIGKILL');
  await systemctl('stop', UNIT);
  const [audit, trace, writes] = [
    stored('audit.jsonl'),
    stored('trace.jsonl'),
    service.records('write').length,
  ];
  assert.deepEqual(service.records('eviction'), []);
  assert.notEqual(trace, '');

  await downgrade(service, notes);
  await service.settled();
  assert.equal(service.records('write').length, writes, 'it did not adopt the limits');
  assert.deepEqual(service.records('drift'), []);
  victim.child.kill('SIGKILL');
  const [eviction] = await service.recorded('eviction');
  assert.deepEqual([eviction?.['name'], eviction?.['outcome']], ['batch', 'gone']);
  assert.equal(service.records('evicting').length, 1, 'it did not take over the pending eviction');
  await systemctl('stop', UNIT);
  assert.ok(stored('audit.jsonl').startsWith(audit), 'audit records were lost');
  assert.match(await succeed('nodeqos', 'replay', `${STATE}/trace.jsonl`), /^[1-9]\d* observations/m);
  assert.ok(stored('trace.jsonl').startsWith(trace), 'the trace was not continued');

  assert.equal(readCgroup(cart.container, 'memory.low'), String(32 * MIB));
  await succeed('nodeqos', 'reset');
  assert.equal(readCgroup(cart.container, 'memory.low'), '0');
  assert.equal(readCgroup(cart.container, 'memory.high'), String(40 * MIB));
}

export const DOWNGRADE_CASES: readonly KernelCase[] = [
  {
    name: 'downgrade: 0.1.0 names the settings to remove, then takes over journal, pending eviction, audit log and trace',
    isFullOnly: true,
    run: (notes) => onService((service) => previousReleaseTakesOver(service, notes)),
  },
];
