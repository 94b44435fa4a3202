// The pods of the chart's agents on Nodes that have no kubelet, and what the API server allows their tokens to do.
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { isReady, type Pod } from '../kubelet/objects.ts';
import type { Api } from './api.ts';

const NAMESPACE = '/api/v1/namespaces/nodeqos';

export type Agent = Pod & {
  readonly spec: { readonly nodeName?: string; readonly serviceAccountName: string };
};

type Request = readonly [method: string, path: string, body: object];

/**
 * Adds Nodes with these labels, until the test ends. Their agents are called ready, and end at once. They are cordoned, because
 * they could not run the chart's Job.
 */
export async function joinStandIns(api: Api, labelsByName: Readonly<Record<string, object>>): Promise<void> {
  const amounts = { cpu: '2', memory: '2Gi', pods: '10' };
  for (const [name, labels] of Object.entries(labelsByName))
    await api.send('POST', '/api/v1/nodes', {
      metadata: { name, labels: { 'kubernetes.io/os': 'linux', ...labels } },
      spec: { unschedulable: true },
      status: { capacity: amounts, allocatable: amounts },
    });
  const sync = async (): Promise<void> => {
    for (const pod of await api.list<Agent>(`${NAMESPACE}/pods`)) {
      if (!((pod.spec.nodeName ?? '') in labelsByName)) continue;
      const path = `${NAMESPACE}/pods/${pod.metadata.name}`;
      const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
      if (pod.metadata.deletionTimestamp !== undefined)
        await api.send('DELETE', `${path}?gracePeriodSeconds=0`);
      else if (!isReady(pod)) await api.send('PATCH', `${path}/status`, { status });
    }
  };
  const timer = setInterval(() => void sync().catch(() => undefined), 300);
  onTestFinished(() => {
    clearInterval(timer);
  });
}

/** The eviction of a pod in the namespace default, as an agent sends it. */
export function evictionOf(name: string): Request {
  const metadata = { name, labels: { 'app.kubernetes.io/managed-by': 'nodeqos' } };
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata };
  return ['POST', `/api/v1/namespaces/default/pods/${name}/eviction`, body];
}

/** The API server's answer to a request with the token of an agent's pod, as a dry run: `allowed`, or the status and the reason. */
export async function answerTo(api: Api, agent: Agent, [method, path, body]: Request): Promise<string> {
  const { status } = await api.send<{ status: { token: string } }>(
    'POST',
    `${NAMESPACE}/serviceaccounts/${agent.spec.serviceAccountName}/token`,
    { spec: { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: agent.metadata.name } } },
  );
  const response = await api.open(method, `${path}?dryRun=All`, body, status.token);
  const { message } = JSON.parse(await text(response)) as { message?: string };
  return (response.statusCode ?? 500) < 300 ? 'allowed' : `${response.statusCode} ${message}`;
}
