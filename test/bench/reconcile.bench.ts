import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { desiredValues } from '#agent/decide/memory-qos/node-plan.ts';
import type { Io } from '#agent/io.ts';
import { planOfNode } from '#agent/tools/limits/load-plan.ts';
import { loadNode } from '#agent/tools/shared/load-node.ts';
import { nodeParams } from '#agent/tools/shared/options.ts';
import { readDifferences } from '#cgroup/plan/diff.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { configuredThresholds } from '#config/policy.ts';
import { benchNode } from './fake-node.ts';
import { medians } from './measure.ts';

const SILENT: Io = {
  out: () => undefined,
  err: () => undefined,
  warn: () => undefined,
  isTerminal: false,
  columns: 100,
  env: {},
  signal: new AbortController().signal,
};

const node = benchNode(110, 2);
try {
  const params = nodeParams({ root: node.root, pods: node.pods });
  const inputs = await loadNode(params, { pods: 'required', cgroups: 'required' }, SILENT);
  const { root, kubelet, policy, layout } = inputs;
  if (root === undefined) throw new Error('there is no root');
  const read = () => readCgroupSnapshot(root.cgroups, { layout, reserved: [], workingSets: false });
  const thresholds = configuredThresholds(kubelet, inputs.nodeqos);
  const planned = { ...inputs, policy, thresholds, snapshot: read() };
  const { desired } = desiredValues(planned);
  const tookMs = medians(101, {
    whole: () => void planOfNode(inputs),
    snapshot: () => void read(),
    wanted: () => void desiredValues(planned),
    differences: () => void readDifferences(root.cgroups, desired),
  });
  const line = (what: string, name: keyof typeof tookMs): void => {
    console.log(`  ${what.padEnd(66)} ${tookMs[name].toFixed(2).padStart(7)} ms`);
  };
  console.log(`  110 pods of 2 containers, ${desired.length} governed values; one tick of Memory QoS:`);
  line('a whole plan: snapshot, values, order, effective protection', 'whole');
  line('  of that the snapshot', 'snapshot');
  line('what is wanted, when pods or settings changed', 'wanted');
  line('a tick where they did not: the differences alone', 'differences');
} finally {
  rmSync(dirname(node.root), { recursive: true, force: true });
}
