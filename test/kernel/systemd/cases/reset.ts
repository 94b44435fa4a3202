import assert from 'node:assert/strict';
import { readCgroup, sleep, until } from '#test/kernel/guest/machine.ts';
import type { TestPod } from '#test/kernel/guest/pod.ts';
import type { KernelCase, Notes } from '#test/kernel/guest/result.ts';
import { systemctl } from '../commands.ts';
import { held, ONE_LOOK_MS, placeOf, takenBack, WATCH_MS } from '../systemd-resets.ts';
import { onUnits, type UnitNode, unitOf } from '../unit-node.ts';

async function cart(node: UnitNode): Promise<TestPod> {
  return await node.start({ name: 'cart', class: 'Burstable', request: '32Mi', limit: '64Mi' });
}

async function reload(node: UnitNode, notes: Notes): Promise<void> {
  const one = await held(node, await cart(node));
  const { pod } = one;
  for (const how of ['daemon-reload', 'daemon-reexec']) {
    const taken = await takenBack(one, async () => {
      await systemctl(how);
    });
    notes(`${how} took back ${[...taken].map(shortened).join(', ')}`);
    assert.ok(taken.has(`${pod.container}/memory.high`), `${how} did not take memory.high back`);
    // A pod's protection is repaired without a word.
    assert.ok(!taken.has(`${pod.cgroup}/memory.low`));
  }
}

function shortened(place: string): string {
  return place
    .split('/')
    .slice(-2)
    .join('/')
    .replace(/[0-9a-f_]{20,}/, '…');
}

/** memory.high gets three repairs, and then a word instead of a fourth one. Protection is repaired every time. */
async function againAndAgain(node: UnitNode): Promise<void> {
  const one = await held(node, await cart(node));
  const { pod, agent } = one;
  const place = `${pod.container}/memory.high`;
  const low = readCgroup(pod.container, 'memory.low');
  const property = async (weight: number): Promise<void> => {
    await systemctl('set-property', '--runtime', unitOf(pod.container), `CPUWeight=${weight}`);
  };
  for (const weight of [50, 60, 70])
    assert.ok((await takenBack(one, () => property(weight), ONE_LOOK_MS)).has(place));
  const before = agent.records('drift').length;
  await property(80);
  const drift = (await agent.recorded('drift', before + 1))[before];
  assert.equal(placeOf(drift ?? { kind: '' }), place);
  const { likelyWriter } = drift?.['leftAlone'] as { readonly likelyWriter: string };
  assert.match(likelyWriter, /systemd/);
  await until(() => readCgroup(pod.container, 'memory.low') === low, 'the protection is back');
  await sleep(WATCH_MS);
  assert.equal(readCgroup(pod.container, 'memory.high'), 'max', 'it fights');
}

export const RESET_CASES: readonly KernelCase[] = [
  {
    name: 'limits written to files that daemon-reload or daemon-reexec resets are reported and rewritten once, and then stay',
    run: (notes) => onUnits((node) => reload(node, notes)),
  },
  {
    name: 'limits that set-property of another property resets are reported and rewritten; if that keeps happening, only protection is repaired',
    run: () => onUnits(againAndAgain),
  },
];
