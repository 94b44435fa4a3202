// The shipped alerts on a real Prometheus, while the agents that it scrapes are restarted, replaced and deleted.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { FAILURE_CAUSES } from '#agent/text/failure-causes.ts';
import type { RealPrometheus } from '../fakes/peers/real-prometheus.ts';
import { PATIENCE_MS } from '../fakes/program/running-nodeqos.ts';
import { lacking } from '../package/support/tools.ts';
import { RereadingNode } from './support/rereading-node.ts';
import { agentTarget, kubeStateMetricsJob, startScraping } from './support/scraping-prometheus.ts';

interface Rule {
  readonly alert: string;
  readonly expr: string;
}

const PATIENTLY = { timeout: PATIENCE_MS, interval: 250 };
const ROOMY = { used: '300Mi', request: '1Gi', limit: '2Gi' };
const { spec } = parse(readFileSync('systemd/kustomize/overlays/alerts/rules.yaml', 'utf8')) as {
  spec: { groups: { rules: Rule[] }[] };
};
const shipped = (name: string): readonly Rule[] =>
  spec.groups.flatMap(({ rules }) => rules).filter(({ alert }) => alert === name);
/** `evaluations` gets a sample whenever the rules are evaluated, so that a test can wait for that. */
const groupOf = (...rules: readonly object[]): object => ({
  groups: [{ name: 'nodeqos', rules: [...rules, { record: 'evaluations', expr: 'vector(1)' }] }],
});

async function afterEvaluations(prometheus: RealPrometheus, count = 3): Promise<void> {
  const evaluations = async (): Promise<number> =>
    (await prometheus.values('count_over_time(evaluations[1h])'))[0] ?? 0;
  const before = await evaluations();
  await expect.poll(evaluations, PATIENTLY).toBeGreaterThanOrEqual(before + count);
}

async function alertsNamed(prometheus: RealPrometheus, name: string) {
  return (await prometheus.alerts()).filter(({ labels }) => labels['alertname'] === name);
}

describe.skipIf(lacking('the alerts', { prometheus: 'prometheus' }))('on a real Prometheus', () => {
  it(
    "a failure's alert gives its cause and remedy, and remains the same alert while the agent is restarted and replaced",
    async () => {
      const node = await RereadingNode.start({ mode: 'enforce', pods: { db: ROOMY, queue: ROOMY } });
      const control = { alert: 'Control', expr: 'nodeqos_container_memory_protection_failing == 1' };
      const { prometheus, discover } = await startScraping(
        [await agentTarget(node.socket, 'n1', 'nodeqos-old')],
        groupOf(...shipped('NodeqosProtectionFails'), control),
      );
      const alertOf = async (pod: string, name = 'NodeqosProtectionFails') =>
        (await alertsNamed(prometheus, name)).filter(({ labels }) => labels['pod'] === pod);
      const untilControl = async (count: number): Promise<void> => {
        await expect.poll(() => alertOf('db', 'Control'), PATIENTLY).toHaveLength(count);
        await afterEvaluations(prometheus);
      };
      const summaryOf = (pod: string, { message, remedy }: { message: string; remedy: string }): string =>
        `Container default/${pod} (app) on n1 lost page cache within its request and had to read it back; likely cause: ${message}; remedy: ${remedy}`;

      node.turnOver({ db: { reclaimedMib: 200, rereadMib: 30 } });
      await untilControl(1);
      const [[first], [plain]] = [await alertOf('db'), await alertOf('db', 'Control')];
      expect(first?.annotations).toEqual({ summary: summaryOf('db', FAILURE_CAUSES.noUnprotectedCache) });
      expect(first?.labels).toEqual({
        ...plain?.labels,
        alertname: 'NodeqosProtectionFails',
        severity: 'warning',
      });
      expect(await alertOf('queue')).toEqual([]);

      // The control resolves while the agent is down. The other container's loss in that time has another cause.
      await node.restart('SIGTERM', async () => {
        await untilControl(0);
        expect(await alertOf('db')).toEqual([first]);
        node.count({ queue: { reclaimedMib: 120, rereadMib: 15 } });
      });
      await untilControl(1);
      expect(await alertOf('db')).toEqual([first]);
      expect((await alertOf('queue'))[0]?.annotations).toEqual({
        summary: summaryOf('queue', FAILURE_CAUSES.agentNotRunning),
      });

      // The control comes back with the new pod's address.
      discover([]);
      await node.restart('SIGKILL', () => untilControl(0));
      discover([await agentTarget(node.socket, 'n1', 'nodeqos-new')]);
      await untilControl(1);
      expect((await alertOf('db', 'Control'))[0]?.labels['instance']).not.toBe(plain?.labels['instance']);
      expect(await alertOf('db')).toEqual([first]);
    },
    4 * PATIENCE_MS,
  );

  it(
    'a node that has lost its enforcing agent raises an alert, unless it has left the cluster or kube-state-metrics is missing',
    async () => {
      const pods = { db: ROOMY };
      const enforcing = await RereadingNode.start({ mode: 'enforce', pods });
      const dry = await RereadingNode.start({ mode: 'dry-run', pods });
      const targetOn = (node: string, { socket } = enforcing) => agentTarget(socket, node, `nodeqos-${node}`);
      const nodes = new Set(['healthy', 'deleted', 'removed', 'dry']);
      // Only the times are shortened. promtool tests the rules with their own.
      const rules = shipped('NodeqosAgentMissing').map((rule) => ({
        ...rule,
        expr: rule.expr.replaceAll('[1d:1m]', '[10m:500ms]').replace('[2m]', '[5s]'),
        for: '1s',
      }));
      const controls = rules.map((rule) => ({
        ...rule,
        alert: 'Control',
        expr: rule.expr.replace(/and on .*kube_node_info.*/, ''),
      }));
      const healthy = await targetOn('healthy');
      const targets = [
        healthy,
        await targetOn('deleted'),
        await targetOn('removed'),
        await targetOn('dry', dry),
      ];
      const full = await startScraping(targets, groupOf(...rules, ...controls), [
        await kubeStateMetricsJob(nodes),
      ]);
      const bare = await startScraping(targets, groupOf(...rules, ...controls));
      const firing = async ({ prometheus }: typeof full, name = 'NodeqosAgentMissing') =>
        (await alertsNamed(prometheus, name))
          .flatMap(({ state, labels }) => (state === 'firing' ? (labels['node'] ?? '') : []))
          .sort();
      for (const one of [full, bare]) {
        await expect.poll(() => one.prometheus.values('nodeqos_agent_info'), PATIENTLY).toHaveLength(4);
        await afterEvaluations(one.prometheus);
        expect(await firing(one)).toEqual([]);
      }

      nodes.delete('removed');
      await expect
        .poll(() => full.prometheus.values('last_over_time(kube_node_info[5s])'), PATIENTLY)
        .toHaveLength(3);
      for (const { discover } of [full, bare]) discover([healthy]);
      for (const one of [full, bare]) {
        await expect.poll(() => firing(one, 'Control'), PATIENTLY).toEqual(['deleted', 'removed']);
        // The control is evaluated last, so it can notice a missing target one evaluation sooner.
        await afterEvaluations(one.prometheus);
      }
      expect([await firing(full), await firing(bare)]).toEqual([['deleted'], []]);

      full.discover([healthy, await targetOn('deleted')]);
      await expect.poll(() => firing(full), PATIENTLY).toEqual([]);
    },
    4 * PATIENCE_MS,
  );
});
