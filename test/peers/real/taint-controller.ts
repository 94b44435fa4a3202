import { randomUUID } from 'node:crypto';
import type { Api } from '#test/cluster/api.ts';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
import { nodeManifest, podManifest, type TaintCase } from '../case.ts';
import type { Params } from '../generate/families.ts';
import { ComponentLog } from './component-log.ts';
import { create } from './objects.ts';
import type { Peer } from './peer.ts';

const FLAGS = {
  kubeconfig: 'kubeconfig',
  controllers: 'taint-eviction-controller',
  vmodule: 'taint_eviction=4,timed_workers=4',
};
const TIMER_SET = 'Adding TimedWorkerQueue item';
const TOLERATED = 'Current tolerations for pod tolerate forever';

/** Runs the taint-eviction-controller for `use`. The nodes and pods of its cases stay in the cluster. */
export async function withTaintController(
  plane: ControlPlane,
  use: (peer: Peer) => Promise<void>,
): Promise<void> {
  await plane.whileRunning('kube-controller-manager', FLAGS, async (output) => {
    const log = new ComponentLog(output);
    await use({ ask: (params) => evictionOf(params, plane.api, log) });
  });
}

/** Reads the timer that the controller sets, so a delay of a day is exact and takes no waiting. */
async function evictionOf(params: Params, api: Api, log: ComponentLog): Promise<TaintCase> {
  const name = randomUUID();
  log.clear();
  for (const node of params.nodes) await create(api, nodeManifest({ ...node, name }));
  // Without the node lifecycle controller it cannot look up the pods of a node, so it has to know the taints first.
  await log.find(
    'the tainted node',
    ({ message, fields }) => message === 'Updating known taints on node' && fields['node'] === name,
  );
  for (const pod of params.pods) await create(api, podManifest({ ...pod, name: `a/${name}`, node: name }));
  const { fields } = await log.find(
    `the decision on ${params.name}`,
    ({ message, fields: { item, pod } }) =>
      (message.startsWith(TIMER_SET) || message.startsWith(TOLERATED)) && (item ?? pod ?? '').includes(name),
  );
  const { createTime, firedTime } = fields;
  const isEvicted = createTime !== undefined && firedTime !== undefined;
  return {
    ...params,
    evictedAfterSeconds: isEvicted ? secondsOf(firedTime) - secondsOf(createTime) : null,
  };
}

/** Of a time as Go prints it: `2026-01-01 00:00:00.5 +0000 UTC m=+1.5`. */
function secondsOf(time: string): number {
  return Date.parse(time.split(' ').slice(0, 3).join(' ').replace(/\.\d+/, '')) / 1000;
}
