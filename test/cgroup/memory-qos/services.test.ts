import { expect, it } from 'vitest';
import { planServices, type ServiceUsage } from '#cgroup/memory-qos/services.ts';
import { floorUsage } from '#cgroup/write/service-floors.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';

/** In Mi. */
type Usage = Readonly<Partial<Record<'anon' | 'shmem' | 'cache' | 'mapped', number>>>;

/** The memory.low of podruntime in Mi, after `apply` with each of these lists of services in turn. */
async function parentLowMib(
  ...rounds: readonly (readonly (Usage & { readonly low?: string })[])[]
): Promise<number> {
  const node = await BuiltNode.of({ pods: [runningPod('web', '128Mi')] });
  const charge = (cgroup: string, parts: readonly Usage[], low: string | undefined): void => {
    const sum = (key: keyof Usage): number => parts.reduce((bytes, part) => bytes + (part[key] ?? 0) * MI, 0);
    const path = `sys/fs/cgroup/${cgroup}`;
    node.write(`${path}/memory.current`, `${sum('anon') + sum('shmem') + sum('cache')}\n`);
    node.write(
      `${path}/memory.stat`,
      `shmem ${sum('shmem')}\nfile_mapped ${sum('mapped')}\ninactive_file ${sum('cache')}\n`,
    );
    if (low !== undefined) node.write(`${path}/memory.low`, `${low}\n`);
  };
  for (const [round, services] of rounds.entries()) {
    const initial = round === 0 ? '0' : undefined;
    charge('podruntime', services, initial);
    for (const [index, one] of services.entries()) charge(`podruntime/s${index}`, [one], one.low ?? initial);
    expect((await node.run('apply', '--profile', 'protect')).status).toBe(0);
  }
  return Math.round(Number(node.read('sys/fs/cgroup/podruntime/memory.low')) / MI);
}

/** This service needs 130Mi, and claims 138Mi with its room to grow. */
const STREAMING = { anon: 80, mapped: 50, cache: 2000 };

it.each([
  ['mapped tmpfs once', { shmem: 600, mapped: 610, cache: 10 }, 610 + 138 + 32],
  ['mapped tmpfs once, also of a service that gets no value', { shmem: 600, mapped: 600 }, 600 + 130 + 32],
  ['code beside unmapped tmpfs', { shmem: 600, mapped: 60, cache: 60 }, 660 + 138 + 32],
  ["another writer's value", { anon: 90, mapped: 50, cache: 900, low: `${392 * MI}` }, 392 + 138 + 32],
  ["the used part of another writer's value, beyond the cap", { cache: 3862, low: 'max' }, 3862 + 138 + 100],
])('the parent of services counts %s', async (_what, service, expectedMib) => {
  expect(await parentLowMib([service, STREAMING])).toBe(expectedMib);
});

it("does not mistake its own earlier memory.low of a service for another writer's", async () => {
  expect(await parentLowMib([{ ...STREAMING, anon: 900 }], [STREAMING])).toBe(138 + 32);
});

it.each([
  ['three times a small step', 40, 120],
  ['at most 256Mi after a large step', 6000, 256],
])("a service's margin for growth is %s, however large the node is", (_what, stepMib, roomMib) => {
  const usage = (anonMib: number): ServiceUsage => ({
    cgroup: 'system.slice',
    low: '0',
    currentBytes: BigInt((anonMib + 20_000) * MI),
    unreclaimableBytes: BigInt(anonMib * MI),
    mappedBytes: BigInt(100 * MI),
    pinnedMappedBytes: 0n,
    services: [],
  });
  const node = { allocatableBytes: undefined, capacityBytes: 2n ** 38n, pageSizeBytes: 4096, reserved: [] };
  const previous = planServices([usage(200)], { node, floorUsageOf: floorUsage() }).byCgroup;
  const [value] = planServices([usage(200 + stepMib)], { node, previous, floorUsageOf: floorUsage() }).values;
  expect(value?.desired).toBe(BigInt((300 + stepMib + roomMib) * MI));
});
