import * as z from 'zod';
import type { TextFile } from '../../config/finding.ts';
import { EXIT, Failure } from '../exit.ts';
import { isDnsSubdomain } from '../text/dns-subdomain.ts';
import { fetchNodeList } from './from-cluster.ts';
import type { ClusterAccess, LoadContext } from './params.ts';

/** A Node with its list of images can be 50 kB. */
const PAGE_SIZE = 250;

/** A name becomes part of a request's path. */
const NODE_LIST = z.object({
  metadata: z.object({ continue: z.string().optional() }).optional(),
  items: z.array(z.looseObject({ metadata: z.looseObject({ name: z.string().refine(isDnsSubdomain) }) })),
});

/** The Nodes of a cluster that match a label selector, by name. Throws Failure 65, 66, 69 and 77. */
export async function listClusterNodes(
  access: ClusterAccess,
  selector: string | undefined,
  context: LoadContext,
): Promise<ReadonlyMap<string, TextFile>> {
  const nodes = new Map<string, TextFile>();
  const query = new URLSearchParams({ limit: String(PAGE_SIZE) });
  if (selector !== undefined) query.set('labelSelector', selector);
  do {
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
