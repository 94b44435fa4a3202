import { SimRandom } from '../fakes/simulation/sim-random.ts';
import type { KubeletNode } from './kubelet-node.ts';
import { MIB, type PodSpec, type Summary, type Workload } from './objects.ts';
import { OVERHEAD_MIB, PRIORITIES } from './seeded-pods.ts';

/** A pod with a steady usage. */
export interface Consumer extends Workload {
  readonly usageMib: number;
}

/** Usage less request, far enough apart that the sandbox's own memory cannot make a tie, which the kubelet breaks by chance. */
const EXCESS_MIB = [-24, -16, -8, 8, 16, 24, 32, 40];

/** Uses the memory last, so that its usage shows when it is ready. The page cache is inactive and must not count. */
function commandFor(usageMib: number, cacheMib: number): readonly string[] {
  const script = [
    `dd if=/dev/zero of=/cache bs=1M count=${cacheMib} conv=fsync`,
    `fallocate -l ${usageMib}M /dev/shm/held`,
    'exec sleep 1000000',
  ];
  return ['/bin/busybox', 'sh', '-ec', script.join('\n')];
}

/** A pod whose request, as the ranking counts it, is stated in one of the possible ways. */
function specFor(
  requestMib: number,
  isWithin: boolean,
  command: readonly string[],
  random: SimRandom,
): PodSpec {
  const requests = { memory: `${requestMib}Mi` };
  const main = { name: 'main', command };
  if (requestMib === 0) return { containers: [main] };
  const plain = { containers: [{ ...main, resources: { requests } }] };
  const lessOverhead = { requests: { memory: `${requestMib - OVERHEAD_MIB}Mi` } };
  return random.weighted<PodSpec>(
    [
      [2, plain],
      [1, { containers: [main], resources: { requests } }],
      [1, { containers: [{ ...main, resources: lessOverhead }], runtimeClassName: 'overhead' }],
      [
        1,
        {
          containers: [main],
          initContainers: [{ name: 'init', resources: { requests }, command: ['/bin/busybox', 'true'] }],
        },
      ],
      [isWithin ? 4 : 0, { containers: [{ ...main, resources: { limits: { ...requests, cpu: '5m' } } }] }],
    ],
    plain,
  );
}

/**
 * Up to six pods of mixed classes and priorities. The first may be static, which the kubelet ranks but never evicts. For a
 * shortage of PIDs all priorities differ: with containerd, kubelet 1.34 counts 0 processes in every pod, so equal ones would tie.
 */
export function seededConsumers(seed: number, count: number, signal: string): readonly Consumer[] {
  const random = new SimRandom(seed);
  const shuffled = <Value>(values: readonly Value[]): readonly Value[] =>
    values
      .map((value) => ({ value, key: random.share() }))
      .sort((a, b) => a.key - b.key)
      .map(({ value }) => value);
  const classes = shuffled(
    signal === 'pid.available' ? Object.keys(PRIORITIES) : ['', '', '', '', 'low', 'high'],
  );
  return shuffled(EXCESS_MIB)
    .slice(0, count)
    .map((excessMib, index) => {
      const requestMib = excessMib > 0 ? (random.pick([0, 12, 20]) ?? 0) : random.whole(36, 60);
      const usageMib = requestMib + excessMib;
      // None where the pod may be Guaranteed: with the kubelet's memory.min at its limit, its own cache gets it OOM-killed.
      const cacheMib = random.chance(0.3) && excessMib > 0 ? 24 : 0;
      const spec = specFor(requestMib, excessMib < 0, commandFor(usageMib, cacheMib), random);
      const isStatic = index === 0 && spec.runtimeClassName === undefined && random.chance(0.5);
      const priorityClassName = isStatic ? '' : (classes[index] ?? '');
      return { name: `pod-${index}`, spec: { ...spec, priorityClassName }, isStatic, usageMib };
    });
}

/** Waits until the kubelet's statistics, which are up to a housekeeping interval old, show what the pods use. */
export async function settledSummary(node: KubeletNode, consumers: readonly Consumer[]): Promise<Summary> {
  const settled = async (): Promise<Summary | false | undefined> => {
    const summary = await node.summary();
    const isShown = ({ name, usageMib }: Consumer): boolean => {
      const stats = summary?.pods.find(({ podRef }) => podRef.name.startsWith(name));
      const extraMib = (stats?.memory?.workingSetBytes ?? 0) / MIB - usageMib;
      return extraMib >= 0 && extraMib < 6;
    };
    return consumers.every(isShown) && summary;
  };
  return await node.until("the kubelet's statistics show the pods' usage", settled, 4000);
}

/** A script that takes memory outside any pod until this much is left. */
export function takeMemory({ node }: Summary, leftMib: number): string {
  return `fallocate -l ${node.memory.availableBytes - leftMib * MIB} /ballast/taken`;
}
