// The chart with a throttling factor, and the two ways in which a node loses its enforcing agent there.

import { resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { CHART, helm } from '../cluster/helm.ts';
import type { KubeletNode } from './kubelet-node.ts';
import { isReady, type Pod } from './objects.ts';
import { finishJob, JOBS, type Job, protectionOf, startJob, writeDataFiles } from './ordinary-jobs.ts';
import { readValues } from './read-values.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { useWholeCluster } from './whole-cluster.ts';

const VALUES = resolve('examples/helm-values.yaml');
const FACTOR = 'config.memoryQos.throttlingFactor=0.8';
const POOLS = 'enforceOn.label=rollout,enforceOn.values={first}';
/** It takes 120Mi of its 128Mi, and its memory.high is 109Mi. */
const [GROWS] = JOBS.filter(({ name }) => name === 'burstable-holds');

async function highOf(node: KubeletNode, { name }: Job): Promise<string | undefined> {
  const found = (await readValues(node)).pods.find(({ pod }) => pod.metadata.name === name);
  return found?.containers['job-0']?.files['memory.high'];
}

const agents = (node: KubeletNode, name: string): Promise<readonly Pod[]> =>
  node.api.list<Pod>(`/api/v1/namespaces/nodeqos/pods?labelSelector=app.kubernetes.io/name=${name}`);

async function expectJobToFinishAfter(node: KubeletNode, end: () => Promise<unknown>): Promise<void> {
  await node.until('the agent enforces', async () => (await agents(node, 'nodeqos-enforce')).some(isReady));
  await startJob(node, GROWS);
  await node.until('the job is throttled', async () => /^\d+$/.test((await highOf(node, GROWS)) ?? ''));
  await end();
  await node.until('the agent is gone', async () => (await agents(node, 'nodeqos-enforce')).length === 0);
  expect(await highOf(node, GROWS)).toBe('max');
  expect(Math.min(...(await protectionOf(node, GROWS, 'memory.low')))).toBeGreaterThan(0);
  expect(await finishJob(node, GROWS)).toBe('Succeeded');
}

/** Boots a node that is in the chart's enforcing pool. */
async function inEnforcingPool(act: (node: KubeletNode, plane: ControlPlane) => Promise<void>) {
  const plane = await ControlPlane.startWhole();
  onTestFinished(() => plane.stop());
  await useWholeCluster(plane, 2048, async (node) => {
    await writeDataFiles(node);
    await plane.kubectl('label', 'node', node.name, 'rollout=first');
    const options = ['-n', 'nodeqos', '--create-namespace', '-f', VALUES, '--set', `${FACTOR},${POOLS}`];
    await helm(plane.folder, 'install', 'nodeqos', CHART, ...options);
    await act(node, plane);
  });
}

it.runIf(IS_LONG)(
  'a job has no memory.high after helm uninstall, and finishes',
  () =>
    inEnforcingPool((node, plane) =>
      expectJobToFinishAfter(node, () => helm(plane.folder, 'uninstall', 'nodeqos', '-n', 'nodeqos')),
    ),
  NODE_TIMEOUT_MS,
);

it.runIf(IS_LONG)(
  'a job has no memory.high after its node has left the enforcing pool, and finishes',
  () =>
    inEnforcingPool((node, plane) =>
      expectJobToFinishAfter(node, () => plane.kubectl('label', 'node', node.name, 'rollout-')),
    ),
  NODE_TIMEOUT_MS,
);
