import { Failure } from '#agent/exit.ts';
import { namesKubeletFile } from '#agent/inputs/kubelet-inputs.ts';
import { canFetchNode, fetchPublishedKubelet } from '#agent/inputs/own-node.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { RemoteClients } from '#agent/inputs/remote-clients.ts';
import type { InputRoot } from '#agent/inputs/root.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

/**
 * Fetches the Node from the API server, as the agent does, and adds what it reveals about the kubelet's configuration to the
 * params. Makes no request if an option gives the Node or the kubelet's configuration file.
 */
export async function withOwnNode<Params extends NodeParams>(
  params: Params,
  { root, nodeqos }: { readonly root: InputRoot | undefined; readonly nodeqos: NodeQosSettings },
  { env, signal }: Pick<LoadContext, 'env' | 'signal'>,
): Promise<Params> {
  const { files, machine, pods } = params;
  const isSettled =
    namesKubeletFile(files) || (files.published ?? machine.nodeFile ?? machine.nodeText) !== undefined;
  if (isSettled || !canFetchNode({ root, nodeqos, namedSource: pods.source })) return params;
  const clients = new RemoteClients({
    nodeqos,
    root,
    source: { kind: 'api' },
    nodeName: pods.nodeName,
    env,
    clock: systemClock,
  });
  const answer = await fetchPublishedKubelet(clients, signal);
  // Drop-ins named on the command line may be a what-if, so the Node's memory amounts must not override them.
  const isWhatIf = files.kubeletDropIns !== undefined && files.areMounted !== true;
  const published = isWhatIf && !(answer instanceof Failure) ? { ...answer, memory: undefined } : answer;
  return { ...params, files: { ...files, published } };
}

const DEFAULT_DEADLINE_MS = 10_000;
const BRIEF_DEADLINE_MS = 3000;

/**
 * Shortens the API deadline for `check` and `doctor`, which can answer without the API server. A deadline above the default is
 * kept, since it means that the server is slow.
 */
export function withBriefDeadline(nodeqos: NodeQosSettings): NodeQosSettings {
  const { api } = nodeqos;
  if (api.deadlineMs > DEFAULT_DEADLINE_MS) return nodeqos;
  return { ...nodeqos, api: { ...api, deadlineMs: Math.min(api.deadlineMs, BRIEF_DEADLINE_MS) } };
}
