import { describe, expect, it } from 'vitest';
import type { DesiredValue } from '../../../../cgroup/memory-qos/model.ts';
import { MemoryQosHarness, PODS, UNTOUCHED, want } from '../../../fakes/memory-qos/harness.ts';

const lent = (cgroup: string, bytes: bigint): DesiredValue => ({
  ...want(cgroup, 'memory.min', bytes),
  loan: 'lent',
});

async function lending(): Promise<MemoryQosHarness> {
  const scene = new MemoryQosHarness().with('top', 1n, UNTOUCHED).with('top/pod', 2n, UNTOUCHED);
  scene.wanted = [lent('top', 8192n), lent('top/pod', 8192n)];
  await scene.turn(0);
  scene.files.calls.length = 0;
  return scene;
}

const mins = ({ files }: MemoryQosHarness) =>
  ['top', 'top/pod'].map((cgroup) => Number(files.contents()[`${cgroup}/memory.min`]));

describe('a loan', () => {
  it('is lowered parents first, while the journal hangs and the list of pods is incomplete', async () => {
    const scene = await lending();
    scene.journal.record = () => new Promise(() => undefined);
    scene.notLowered = new Set(['top/memory.min']);
    scene.wanted = [lent('top', 4096n), lent('top/pod', 4096n)];
    await scene.loop.reconcile([...PODS], 1000);
    await expect.poll(() => mins(scene)).toEqual([4096, 4096]);
    expect(scene.files.calls.find((call) => call.startsWith('write'))).toContain('top/memory.min');
  });

  it('ends when its pod leaves the list', async () => {
    const scene = await lending();
    scene.wanted = [lent('top', 8192n)];
    await scene.turn(1000, []);
    expect(mins(scene)).toEqual([8192, 0]);
  });

  it('ends with a reload to dry-run', async () => {
    const scene = await lending();
    scene.use({ mode: 'dry-run' });
    await scene.turn(1000);
    expect(mins(scene)).toEqual([0, 0]);
  });

  it('that another writer resets is made again, and is no drift', async () => {
    const scene = await lending();
    scene.with('top', 1n, UNTOUCHED);
    const events = await scene.turn(1000);
    expect([mins(scene), events.map(({ kind }) => kind)]).toEqual([[8192, 8192], ['write']]);
  });
});
