import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { container, podDocument } from '../cluster/pods.ts';
import type { TempFolder } from '../files/temp-folder.ts';
import { run } from '../program/run-command.ts';

const MI = 2 ** 20;
const CAPACITY_MI = 16 * 1024;
/** About what the services of a fake node use. */
const SYSTEM_MI = 400;

/** The first value is the most likely one, `weight` times as each of the others. */
function mostly<const T>(weight: number, usual: T, ...others: T[]) {
  return fc.oneof(
    { weight, arbitrary: fc.constant(usual) },
    { weight: others.length, arbitrary: fc.constantFrom(...others) },
  );
}

const pod = fc.record({
  requestMi: fc.constantFrom(0, 256, 1024, 4096, 8192),
  /** Its part of the memory that all pods use. */
  share: fc.constantFrom(1, 2, 5, 10, 40),
  cachePercent: mostly(3, 0, 30, 90),
  priority: mostly(6, 0, -10, 1000, 2_000_000_000),
  namespace: mostly(4, 'shop', 'vault'),
  evict: mostly(8, undefined, 'first', 'never'),
  state: mostly(
    8,
    'running',
    'terminating',
    'unlisted',
    'unlisted',
    'unmeasured',
    'without-processes',
    'finished',
  ),
});

/** A node of 16Gi, the settings of its agent, and what else an eviction depends on. */
export const randomNode = fc.record({
  pods: fc.array(pod, { minLength: 1, maxLength: 5 }),
  freeMi: fc.constantFrom(150, 400, 700, 900, 1500, 6000),
  hasStopFile: mostly(9, false, true),
  hard: fc.record(
    {
      'memory.available': fc.constantFrom('2Gi', '1Gi', '10%'),
      'pid.available': mostly(1, '1%', '99.9999%'),
      'nodefs.available': mostly(2, '1', '99.9999%'),
    },
    { requiredKeys: ['memory.available'] },
  ),
  soft: mostly(3, undefined, '0s', '1m'),
  enforcesAllocatable: fc.boolean(),
  profile: mostly(2, 'kubelet', 'protect'),
  eviction: fc.record(
    {
      withinRequests: fc.constantFrom('never', 'last'),
      unmeasured: fc.constantFrom('skip', 'evict'),
      availability: fc.constantFrom('kubelet', 'honest'),
      protected: fc.constantFrom({ namespaces: ['vault'] }, { priorityAtLeast: 1000 }),
      thresholds: fc.constantFrom(
        ...['3Gi', '800Mi'].map((amount) => ({ hard: { 'memory.available': amount } })),
      ),
    },
    { requiredKeys: [] },
  ),
});

export type RandomNode = typeof randomNode extends fc.Arbitrary<infer T> ? T : never;

/** Builds it in `place`, and returns its root and the names of its listed, active pods. */
export async function buildNode(
  node: RandomNode,
  place: TempFolder,
): Promise<{ root: string; names: string[] }> {
  const root = place.path('node');
  const json = (name: string, document: unknown): string => place.write(name, JSON.stringify(document));
  const pods = node.pods.map((one, index) => ({ ...one, name: `p${index}` }));
  const list = (some: typeof pods, isBuilt: boolean) => ({
    apiVersion: 'v1',
    kind: 'List',
    items: some.map((one) => documentOf(one, isBuilt)),
  });
  const built = pods.filter(({ state }) => state !== 'unmeasured');
  const listed = pods.filter(({ state }) => state !== 'unlisted');
  const { status, stderr } = await run(
    ...['fake-tree', '--dir', root, '--driver', 'cgroupfs', '--pods', json('built.json', list(built, true))],
    ...['--usage', json('usage.json', usageOf(built, node.freeMi))],
    ...['--kubelet-config', json('kubelet.json', kubeletEvidenceOf(node))],
  );
  if (status !== 0) throw new Error(stderr);
  for (const { name } of pods.filter(({ state }) => state === 'without-processes')) vacate(root, name);
  for (const folder of ['etc/nodeqos', 'var/lib/nodeqos'])
    mkdirSync(`${root}/${folder}`, { recursive: true });
  json('node/etc/nodeqos/pods.json', list(listed, false));
  const { profile, eviction } = node;
  const overrides = { annotations: { allow: ['evict-first', 'evict-never'] } };
  const settings = {
    profile,
    eviction,
    overrides,
    listen: 'none',
    pods: { source: 'file:/etc/nodeqos/pods.json' },
  };
  json('node/etc/nodeqos/nodeqos.yaml', {
    apiVersion: 'nodeqos.dev/v1alpha1',
    kind: 'NodeQosConfiguration',
    ...settings,
  });
  if (node.hasStopFile) writeFileSync(`${root}/var/lib/nodeqos/stop-evictions`, '');
  const active = listed.filter(({ state }) => state !== 'finished');
  return { root, names: active.map(({ namespace, name }) => `${namespace}/${name}`) };
}

type NamedPod = RandomNode['pods'][number] & { readonly name: string };

/** A finished pod is built as a running one, so that its cgroup lingers. */
function documentOf({ name, namespace, requestMi, priority, evict, state }: NamedPod, isBuilt: boolean) {
  return podDocument({
    name,
    metadata: {
      namespace,
      uid: name,
      ...(evict && { annotations: { 'nodeqos.dev/evict': evict } }),
      ...(state === 'terminating' && { deletionTimestamp: '2099-01-01T00:00:00Z' }),
    },
    spec: {
      nodeName: 'n1',
      priority,
      containers: [container('app', requestMi === 0 ? {} : { memory: `${requestMi}Mi` })],
    },
    status: { phase: state === 'finished' && !isBuilt ? 'Succeeded' : 'Running' },
  });
}

function usageOf(pods: readonly NamedPod[], freeMi: number) {
  const shares = pods.reduce((sum, { share }) => sum + share, 0);
  return Object.fromEntries(
    pods.map(({ namespace, name, share, cachePercent }) => {
      const usedMi = Math.floor(((CAPACITY_MI - SYSTEM_MI - freeMi) * share) / shares);
      const fileMi = Math.floor((usedMi * cachePercent) / 100);
      return [
        `${namespace}/${name}/app`,
        { anon: (usedMi - fileMi) * MI, file: fileMi * MI, inactiveFile: 0 },
      ];
    }),
  );
}

function kubeletEvidenceOf({ hard, soft, enforcesAllocatable }: RandomNode) {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    evictionHard: hard,
    enforceNodeAllocatable: enforcesAllocatable ? ['pods'] : [],
    ...(soft && {
      evictionSoft: { 'memory.available': '4Gi' },
      evictionSoftGracePeriod: { 'memory.available': soft },
    }),
  };
}

/** Its containers end, and what they used stays charged to the pod, as files in a tmpfs do. */
function vacate(root: string, name: string): void {
  const tiers = ['burstable', 'besteffort'].map((tier) => `${root}/sys/fs/cgroup/kubepods/${tier}`);
  for (const tier of tiers.filter((one) => readdirSync(one).includes(`pod${name}`))) {
    const cgroup = `${tier}/pod${name}`;
    for (const entry of readdirSync(cgroup, { withFileTypes: true }))
      if (entry.isDirectory()) rmSync(`${cgroup}/${entry.name}`, { recursive: true });
    writeFileSync(`${cgroup}/cgroup.events`, 'populated 0\nfrozen 0\n');
    writeFileSync(`${cgroup}/pids.current`, '0\n');
  }
}
