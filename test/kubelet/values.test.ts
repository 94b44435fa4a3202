import { beforeAll, expect, it } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { type Answers, compare } from './compare.ts';
import { KUBELET_URL, KubeletNode, type NodeOptions } from './kubelet-node.ts';
import { readValues } from './read-values.ts';
import { type RecordedValues, record } from './recording.ts';
import { kubeletMemoryQos } from './release.ts';
import { RESIZABLE_PODS, resizePods } from './resizes.ts';
import { IS_FULL, NODE_TIMEOUT_MS, SEED } from './scope.ts';
import { createClasses, seededPods } from './seeded-pods.ts';

const POD_COUNT = IS_FULL ? 15 : 10;

/** Without thresholds the kubelet collects no statistics, which for many pods would take most of the machine's time. */
const COMMON = {
  evictionHard: { 'memory.available': '0%' },
  localStorageCapacityIsolation: false,
};

const NODES: readonly NodeOptions[] = [
  {
    name: 'default-factor',
    memoryMib: 4096,
    driver: 'systemd',
    runtime: 'runc',
    configuration: { ...COMMON, ...kubeletMemoryQos('Soft'), kubeReserved: { memory: '200Mi' } },
  },
  {
    name: 'odd-reservations',
    memoryMib: 5000,
    driver: 'cgroupfs',
    runtime: 'crun',
    configuration: {
      ...COMMON,
      ...kubeletMemoryQos('TieredReservation'),
      memoryThrottlingFactor: 0.7,
      kubeReserved: { memory: '0.3Gi' },
      systemReserved: { memory: '123456789' },
    },
  },
  {
    name: 'with-threshold',
    memoryMib: 4500,
    driver: 'cgroupfs',
    runtime: 'crun',
    configuration: {
      ...COMMON,
      ...kubeletMemoryQos('None'),
      memoryThrottlingFactor: 0.5,
      systemReserved: { memory: '250M' },
      evictionHard: { 'memory.available': '7.5%' },
    },
  },
  {
    name: 'factor-one',
    memoryMib: 3800,
    driver: 'cgroupfs',
    runtime: 'crun',
    configuration: { ...COMMON, ...kubeletMemoryQos('Hard'), memoryThrottlingFactor: 1 },
  },
];

let plane: ControlPlane;
beforeAll(async () => {
  plane = await ControlPlane.start();
  await createClasses(plane.api);
  return () => plane.stop();
});

async function expectSameValues(node: KubeletNode, name: string, recording: RecordedValues): Promise<void> {
  // nodeqos has to find the kubelet's configuration and version itself.
  const source = `--pods kubelet:${KUBELET_URL}`;
  const plan = await node.nodeqos<Answers['plan']>(`plan ${source}`);
  const qos = await node.nodeqos<Answers['qos']>(`qos ${source}`);
  const { valueCount, departures, differences } = compare(recording, { plan, qos });
  console.info(
    `${name}: ${valueCount} values, ${departures.length} departures, ${differences.length} differences`,
  );
  if (IS_FULL) record('values', name, recording);
  expect.soft(differences.length, differences.join('\n\n')).toBe(0);
}

it.each(IS_FULL ? NODES : NODES.slice(0, 1))(
  `on $name, ${POD_COUNT} pods have the values that the kubelet wrote, also after resizes`,
  async (options) => {
    const count = POD_COUNT - RESIZABLE_PODS.length;
    const first = NODES.indexOf(options) * count;
    const pods = seededPods(SEED, first + count).slice(first);
    await KubeletNode.use(plane, { ...options, flags: ['--housekeeping-interval=10m'] }, async (node) => {
      await node.startPods([...pods, ...RESIZABLE_PODS]);
      const values = await readValues(node);
      expect(values.pods).toHaveLength(POD_COUNT);
      expect(values.tiers).toHaveLength(3);
      await expectSameValues(node, options.name, values);
      await expectSameValues(node, `${options.name}-resized`, await resizePods(node, values));
    });
  },
  NODE_TIMEOUT_MS,
);
