import { expect } from 'vitest';
import { KUBELET_URL, type KubeletNode, NODEQOS } from './kubelet-node.ts';
import { type Summary, trimmed } from './objects.ts';
import { record } from './recording.ts';
import { IS_FULL } from './scope.ts';
import { type Consumer, settledSummary, takeMemory } from './shortages.ts';
import { signalDifferences } from './signals.ts';

export interface Shortage {
  readonly signal: string;
  /** The script that brings it about. */
  readonly cause: (summary: Summary) => string;
}

/** Every threshold for it is over 500 MiB, so one eviction does not end the shortage, and the kernel is far from its OOM killer. */
export const MEMORY: Shortage = { signal: 'memory.available', cause: (summary) => takeMemory(summary, 400) };

/** The first eviction in the audit log of an agent in dry-run. */
async function dryRunEviction(node: KubeletNode): Promise<unknown> {
  const line = await node.machine.succeed(`
    ${NODEQOS} run --dry-run --pods /host/pods.json --listen none --audit-log /run/audit.log >/run/agent.log 2>&1 &
    until grep -s -m 1 '"kind":"eviction"' /run/audit.log; do kill -0 $!; sleep 1; done
    kill $!`);
  return JSON.parse(line);
}

/** The kubelet's first ranking and first victim, by its log, once the API server has that pod as evicted. */
async function kubeletEviction(
  node: KubeletNode,
): Promise<{ readonly ranking: readonly string[]; readonly evicted: string }> {
  const podsOfFirst = async (pattern: string): Promise<readonly string[]> => {
    const { stdout } = await node.machine.run(`grep -E -m 1 '${pattern}' /run/kubelet.log`);
    return stdout.match(/(?<="default\/)[^"]+/g) ?? [];
  };
  // "Failed" means that the pod took over ten seconds to stop.
  const evicted = await node.until(
    'the kubelet evicts',
    async () => (await podsOfFirst('pod is evicted|pod failed to evict'))[0],
    2000,
  );
  await node.until(`${evicted} has the status Evicted`, async () =>
    (await node.pods()).some(
      ({ metadata, status }) => metadata.name === evicted && status.reason === 'Evicted',
    ),
  );
  return { ranking: await podsOfFirst('pods ranked for eviction'), evicted };
}

/** Compares the signals with the kubelet's, brings the shortage about, and compares the rankings and the first victims. */
export async function expectSameShortage(
  node: KubeletNode,
  consumers: readonly Consumer[],
  { signal, cause }: Shortage,
): Promise<void> {
  const { name } = node;
  await settledSummary(node, consumers);
  await node.machine.succeed(`busybox wget -qO /host/pods.json ${KUBELET_URL}/pods`);
  expect.soft(await signalDifferences(node)).toEqual([]);
  const summary = await settledSummary(node, consumers);
  const pods = (await node.pods()).map((pod) => ({
    pod: trimmed(pod),
    stats: summary.pods.find(({ podRef }) => podRef.name === pod.metadata.name),
  }));

  // The kubelet is paused, so that all three decide on the same state of the node however slow one of them is.
  await node.machine.succeed(`systemctl kill --signal=STOP kubelet\n${cause(summary)}`);
  const { order } = await node.nodeqos<{
    readonly order: readonly { readonly name: string; readonly evictable: boolean }[];
  }>(`rank --pods /host/pods.json --signal ${signal}`);
  const eviction = await dryRunEviction(node);
  await node.machine.succeed('systemctl kill --signal=CONT kubelet');
  const { ranking, evicted } = await kubeletEviction(node);

  console.info(`${name}: the kubelet ranked ${ranking.join(', ')} and evicted ${evicted}`);
  if (IS_FULL)
    record('shortages', name, {
      ...(await node.facts()),
      signal,
      ranking,
      evicted,
      stats: summary.node,
      pods,
    });
  const input = `the pods and their statistics:\n${pods.map((pod) => JSON.stringify(pod)).join('\n')}\n`;
  expect(
    order.map((pod) => pod.name),
    input,
  ).toEqual(ranking);
  expect(order.find(({ evictable }) => evictable)?.name, input).toBe(evicted);
  expect(eviction, input).toMatchObject({ name: evicted, signal, outcome: 'dry-run' });
}
