// Whether a second `kubectl apply` starts a rollout. It does if the controller makes a second revision.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
import { until } from '#test/cluster/until.ts';
import type { Manifest, TemplateCase } from '../case.ts';
import type { Params } from '../generate/families.ts';
import { WORKLOAD_NAMESPACE } from '../generate/workloads.ts';
import { apply, isObserved, pathOf, trimmed } from './objects.ts';
import type { Peer } from './peer.ts';

const FLAGS = { kubeconfig: 'kubeconfig', controllers: 'deployment,statefulset,daemonset' };
/** A quantity in another notation makes a revision without raising the generation, so there is nothing to wait for. */
const REVISION_MS = 300;

export async function withRevisions(plane: ControlPlane, use: (peer: Peer) => Promise<void>): Promise<void> {
  await plane.whileRunning('kube-controller-manager', FLAGS, async (log) => {
    log.resume();
    await use({ ask: (params, settleMs) => applyTwice(plane, params, settleMs) });
  });
}

async function applyTwice(plane: ControlPlane, params: Params, settleMs: number): Promise<TemplateCase> {
  const { api } = plane;
  const { name, installed: [first] = [], applied: [second] = [] } = params;
  if (first === undefined || second === undefined) throw new Error(`${name} needs two manifests`);
  const kind = first.kind === 'Deployment' ? 'replicasets' : 'controllerrevisions';
  const revisions = `/apis/apps/v1/namespaces/${WORKLOAD_NAMESPACE}/${kind}`;
  const storedAfter = async (manifest: Manifest): Promise<Manifest> => {
    await apply(plane, [manifest]);
    await until('its controller has seen it', () => isObserved(api, manifest));
    return await api.send<Manifest>('GET', pathOf(manifest));
  };
  const { metadata, spec } = trimmed(await storedAfter(first));
  await storedAfter(second);
  await sleep(REVISION_MS + settleMs);
  const owned = (await api.list<Manifest>(revisions)).filter((one) =>
    JSON.stringify(one.metadata['ownerReferences']).includes(String(metadata['uid'])),
  );
  await api.send('DELETE', `${pathOf(first)}?propagationPolicy=Background`);
  await api.send('DELETE', revisions);
  const objects = [{ ...first, metadata: { ...first.metadata, resourceVersion: '1' }, spec }];
  return { name, nodes: [], pods: [], objects, reapplied: second, startsRollout: owned.length > 1 };
}
