import { describe, expect, it } from 'vitest';
import { MemoryQosHarness, PODS, UNTOUCHED, want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const service = (bytes: bigint) => ({ ...want('daemons', 'memory.low', bytes), isService: true }) as const;
const node = () => new MemoryQosHarness().with('daemons', 1n, UNTOUCHED).with('pods', 2n, UNTOUCHED);

describe('the memory.low of services', () => {
  it('is left alone, without a report of drift, once someone else has raised it', async () => {
    const scene = node();
    scene.wanted = [service(4096n)];
    await scene.turn(0);
    scene.with('daemons', 1n, { ...UNTOUCHED, 'memory.low': 'max\n' });
    expect(await scene.turn(1000)).toEqual([]);
    expect(scene.files.contents()['daemons/memory.low']).toBe('max\n');
  });

  it('is reported once if it cannot be written, and delays no other write', async () => {
    const scene = node();
    const write = scene.files.write.bind(scene.files);
    scene.files.write = async (target, text) =>
      target.cgroup === 'daemons'
        ? { kind: 'failed', code: 'EACCES', error: 'denied' }
        : await write(target, text);
    const reports = [];
    for (let minute = 1; minute <= 20; minute += 1) {
      scene.wanted = [service(4096n * BigInt(minute)), want('pods', 'memory.low', 4096n)];
      reports.push(...(await scene.turn(minute * 60_000, [...PODS])));
      expect(scene.files.contents()['pods/memory.low']).toBe('4096\n');
    }
    expect(reports).toMatchObject([{ outcome: 'failed' }, { outcome: 'written' }, { kind: 'plan-applied' }]);
  });
});
