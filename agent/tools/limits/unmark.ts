import { asList, asRecord, asString, type PlainRecord } from '../../../config/text/plain-value.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { ApiClient } from '../../peers/api/api-client.ts';
import { answerFailure, isDone } from '../../peers/api/failures.ts';
import type { Clock } from '../../ports.ts';
import { NO_CONDITIONS } from '../../report/cluster/node-conditions.ts';
import { conditionPatch, taintPatch } from '../../report/cluster/node-patches.ts';
import { NodeWriter } from '../../report/cluster/node-writer.ts';

/** Nodes that are listed, and then patched, at once. */
const PAGE_SIZE = 50;
/** Three times the pages of the largest clusters. */
const MAX_PAGES = 1000;

/** A Node that had taints or conditions of nodeqos. */
export interface UnmarkedNode {
  readonly name: string;
  /** Why it may still have them; absent if they are gone. */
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
    const writer = new NodeWriter({ client, nodeName: name, conditions: true, taints: true, clock }, signal);
    const error = await writer.sync(NO_CONDITIONS);
    return error === undefined ? { name } : { name, error };
  };
  const isMarked = (node: PlainRecord): boolean =>
    (taintPatch(node, NO_CONDITIONS) ?? conditionPatch(node, NO_CONDITIONS, clock.wallMs())) !== undefined;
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
    const answer = await client.request('GET', '/api/v1/nodes', { query }, signal);
    const list = isDone(answer) ? asRecord(answer.body) : undefined;
    if (list === undefined) throw answerFailure(answer, { client, verb: 'list', resource: 'nodes' });
    const nodes = (asList(list['items']) ?? []).map((item) => asRecord(item) ?? {});
    unmarked.push(...(await Promise.all(nodes.filter(isMarked).map(unmark))));
    next = asString(asRecord(list['metadata'])?.['continue']) ?? '';
  } while (next !== '');
  return unmarked;
}
