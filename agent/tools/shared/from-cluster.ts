import { EXIT, Failure } from '#agent/exit.ts';
import {
  type ClusterAccess,
  type ClusterTarget,
  kubectlFlags,
  type LoadContext,
  type NodeParams,
} from '#agent/inputs/params.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podSelector } from '#agent/peers/api/pod-selector.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { TextFile } from '#config/diagnostic.ts';
import {
  type KubectlError,
  type KubectlOptions,
  kubectlGet,
  ResponseTooLarge,
  subjectOf,
  withServerPath,
} from './kubectl.ts';

/** The command's parameters, with the fetched objects added. */
export interface FetchedInputs {
  readonly params: NodeParams;
  /** Can be a Failure only if the statistics are optional. */
  readonly summary: TextFile | Failure | undefined;
  readonly warnings: readonly Warning[];
}

/** The time that one kubectl call may take. It is long enough for a login in a browser. */
const TIMEOUT_MS = 120_000;
const EMPTY_LIST = '{"kind": "List", "items": []}';
const CHECK_CLUSTER =
  'check that kubectl get nodes works, or choose a cluster with --context or --kubeconfig';

interface Request {
  readonly what: string;
  /** The arguments that follow `kubectl get`. */
  readonly words: readonly string[];
  /** The required permission, as arguments for `kubectl auth can-i`. */
  readonly permission: string;
  /** The option that supplies the same input without this request. */
  readonly option: string;
  /** Advice on what to check if the request fails for a reason other than credentials. */
  readonly check: string;
  readonly ifNotFound?: string;
  /**
   * Set if a cluster may not serve this kind, which is then read as an empty list. kubectl gives the same error if API discovery
   * fails altogether.
   */
  readonly isOptional?: boolean;
}

type NodeInput = 'node' | 'pods' | 'unfinishedPods' | 'configz' | 'summary';

function requestsFor(name: string): Readonly<Record<NodeInput, Request>> {
  const node = `/api/v1/nodes/${name}`;
  const permission = 'get nodes --subresource=proxy';
  const pods = (selector: string): Request => ({
    what: `the pods of ${name}`,
    words: ['--raw', `/api/v1/pods?fieldSelector=${selector}`],
    permission: 'list pods -A',
    option: '--pods FILE',
    check: CHECK_CLUSTER,
  });
  return {
    node: {
      what: `the Node ${name}`,
      words: ['--raw', node],
      permission: 'get nodes',
      option: '--node FILE',
      check: CHECK_CLUSTER,
      ifNotFound: `the cluster has no node ${name}; kubectl get nodes lists them`,
    },
    pods: pods(podSelector(name, { withFinishedPods: true })),
    unfinishedPods: pods(podSelector(name)),
    configz: {
      what: `the kubelet configuration of ${name}`,
      words: ['--raw', `${node}/proxy/configz`],
      permission,
      option: '--kubelet-config FILE',
      check:
        'check that the node is Ready and its kubelet has enableDebuggingHandlers on, or give --kubelet-config FILE',
    },
    summary: {
      what: `the statistics of ${name}`,
      words: ['--raw', `${node}/proxy/stats/summary`],
      permission,
      option: '--stats summary:FILE',
      check: 'check that the node is Ready and the API server can reach its kubelet',
    },
  };
}

/**
 * Fetches each input that the command line does not name. The requests are sequential, so that a credential plugin asks for only
 * one login. Many users are not allowed to use the node proxy, so a failure of /configz is only a warning. Throws Failure 65, 66,
 * 69 and 77.
 */
export async function fetchInputs(
  params: NodeParams,
  target: ClusterTarget,
  statistics: 'required' | 'optional' | undefined,
  context: LoadContext,
): Promise<FetchedInputs> {
  const { files, stats } = params;
  const fetched = await withNodeAndPods(params, target, context);
  const summaryAnswer = (): Promise<TextFile | Failure> =>
    statistics === 'required' ? required('summary', params, target, context) : fetchSummary(target, context);
  const summary = statistics !== undefined && stats === undefined ? await summaryAnswer() : undefined;
  const configz =
    files.kubelet === undefined
      ? await send(requestsFor(target.nodeName).configz, target, context)
      : undefined;
  const isFailed = configz instanceof Failure;
  return {
    params: { ...fetched, files: { ...files, kubeletText: isFailed ? undefined : configz } },
    summary,
    warnings: isFailed ? [warning('configz-unavailable', configz.message)] : [],
  };
}

/** Adds the Node and its pods to the params, unless options name them. Needs no node proxy. Throws Failure 65, 66, 69 and 77. */
export async function withNodeAndPods(
  params: NodeParams,
  target: ClusterTarget,
  context: LoadContext,
): Promise<NodeParams> {
  const { pods } = params;
  const fetched = await withNode(params, target, context);
  const text = pods.source === undefined ? await fetchPods(params, target, context) : undefined;
  return { ...fetched, pods: { ...pods, text } };
}

/** Adds the Node and its kubelet's /configz to the params, unless options name them. Throws Failure 65, 66, 69 and 77. */
export async function withNodeAndConfigz(
  params: NodeParams,
  target: ClusterTarget,
  context: LoadContext,
): Promise<NodeParams> {
  const { files } = params;
  const fetched = await withNode(params, target, context);
  if ((files.kubelet ?? files.kubeletText) !== undefined) return fetched;
  return { ...fetched, files: { ...files, kubeletText: await required('configz', params, target, context) } };
}

async function fetchPods(params: NodeParams, target: ClusterTarget, context: LoadContext): Promise<TextFile> {
  try {
    return await required('pods', params, target, context);
  } catch (error) {
    if (!(error instanceof ResponseTooLarge)) throw error;
    context.warn(`the pod list of ${target.nodeName} is too large, so its finished pods are left out`);
    return await required('unfinishedPods', params, target, context);
  }
}

async function withNode(
  params: NodeParams,
  target: ClusterTarget,
  context: LoadContext,
): Promise<NodeParams> {
  const { machine } = params;
  if ((machine.nodeFile ?? machine.nodeText) !== undefined) return params;
  return { ...params, machine: { ...machine, nodeText: await required('node', params, target, context) } };
}

async function required(
  input: NodeInput,
  { machine }: NodeParams,
  target: ClusterTarget,
  context: LoadContext,
): Promise<TextFile> {
  const request = requestsFor(target.nodeName)[input];
  // `option` is what an error message suggests instead of reading the cluster. Only `fleet` has fetched the Node already, and it
  // takes captures, not the files of one node.
  const option = machine.nodeText === undefined ? request.option : 'captures';
  const answer = await send({ ...request, option }, target, context);
  if (answer instanceof Failure) throw answer;
  return answer;
}

/** Fetches a node's /stats/summary. A failure is returned, not thrown, for commands that can do without it. */
export async function fetchSummary(target: ClusterTarget, context: LoadContext): Promise<TextFile | Failure> {
  return await send(requestsFor(target.nodeName).summary, target, context);
}

/** The Events about the pod `namespace/name`. */
export async function fetchPodEvents(
  pod: string,
  access: ClusterAccess,
  context: LoadContext,
): Promise<TextFile | Failure> {
  const [namespace = '', name = ''] = pod.split('/').map(encodeURIComponent);
  const request = {
    what: `the Events of ${pod}`,
    words: [
      '--raw',
      `/api/v1/namespaces/${namespace}/events?fieldSelector=involvedObject.kind=Pod,involvedObject.name=${name}`,
    ],
    permission: `list events -n ${namespace}`,
    option: "a copy of the node's audit.jsonl as --audit-log FILE",
    check: CHECK_CLUSTER,
  };
  return await send(request, access, context);
}

/** The port on which the chart and the manifests let an agent listen. */
const AGENT_PORT = 9477;

/** The /state of an agent's pod, through the API server. Throws Failure 69 if the request times out. */
export async function fetchAgentState(
  { namespace, name }: Pick<Pod, 'namespace' | 'name'>,
  access: ClusterAccess,
  context: LoadContext,
): Promise<TextFile | Failure> {
  const pod = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}`;
  const request = {
    what: `the state of ${namespace}/${name}`,
    words: ['--raw', `${pod}:${AGENT_PORT}/proxy/state`],
    permission: `get pods --subresource=proxy -n ${namespace}`,
    option: 'captures',
    check: `check that the API server can reach port ${AGENT_PORT} of that pod, or give captures`,
  };
  return await send(request, access, context);
}

/** One page of the cluster's Nodes. Throws Failure 65, 69 and 77. */
export async function fetchNodeList(
  query: URLSearchParams,
  access: ClusterAccess,
  context: LoadContext,
): Promise<TextFile> {
  const check = query.has('labelSelector')
    ? 'check that kubectl get nodes works with this selector'
    : CHECK_CLUSTER;
  const request = {
    what: 'the list of nodes',
    words: ['--raw', `/api/v1/nodes?${query.toString()}`],
    permission: 'list nodes',
    option: 'captures',
    check,
  };
  const answer = await send(request, access, context);
  if (answer instanceof Failure) throw answer;
  return answer;
}

/**
 * Fetches all objects of some kinds, such as `nodes,pods`, in one namespace or in all. kubectl finds their API versions and handles
 * pagination.
 */
export async function fetchKinds(
  { kinds, namespace, isOptional }: Readonly<{ kinds: string; namespace?: string; isOptional?: boolean }>,
  access: ClusterAccess,
  context: LoadContext,
): Promise<TextFile | Failure> {
  const where = namespace === undefined ? '-A' : `--namespace=${namespace}`;
  const request = {
    what: `the ${kinds.replaceAll(',', ', ')}`,
    words: [kinds, where, '-o', 'json'],
    permission: `list ${kinds.includes(',') ? 'KIND' : kinds} ${where}`,
    option: 'saved objects as --snapshot FILE',
    isOptional,
    check: CHECK_CLUSTER,
  };
  return await send(request, access, context);
}

async function send(request: Request, access: ClusterAccess, io: LoadContext): Promise<TextFile | Failure> {
  const { timeoutMs = TIMEOUT_MS } = access;
  const options: KubectlOptions = {
    flags: kubectlFlags(access),
    env: io.env,
    timeoutMs,
    log: (text) => io.err?.(text),
  };
  const result = await kubectlGet(await withServerPath(request.words, options), options);
  const file = subjectOf(request.words);
  if ('body' in result) return { file, text: result.body };
  return result.error === 'not-served' && request.isOptional === true
    ? { file, text: EMPTY_LIST }
    : failureOf(request, result.error);
}

function failureOf({ what, permission, option, check, ifNotFound }: Request, error: KubectlError): Failure {
  const failed = `kubectl could not read ${what}`;
  if (error === 'not-found' && ifNotFound !== undefined) return new Failure(EXIT.noInput, ifNotFound);
  if (error === 'forbidden') {
    return new Failure(
      EXIT.notPermitted,
      `${failed}: permission denied (kubectl auth can-i ${permission}); ask for it, or give ${option}`,
    );
  }
  return error === 'unauthorized'
    ? new Failure(EXIT.notPermitted, `${failed}: no valid credentials; log in to the cluster again`)
    : new Failure(EXIT.unavailable, `${failed}; ${check}`);
}
