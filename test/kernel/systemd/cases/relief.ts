import assert from 'node:assert/strict';
import { MIB, readCgroup, until } from '#test/kernel/guest/machine.ts';
import type { TestPod } from '#test/kernel/guest/pod.ts';
import type { KernelCase } from '#test/kernel/guest/result.ts';
import { hog, readFileAgain, removeFiles } from '#test/kernel/guest/workload.ts';
import { systemctl } from '../commands.ts';
import { onService, type Service, UNIT } from '../service.ts';
import { nearThreshold } from '../service-shortage.ts';
import { startPod, startTiers, stopTiers } from '../unit-node.ts';

async function reclaims(service: Service, pod: TestPod): Promise<void> {
  await nearThreshold(service, { mode: 'enforce', reclaim: { bestEffort: 'enforce', maxDuration: '5s' } });
  await readFileAgain(pod.container, 120);
  const [attempt] = await service.recorded('ladder');
  const [step] = await service.recorded('reclaim');
  assert.deepEqual([step?.['outcome'], attempt?.['outcome']], ['reclaimed', 'cleared']);
}

async function relaxes(service: Service, pod: TestPod): Promise<void> {
  const high = (): string => readCgroup(pod.container, 'memory.high');
  const planned = high();
  const raises = () => service.records('write').filter(({ reason }) => String(reason).startsWith('relieved'));
  const process = await hog(pod.container, 0);
  process.order(36, 1000);
  await until(() => raises().length > 0, 'a raised memory.high');
  const [raise] = raises();
  assert.equal(raise?.['writer'], 'systemd');
  await systemctl('daemon-reload');
  assert.equal(high(), raise['to']);
  process.child.kill('SIGKILL');
  await until(
    () => service.records('write').some(({ reason }) => String(reason).startsWith('restored')),
    'a restored memory.high',
  );
  await systemctl('daemon-reload');
  assert.equal(high(), planned);
  assert.deepEqual(service.records('drift'), []);
}

async function asInstalled(): Promise<void> {
  await startTiers();
  await onService(async (service) => {
    try {
      const web = await startPod({ name: 'web', class: 'Burstable', request: '16Mi', limit: '32Mi' }, 1);
      const batch = await startPod({ name: 'batch', class: 'BestEffort' }, 2);
      service.list(web);
      service.list(batch);
      await service.enforce({ stuckContainers: { mode: 'enforce', after: '1s', restoreAfter: '1s' } });
      await relaxes(service, web);
      await reclaims(service, batch);
    } finally {
      await stopTiers();
      removeFiles();
    }
  });
}

const THROTTLING = { memoryQos: { reservationPolicy: 'Soft', throttlingFactor: 0.8, protection: 'safe' } };

/** The ways in which enforcing ends. */
function endings(service: Service): Readonly<Record<string, () => Promise<unknown>>> {
  return {
    'a stop': () => systemctl('stop', UNIT),
    'a kill': async () => {
      process.kill(await service.pid(), 'SIGKILL');
      await service.journalled('1 value lifted');
      await systemctl('stop', UNIT);
    },
    'a reload to dry-run': async () => {
      service.configure({ mode: 'dry-run', ...THROTTLING });
      await service.takeConfiguration();
    },
  };
}

async function withoutRelief(): Promise<void> {
  await startTiers();
  await onService(async (service) => {
    try {
      const job = await startPod({ name: 'job', class: 'Burstable', request: '20Mi', limit: '100Mi' }, 1);
      const { container } = job;
      service.list(job);
      const high = (): string => readCgroup(container, 'memory.high');
      for (const [ending, end] of Object.entries(endings(service))) {
        await service.enforce(THROTTLING);
        await until(() => high() === String(84 * MIB), `the memory.high of the factor before ${ending}`);
        const low = readCgroup(container, 'memory.low');
        assert.notEqual(low, '0');
        await end();
        await until(() => high() === 'max', `no memory.high after ${ending}`);
        // systemd writes the values that it has stored.
        await systemctl('daemon-reload');
        assert.deepEqual([high(), readCgroup(container, 'memory.low')], ['max', low], ending);
        const program = await hog(container, 92);
        program.child.stdin?.end();
        await program.ended();
        assert.equal(program.child.exitCode, 0, `the program after ${ending}`);
      }
    } finally {
      await stopTiers();
    }
  });
}

export const RELIEF_CASES: readonly KernelCase[] = [
  {
    name: "relief: the service's own user relaxes and restores memory.high through systemd, and writes memory.reclaim",
    run: asInstalled,
  },
  {
    name: 'relief: under safe, a program grows past its former memory.high and finishes after the service was stopped, killed, or switched to dry-run',
    run: withoutRelief,
  },
];
