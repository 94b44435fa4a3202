import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS } from '#agent/cli/options.ts';
import { configurationFiles } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { loadNodeqosSettings } from '#agent/inputs/configuration.ts';
import type { ConfigurationFiles } from '#agent/inputs/params.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import type { Io } from '#agent/io.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { type ApiClient, apiClient } from '#agent/peers/api/api-client.ts';
import { answerFailure, isSuccessStatus } from '#agent/peers/api/failures.ts';
import type { Clock } from '#agent/ports.ts';
import { NO_CONDITIONS, NO_MARKS } from '#agent/report/cluster/node-conditions.ts';
import { conditionPatch, hasOwnTaints } from '#agent/report/cluster/node-patches.ts';
import { NodeWriter } from '#agent/report/cluster/node-writer.ts';
import { visible } from '#agent/text/visible.ts';
import { asList, asRecord, asString, type PlainRecord } from '#config/text/plain-value.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { printDocument } from '../shared/print.ts';

export const unmarkCommand = defineCommand({
  signature: 'unmark',
  summary: 'Remove the taints and conditions of nodeqos from every Node',
  positionals: {},
  options: {
    'api-kubeconfig': {
      type: 'string',
      requiresArg: true,
      describe:
        "Credentials that may list and patch Nodes [default: api.kubeconfig, else the pod's service account]",
    },
    config: {
      ...CONFIGURATION_OPTIONS.config,
      describe: 'nodeqos configuration file [default: /etc/nodeqos/nodeqos.yaml if present]',
    },
    profile: CONFIGURATION_OPTIONS.profile,
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => {
    const report = await unmark(configurationFiles(args), args.apiKubeconfig, io);
    printDocument(io, args.output, report, () => unmarkText(report));
    return report.nodes.some(({ error }) => error !== undefined) ? EXIT.unavailable : EXIT.ok;
  },
});

function unmarkText({ nodes }: UnmarkReport): string {
  if (nodes.length === 0) return 'No Node has a taint or condition of nodeqos.\n';
  return nodes.map(({ name, error = 'unmarked' }) => `${visible(`${name}: ${error}`)}\n`).join('');
}

interface UnmarkReport {
  readonly kind: 'UnmarkResult';
  readonly nodes: readonly UnmarkedNode[];
}

/** `nodeqos unmark`, with the agent's credentials unless a kubeconfig is given. Throws Failure 65, 66, 69 and 77. */
async function unmark(
  files: ConfigurationFiles,
  kubeconfig: string | undefined,
  io: Io,
): Promise<UnmarkReport> {
  const { api } = loadNodeqosSettings(files, await loadRoot({ root: '/', cgroupRoot: undefined }));
  const access = kubeconfig === undefined ? api : { ...api, kubeconfig };
  const client = await apiClient({ access, env: io.env, clock: systemClock });
  return { kind: 'UnmarkResult', nodes: await unmarkNodes(client, systemClock, io.signal) };
}

/** How many Nodes are listed per page, and then patched concurrently. */
const PAGE_SIZE = 50;
/** The most pages that are fetched. That is three times what the largest clusters need. */
const MAX_PAGES = 1000;

/** A Node that had taints or conditions of nodeqos. */
export interface UnmarkedNode {
  readonly name: string;
  /** Why the Node may still have taints or conditions of nodeqos; absent if they were removed. */
  readonly error?: string;
}

/** Removes nodeqos' taints and conditions from every Node. Throws Failure if the Nodes cannot be listed. */
export async function unmarkNodes(
  client: ApiClient,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly UnmarkedNode[]> {
  const unmark = async (node: PlainRecord): Promise<UnmarkedNode> => {
    const name = asString(asRecord(node['metadata'])?.['name']) ?? '';
    const writer = new NodeWriter({ client, nodeName: () => name, conditions: true, clock }, signal);
    const error = (await writer.sync(NO_MARKS))?.message;
    return error === undefined ? { name } : { name, error };
  };
  const isMarked = (node: PlainRecord): boolean =>
    hasOwnTaints(node) || conditionPatch(node, NO_CONDITIONS, clock.wallMs()) !== undefined;
  const unmarked: UnmarkedNode[] = [];
  let next = '';
  const tokens = new Set<string>();
  do {
    if (tokens.has(next) || tokens.size === MAX_PAGES)
      throw new Failure(
        EXIT.unavailable,
        `${client.name} returns an endless list of nodes; check that it is an API server`,
      );
    tokens.add(next);
    const query = { limit: String(PAGE_SIZE), ...(next === '' ? {} : { continue: next }) };
    const answer = await client.request('GET', '/api/v1/nodes', { query, isList: true }, signal);
    const list = isSuccessStatus(answer) ? asRecord(answer.body) : undefined;
    if (list === undefined) throw answerFailure(answer, { client, verb: 'list', resource: 'nodes' });
    const nodes = (asList(list['items']) ?? []).map((item) => asRecord(item) ?? {});
    unmarked.push(...(await Promise.all(nodes.filter(isMarked).map(unmark))));
    next = asString(asRecord(list['metadata'])?.['continue']) ?? '';
  } while (next !== '');
  return unmarked;
}
