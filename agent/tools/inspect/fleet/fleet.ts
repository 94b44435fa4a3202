import * as z from 'zod';
import { thresholdsMet } from '#agent/decide/eviction/thresholds/thresholds.ts';
import { evictionQueue, queueEntries, situationOf, verdictEntry } from '#agent/decide/overview/queue.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { type ClusterAccess, kubectlFlags, type LoadContext, type NodeParams } from '#agent/inputs/params.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import {
  type AdviceReport,
  adviceReport,
  MIN_WATCHED_MS,
  mergeAcrossNodes,
} from '#agent/tools/advise/rules/advice.ts';
import { readAgentReport } from '#agent/tools/capture/agent-report.ts';
import { hasEnforcingAgent, planOfNode } from '#agent/tools/limits/load-plan.ts';
import { firstTickOf } from '#agent/tools/shared/first-tick.ts';
import { fetchNodeList } from '#agent/tools/shared/from-cluster.ts';
import { loadHistory, type NodeHistory } from '#agent/tools/shared/history.ts';
import { loadNode } from '#agent/tools/shared/load-node.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { idleThreshold } from '#config/eviction/derived.ts';
import { rankingWarnings } from '../rank/rank.ts';
import { conditionsOf } from '../status/status.rules.ts';
import { askAgentPod } from './agent-pod.ts';
import {
  closestThreshold,
  type FleetNode,
  memoryQosEffect,
  metOnlyForKubelet,
  previewedPolicy,
  type ReadNode,
  worstFirst,
} from './fleet.rules.ts';

export interface FleetParams {
  /** The parameters that apply to every node. */
  readonly each: NodeParams;
  readonly from:
    | { readonly captures: readonly string[] }
    | { readonly cluster: ClusterAccess; readonly selector: string | undefined; readonly timeoutMs: number };
}

interface Member {
  readonly name: string;
  readonly params: NodeParams;
}

/** The number of nodes that are fetched concurrently. Captures are read one by one, since each is loaded into memory. */
const CONCURRENT_NODES = 8;

/** `nodeqos fleet`: all nodes, worst first. `status` reports a failure only if no node could be read. Throws Failure. */
export async function readFleet(
  params: FleetParams,
  context: LoadContext,
  onProgress: (done: number) => void,
): Promise<{
  readonly nodes: readonly FleetNode[];
  readonly sizes: AdviceReport;
  readonly status: ExitStatus;
}> {
  const members = await membersOf(params, context);
  const queue = members.values();
  const answers: Answer[] = [];
  const workers = Array.from({ length: 'cluster' in params.from ? CONCURRENT_NODES : 1 }, async () => {
    for (const member of queue) {
      answers.push(await readMember(member, context));
      onProgress(answers.length / members.length);
    }
  });
  await Promise.all(workers);
  answers.sort((a, b) => worstFirst(a.node, b.node));
  const deciding = answers.find(({ status }) => status === EXIT.ok) ?? answers[0];
  const sizes = adviceReport(
    mergeAcrossNodes(answers.flatMap(({ history }) => history?.histories ?? [])),
    [],
    MIN_WATCHED_MS,
    kubectlFlags('cluster' in params.from ? params.from.cluster : undefined),
    answers.flatMap(({ history }) => history?.pods ?? []),
  );
  return { nodes: answers.map(({ node }) => node), sizes, status: deciding?.status ?? EXIT.ok };
}

async function membersOf({ each, from }: FleetParams, context: LoadContext): Promise<readonly Member[]> {
  if ('captures' in from)
    return [...new Set(from.captures)].map((root) => ({
      name: root,
      params: { ...each, location: { root } },
    }));
  const nodes = await listClusterNodes(from.cluster, from.selector, context);
  return [...nodes].map(([nodeName, nodeText]) => ({
    name: nodeName,
    params: {
      ...each,
      location: undefined,
      cluster: { ...from.cluster, nodeName, timeoutMs: from.timeoutMs },
      machine: { ...each.machine, nodeName, nodeText },
      pods: { ...each.pods, nodeName },
    },
  }));
}

interface Answer {
  readonly node: FleetNode;
  readonly history?: NodeHistory;
  readonly status: ExitStatus;
}

/**
 * Reads one node. Its warnings and kubectl's messages are collected with the result, since on stderr those of many nodes would be
 * interleaved.
 */
async function readMember(member: Member, { env, signal }: LoadContext): Promise<Answer> {
  const capture = member.params.location?.root ?? null;
  const logged: Warning[] = [];
  let stderr = '';
  try {
    const { history, ...node } = await readNode(member, {
      env,
      signal,
      warn: (message) => logged.push(warning('input', message)),
      err: (text) => {
        stderr += text;
      },
    });
    const warnings = new Map(
      [...logged, ...node.warnings, ...history.warnings].map((one) => [one.message, one]),
    );
    return { node: { ...node, capture, warnings: [...warnings.values()] }, history, status: EXIT.ok };
  } catch (failure) {
    if (!(failure instanceof Failure)) throw failure;
    const lastLine = stderr.trimEnd().split('\n').at(-1) ?? '';
    const error = /^error/i.test(lastLine) ? `${failure.message} (${lastLine})` : failure.message;
    return { node: { name: member.name, capture, error }, status: failure.status };
  }
}

async function readNode(
  { name, params }: Member,
  context: LoadContext,
): Promise<Omit<ReadNode, 'capture'> & { readonly history: NodeHistory }> {
  const node = await loadNode(
    params,
    { pods: 'required', cgroups: 'required', statistics: 'required' },
    context,
  );
  const tick = firstTickOf(node, context);
  const { readings } = tick.observation;
  const { thresholds } = tick.policy;
  const closest = closestThreshold(thresholds, readings);
  const situation = situationOf(tick);
  const isShort = situation.outlooks.some(({ severity }) => severity === 'met');
  const queue = evictionQueue(situation, isShort ? undefined : closest?.signal);
  const previewed = { ...node, policy: previewedPolicy(node, params.policy) };
  const { plan } = planOfNode({ ...previewed, hasAgent: await hasEnforcingAgent(previewed) });
  return {
    name: node.nodeName ?? node.pods.find(({ nodeName }) => nodeName !== undefined)?.nodeName ?? name,
    agent: await (params.cluster ? askAgentPod(node.pods, params.cluster, context) : readAgentReport(node)),
    conditions: conditionsOf(thresholdsMet(thresholds.map(idleThreshold), readings)),
    isNear: situation.outlooks.some(({ severity }) => severity !== 'ok'),
    metForKubelet: metOnlyForKubelet(thresholds, readings),
    closest,
    pods: node.pods.length,
    lru: node.machine.lru ?? null,
    evictedFirst:
      queue.skipReason === undefined
        ? (queueEntries(queue).find(({ evictable }) => evictable) ?? null)
        : null,
    verdict: verdictEntry(queue),
    assumes: tick.assumes,
    memoryQos: memoryQosEffect(plan),
    history: loadHistory(node, Date.now()),
    warnings: [...tick.warnings.ofSignals, ...rankingWarnings(node, tick, queue.rules), ...plan.warnings],
  };
}

/** A Node with its list of images can be 50 kB. */
const PAGE_SIZE = 250;
/** Pagination cap, with a threefold margin over the largest clusters. */
const MAX_PAGES = 200;

/** Node names are validated, since they become part of request paths. */
const NODE_LIST = z.object({
  metadata: z.object({ continue: z.string().optional() }).optional(),
  items: z.array(z.looseObject({ metadata: z.looseObject({ name: z.string().refine(isDnsSubdomain) }) })),
});

/** The Nodes of a cluster that match a label selector, by name. Throws Failure 65, 66, 69 and 77. */
async function listClusterNodes(
  access: ClusterAccess,
  selector: string | undefined,
  context: LoadContext,
): Promise<ReadonlyMap<string, TextFile>> {
  const nodes = new Map<string, TextFile>();
  const query = new URLSearchParams({ limit: String(PAGE_SIZE) });
  if (selector !== undefined) query.set('labelSelector', selector);
  const tokens = new Set<string | null>();
  do {
    if (tokens.has(query.get('continue')) || tokens.size === MAX_PAGES)
      throw new Failure(
        EXIT.unavailable,
        'the cluster returns an endless list of nodes; check that kubectl get nodes works',
      );
    tokens.add(query.get('continue'));
    const { metadata, items } = parsedList(await fetchNodeList(query, access, context));
    for (const item of items) {
      const { name } = item.metadata;
      nodes.set(name, {
        file: `/api/v1/nodes/${name}`,
        text: JSON.stringify({ apiVersion: 'v1', kind: 'Node', ...item }),
      });
    }
    query.set('continue', metadata?.continue ?? '');
  } while (query.get('continue') !== '');
  if (nodes.size > 0) return nodes;
  const which = selector === undefined ? 'no nodes' : `no node that matches ${selector}`;
  throw new Failure(EXIT.noInput, `the cluster has ${which}; check with kubectl get nodes --show-labels`);
}

function parsedList({ file, text }: TextFile): z.infer<typeof NODE_LIST> {
  try {
    return NODE_LIST.parse(JSON.parse(text));
  } catch {
    throw new Failure(
      EXIT.badData,
      `${file}: the response is not a list of Nodes; check that kubectl get nodes works`,
    );
  }
}
