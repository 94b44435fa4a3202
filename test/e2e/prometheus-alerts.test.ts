// The alert on protection, the dashboard's first panel and the guide's first query, on a real Prometheus that scrapes running agents.
import { readFileSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { rolloutQueries } from '../docs/rollout.ts';
import { MI } from '../fakes/node/built-node.ts';
import { PATIENCE_MS } from '../fakes/program/running-nodeqos.ts';
import { lacking } from '../package/support/tools.ts';
import { RereadingNode } from './support/rereading-node.ts';
import { prometheusFor } from './support/scraping-prometheus.ts';

const PATIENTLY = { timeout: PATIENCE_MS, interval: 500 };
const OVERLAYS = 'systemd/kustomize/overlays';
const ROOMY = { used: '300Mi', request: '1Gi', limit: '2Gi' };
const CHURN = { reclaimedMib: 6, rereadMib: 5 };

interface Dashboard {
  readonly panels: [row: unknown, first: { targets: [{ expr: string }] }];
}

/** The shipped rules, with five minutes shortened to eight seconds. The agent samples a container that rereads every five. */
function fastRules(): object {
  const text = readFileSync(`${OVERLAYS}/alerts/rules.yaml`, 'utf8');
  const fast = text.replaceAll(
    /(?<=\[|for: )(\d+)m/g,
    (minutes) => `${Number.parseInt(minutes, 10) * 1600}ms`,
  );
  return (parse(fast) as { spec: object }).spec;
}

it.skipIf(lacking('the alert on protection', { prometheus: 'prometheus' }))(
  'only a protected container that keeps rereading within its request fires an alert, and the dashboard and the guide list all such workloads',
  async () => {
    const failing = await RereadingNode.start({
      mode: 'enforce',
      pods: {
        'orders-0': ROOMY,
        flooder: { used: '2Gi' },
        cramped: ROOMY,
        modest: { ...ROOMY, request: '320Mi' },
        exempt: ROOMY,
      },
      settings: { overrides: { rules: [{ labels: { app: 'exempt' }, set: { protection: 'none' } }] } },
    });
    const dry = await RereadingNode.start({ mode: 'dry-run', pods: { 'orders-1': ROOMY } });
    const warming = await RereadingNode.start({ mode: 'dry-run', pods: { archive: ROOMY } });
    const prometheus = await prometheusFor([failing, dry, warming], fastRules());
    const byLabels = async (query: string, ...names: readonly string[]) =>
      Object.fromEntries(
        (await prometheus.samples(query)).map(({ labels, value }) => [
          names.map((name) => labels[name]).join(' '),
          value,
        ]),
      );
    warming.turnOver({ archive: { reclaimedMib: 900, rereadMib: 70 } });
    await warming.untilCounted(70);
    await warming.setMode('enforce');

    let rounds = 0;
    // The first alert has to have fired for long enough that any other would have followed.
    const firings = 'count_over_time(ALERTS{alertstate="firing"}[1h])';
    await vi.waitFor(async () => {
      rounds += 1;
      const cramped = { ...CHURN, meets: 'max' } as const;
      failing.turnOver({ 'orders-0': CHURN, flooder: CHURN, cramped, modest: CHURN, exempt: CHURN });
      dry.turnOver({ 'orders-1': CHURN });
      warming.turnOver({ archive: { rereadMib: 5 } });
      expect(Math.max(...(await prometheus.values(firings)))).toBeGreaterThan(14);
    }, PATIENTLY);
    expect(Object.keys(await byLabels(firings, 'alertname', 'node', 'pod', 'container'))).toEqual([
      'NodeqosProtectionFails node-0 orders-0 app',
    ]);

    const [, panel] = (JSON.parse(readFileSync(`${OVERLAYS}/dashboard/nodeqos.json`, 'utf8')) as Dashboard)
      .panels;
    const listed = panel.targets[0].expr.replaceAll('$node', '.*').replaceAll('$__rate_interval', '12s');
    expect(Object.keys(await byLabels(listed, 'workload', 'mode')).sort()).toEqual([
      'exempt enforce',
      'orders dry-run',
      'orders enforce',
    ]);

    const bytes = rounds * CHURN.rereadMib * MI;
    await expect
      .poll(() => byLabels('nodeqos_container_memory_reread_bytes_total', 'pod', 'cause'), PATIENTLY)
      .toEqual({
        'orders-0 within-request': bytes,
        'flooder beyond-request': bytes,
        'cramped limit': bytes,
        'modest beyond-request': bytes,
        'exempt within-request': bytes,
        'orders-1 within-request': bytes,
        'archive within-request': 70 * MI,
      });
    expect(await byLabels(rolloutQueries().withinRequests, 'namespace', 'workload', 'container')).toEqual({
      'default orders app': 2 * bytes,
      'default exempt app': bytes,
      'default archive app': 70 * MI,
    });
  },
  4 * PATIENCE_MS,
);
