import { describe, expect, it } from 'vitest';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { MemoryQosHarness, PODS, UNTOUCHED, want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const bounded = (cgroup: string, bytes: bigint): DesiredValue => ({
  ...want(cgroup, 'memory.min', bytes),
  pinning: 'bounded',
});

async function protectedNode(): Promise<MemoryQosHarness> {
  const scene = new MemoryQosHarness().with('top', 1n, UNTOUCHED).with('top/pod', 2n, UNTOUCHED);
  scene.wanted = [bounded('top', 8192n), bounded('top/pod', 8192n)];
  await scene.turn(0);
  scene.files.calls.length = 0;
  return scene;
}

const mins = ({ files }: MemoryQosHarness) =>
  ['top', 'top/pod'].map((cgroup) => Number(files.contents()[`${cgroup}/memory.min`]));

describe('a memory.min that the node cannot spare', () => {
  it('is lowered parents first, while the journal hangs and the list of pods is incomplete', async () => {
    const scene = await protectedNode();
    scene.journal.record = () => new Promise(() => undefined);
    scene.notLowered = new Set(['top/memory.min']);
    scene.wanted = [bounded('top', 4096n), bounded('top/pod', 4096n)];
    await scene.loop.reconcile([...PODS], 1000);
    await expect.poll(() => mins(scene)).toEqual([4096, 4096]);
    expect(scene.files.calls.find((call) => call.startsWith('write'))).toContain('top/memory.min');
  });
});
