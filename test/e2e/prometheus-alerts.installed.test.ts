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
const LOSS = { reclaimedMib: 400, rereadMib: 40 };
const ROUNDS = 12;
const PAGE_MIB = 1 / 256;

interface Dashboard {
  readonly panels: [row: unknown, first: { targets: [{ expr: string }] }];
}

const { spec: RULES } = parse(readFileSync(`${OVERLAYS}/alerts/rules.yaml`, 'utf8')) as { spec: object };

it.skipIf(lacking('the alert on protection', { prometheus: 'prometheus' }))(
  'one large loss within a protected request fires the alert and nothing else does, and the dashboard and the guide list the workloads',
  async () => {
    const failing = await RereadingNode.start({
      mode: 'enforce',
      pods: {
        'orders-0': { used: '900Mi', request: '4Gi' },
        trickle: { used: '20Mi', request: '64Mi' },
        flooder: { used: '2Gi' },
        cramped: ROOMY,
        resized: { ...ROOMY, request: '200Mi' },
        exempt: ROOMY,
      },
      settings: { overrides: { rules: [{ labels: { app: 'exempt' }, set: { protection: 'none' } }] } },
    });
    const dry = await RereadingNode.start({ mode: 'dry-run', pods: { 'orders-1': ROOMY } });
    const late = await RereadingNode.start({
      mode: 'enforce',
      pods: { archive: ROOMY },
      settings: { memoryQos: {} },
    });
    const prometheus = await prometheusFor([failing, dry, late], RULES);
    const byLabels = async (query: string, ...names: readonly string[]) =>
      Object.fromEntries(
        (await prometheus.samples(query)).map(({ labels, value }) => [
          names.map((name) => labels[name]).join(' '),
          value,
        ]),
      );
    late.turnOver({ archive: LOSS });
    dry.turnOver({ 'orders-1': LOSS });
    failing.turnOver({ flooder: LOSS, cramped: { ...LOSS, meets: 'max' }, resized: LOSS, exempt: LOSS });
    await Promise.all([late.untilCounted(40), dry.untilCounted(40), failing.untilCounted(160)]);
    await late.reconfigure('enforce', {});
    // No sample has seen this reclaim when the request rises.
    failing.turnOver({ resized: { reclaimedMib: 1 } });
    await failing.resize('resized', 1024);

    // The verdict depends on amounts and not on rates, so the rounds need not take the minutes that they stand for.
    failing.turnOver({ 'orders-0': { reclaimedMib: 3000 } });
    const [warming, tenPages] = [{ rereadMib: 10 }, 10 * PAGE_MIB];
    for (let round = 0; round < ROUNDS; round += 1) {
      late.turnOver({ archive: warming });
      dry.turnOver({ 'orders-1': warming });
      failing.turnOver({
        'orders-0': { rereadMib: 3000 / ROUNDS },
        // Ten minutes of a page a second.
        trickle: { reclaimedMib: 5 * tenPages, rereadMib: 5 * tenPages },
        cramped: warming,
        resized: warming,
        exempt: warming,
      });
    }
    const total = (40 + 10 * ROUNDS) * MI;
    await expect
      .poll(() => byLabels('nodeqos_container_memory_reread_bytes_total', 'pod', 'cause'), PATIENTLY)
      .toEqual({
        'orders-0 within-request': 3000 * MI,
        'trickle within-request': 600 * 4096,
        'flooder beyond-request': 40 * MI,
        'cramped limit': total,
        'resized beyond-request': total,
        'exempt within-request': total,
        'orders-1 within-request': total,
        'archive within-request': 40 * MI,
      });
    const archived = 'nodeqos_container_memory_refaulted_bytes_total{pod="archive"}';
    await expect.poll(() => prometheus.values(archived), PATIENTLY).toEqual([total]);

    // The rules have to be evaluated a few more times, so that any other alert would have followed.
    const firings = 'count_over_time(ALERTS{alertstate="firing"}[1h])';
    const [before = 0] = await prometheus.values(`max(${firings})`);
    await vi.waitFor(async () => {
      expect(Math.max(...(await prometheus.values(firings)))).toBeGreaterThan(before + 2);
    }, PATIENTLY);
    expect(Object.keys(await byLabels(firings, 'alertname', 'node', 'pod', 'container'))).toEqual([
      'NodeqosProtectionFails node-0 orders-0 app',
    ]);
    expect(await byLabels('nodeqos_protection_verdict == 1', 'node', 'state')).toEqual({
      'node-0 fails': 1,
      'node-1 dry-run': 1,
      'node-2 holds': 1,
    });

    const [, panel] = (JSON.parse(readFileSync(`${OVERLAYS}/dashboard/nodeqos.json`, 'utf8')) as Dashboard)
      .panels;
    // The test is shorter than the panel's interval, so the mode is not looked up at the start of that.
    const listed = panel.targets[0].expr
      .replaceAll('$node', 'node-[01]')
      .replace('$__rate_interval:15s', '10m:500ms')
      .replace('$__rate_interval', '1s');
    expect(Object.keys(await byLabels(listed, 'workload', 'mode')).sort()).toEqual([
      'exempt enforce',
      'orders dry-run',
      'orders enforce',
      'trickle enforce',
    ]);
    expect(await byLabels(rolloutQueries().withinRequests, 'namespace', 'workload', 'container')).toEqual({
      'default orders app': 3000 * MI + total,
      'default trickle app': 600 * 4096,
      'default exempt app': total,
      'default archive app': 40 * MI,
    });
  },
  4 * PATIENCE_MS,
);
