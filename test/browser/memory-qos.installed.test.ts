import { mkdirSync, rmSync } from 'node:fs';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { humanBytes } from '#agent/text/human.ts';
import { type PodSize, RereadingNode } from '../e2e/support/rereading-node.ts';
import { container, podDocument } from '../fakes/cluster/pods.ts';
import { BuiltNode } from '../fakes/node/built-node.ts';
import { run } from '../fakes/program/run-command.ts';
import { CHROMIUM, expectUsable, launch, leadingCard, openTab, shows } from './browser.ts';
import { forwarded, viewed } from './servers.ts';

const PODS: Readonly<Record<string, PodSize>> = {
  'orders-0': { container: 'postgres', used: '1400Mi', request: '2Gi', limit: '3Gi' },
  'search-0': { container: 'index', used: '700Mi', request: '512Mi', limit: '1Gi' },
  'tiles-0': { container: 'renderer', used: '600Mi', request: '256Mi', limit: '2Gi' },
  'wiki-0': { container: 'mysql', used: '380Mi', request: '400Mi', limit: '400Mi' },
  backup: { container: 'tar', used: '90Mi' },
  ...Object.fromEntries(
    Array.from({ length: 95 }, (_, index) => [
      `worker-${index}`,
      { used: '40Mi', request: `${48 + index}Mi`, limit: '256Mi' },
    ]),
  ),
};

interface PlanEntry {
  readonly pod: string | null;
  readonly container: string | null;
  readonly file: string;
  readonly desired: string;
}

/** The cells of each row, without their notes, by the pod's name. */
async function rowsOf(page: Page): Promise<Record<string, readonly string[]>> {
  const rows = await page.evaluate<string[][]>(
    "[...document.querySelectorAll('#containers tbody tr')].map((row) => [...row.cells].map((cell) => cell.innerText.split('\\n')[0]))",
  );
  return Object.fromEntries(rows.map(([pod = '', ...cells]) => [pod.replace('default/', ''), cells]));
}

/** The page's first lines, in the words with which `status` begins. */
async function factsOf(page: Page): Promise<string> {
  const cells = await page.locator('#memory-qos dl > *').allInnerTexts();
  return cells
    .map((text, index) => (index % 2 === 0 ? `${text.replace('Setup', 'Memory QoS')}:` : text))
    .join(' ');
}

/** What `plan` wants for each pod's container: its protection and its throttling. */
async function plannedValues(node: RereadingNode): Promise<Record<string, readonly string[]>> {
  const { stdout } = await node.files.run('plan', '-o', 'json');
  const { entries } = JSON.parse(stdout) as { entries: readonly PlanEntry[] };
  const valueOf = (pod: string, name: string): string => {
    const entry = entries.find(
      (one) => one.pod === pod && one.container !== null && one.file === `memory.${name}`,
    );
    const desired = entry?.desired ?? 'unplanned';
    return desired === '0' || desired === 'max' ? 'none' : `${name} ${humanBytes(BigInt(desired))}`;
  };
  return Object.fromEntries(
    Object.keys(PODS).map((pod) => [pod, [valueOf(pod, 'low'), valueOf(pod, 'high')]]),
  );
}

function columns(
  rows: Record<string, readonly string[]>,
  from: number,
  to: number,
): Record<string, readonly string[]> {
  return Object.fromEntries(Object.entries(rows).map(([pod, cells]) => [pod, cells.slice(from, to)]));
}

describe.skipIf(CHROMIUM === undefined && process.env['CI'] !== 'true')(
  'Memory QoS on the web page',
  { timeout: 400_000 },
  () => {
    let browser: Browser;
    beforeAll(async () => {
      browser = await launch();
    });
    afterAll(() => browser.close());

    it("agrees with status and plan for 100 pods, live and from a capture; UPDATE=1 saves the guide's screenshot", async () => {
      const prepare = ({ files }: RereadingNode): void => {
        files.write({ 'sys/kernel/mm/lru_gen/enabled': '0x0007\n', 'proc/sys/kernel/osrelease': '6.12.9\n' });
      };
      const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, prepare });
      const { page, faults } = await openTab(browser, await forwarded(node.pageSocket));
      node.turnOver({
        'wiki-0': { reclaimedMib: 140, rereadMib: 130, meets: 'max' },
        'search-0': { reclaimedMib: 70, rereadMib: 60, meets: 'high' },
        'tiles-0': { reclaimedMib: 30, rereadMib: 20 },
      });
      await shows(page, '#containers tbody tr:nth-child(3)', /tiles-0.*now \S+\/min.*beyond its request/s);
      await shows(page, '#memory-qos.ok', 'Protection holds');
      expect(await leadingCard(page)).toBe('memory-qos');
      if (process.env['UPDATE'] === '1') await page.screenshot({ path: 'docs/images/page.png' });

      node.turnOver({ 'orders-0': { reclaimedMib: 600, rereadMib: 535 } });
      await shows(
        page,
        '#memory-qos.met',
        /Protection does not hold.*default\/orders-0 \(postgres\) lost 600Mi and reread 535Mi/s,
      );
      expect(await page.title()).toMatch(/^Protection does not hold/);
      // The verdict is that of the last tick. The table comes from the overview, which the agent reuses for a few seconds.
      await shows(page, '#containers tbody tr:nth-child(1)', /orders-0.*535Mi.*within its request/s);
      const status = await node.ask('status');
      expect(status).toContain(`${await factsOf(page)} Most throttled`);
      const rows = await rowsOf(page);
      const planned = await plannedValues(node);
      expect(columns(rows, 1, 3)).toEqual(planned);
      const worst = Object.entries(columns(rows, 3, 5)).slice(0, 3);
      expect(worst.map(([pod]) => pod)).toEqual(['orders-0', 'wiki-0', 'search-0']);
      for (const [pod, [amount = '', cause = '']] of worst)
        expect(status).toMatch(new RegExp(`default/${pod} \\(\\w+\\) ${amount}, [^;]* \\(${cause}\\)`));

      await page.screenshot({ path: 'reports/page-memory-qos.png', fullPage: true });
      await page.fill('#filter', 'MySQL');
      expect(Object.keys(await rowsOf(page))).toEqual(['wiki-0']);
      expect(await page.locator('#ranking tbody tr').allInnerTexts()).toEqual([
        expect.stringContaining('wiki-0'),
      ]);
      await page.fill('#filter', '');
      await page.click('#pause');
      await expectUsable(page);
      await page.setViewportSize({ width: 360, height: 1300 });
      await page.screenshot({ path: 'reports/page-memory-qos-phone.png' });
      expect(faults).toEqual([]);

      const archive = node.files.scratch.path('node.tar.gz');
      await node.files.run('capture', archive);
      await page.click('#pause');
      await node.agent.kill();
      await shows(page, '#memory-qos', 'Whether protection holds is not known');

      const { page: captured } = await openTab(browser, await viewed(archive));
      const ofCapture = await rowsOf(captured);
      expect(columns(ofCapture, 0, 4)).toEqual(columns(rows, 0, 4));
      expect(Object.entries(ofCapture)[0]).toEqual([
        'orders-0',
        expect.arrayContaining(['535Mi', 'not known']),
      ]);
      await shows(captured, 'body', /Capture node.tar.gz, file last written at \d{4}-\S+ \S+ UTC/);
      await shows(captured, '#containers', 'throttled 1× so far');
      const facts = await factsOf(captured);
      expect(facts).toMatch(
        /^Memory QoS: reservation policy Soft, .* Protection: unknown; only a running agent can tell/,
      );
      expect((await run('status', '--root', archive)).stdout.replaceAll(/\s+/g, ' ')).toContain(facts);
    });

    it("shows a pod's protection for a container without a request only if the container has a share of it", async () => {
      const containers = [container('app'), container('proxy', { memory: '64Mi' })];
      const resources = {
        plain: undefined,
        capped: { limits: { memory: '1Gi' } },
        pooled: { requests: { memory: '512Mi' } },
      };
      const containerStatuses = ['app', 'proxy'].map((name) => ({
        name,
        containerID: `containerd://${name}`,
        state: { running: {} },
      }));
      const node = await BuiltNode.of({
        pods: Object.entries(resources).map(([name, ofPod]) =>
          podDocument({
            name,
            metadata: { uid: name },
            spec: { containers, ...(ofPod && { resources: ofPod }) },
            status: { phase: 'Running', containerStatuses },
          }),
        ),
        usage: Object.fromEntries(
          Object.keys(resources).flatMap((pod) => [
            [`${pod}/app`, '200Mi'],
            [`${pod}/proxy`, '30Mi'],
          ]),
        ),
      });
      const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
      await node.run(
        'apply',
        '--config',
        node.json('nodeqos.yaml', { ...head, memoryQos: { reservationPolicy: 'Soft' } }),
      );
      const archive = node.scratch.path('node.tar.gz');
      await node.run('capture', archive);

      const { page } = await openTab(browser, await viewed(archive));
      const protectionOf = (pod: string, name: string): Promise<string> =>
        page
          .locator('#containers tbody tr', { hasText: `default/${pod}${name}` })
          .locator('td')
          .nth(2)
          .innerText();
      expect(await protectionOf('plain', 'proxy')).toBe('low 64Mi');
      expect(await protectionOf('plain', 'app')).toBe('none');
      expect(await protectionOf('capped', 'app')).toBe('none');
      expect(await protectionOf('pooled', 'app')).toBe('low 512Mi, for the pod');
    });

    describe('says that protection is not in force', () => {
      const pods = { 'orders-0': { used: '500Mi', request: '1Gi' } };
      const KUBEPODS_LOW = 'sys/fs/cgroup/kubepods/memory.low';
      const CANCELLED = /orders-0.*\snone\s+low 1Gi is written, but not in force/s;

      async function expectNotInForce(node: RereadingNode, reason: string): Promise<Page> {
        const { page } = await openTab(browser, await forwarded(node.pageSocket));
        await shows(
          page,
          '#memory-qos.near',
          new RegExp(`Protection is not in force.*not in force; .*${reason}`, 's'),
        );
        expect(await page.title()).toMatch(/^Protection is not in force/);
        expect(await node.ask('doctor')).toMatch(new RegExp(`Protection: not in force; .*${reason}`));
        return page;
      }

      it('below a cgroupRoot without protection', async () => {
        const node = await RereadingNode.start({
          mode: 'enforce',
          pods,
          kubelet: { cgroupRoot: '/tenants' },
        });
        await shows(await expectNotInForce(node, 'tenants has memory.low 0'), '#containers', CANCELLED);
      });

      it('if a file cannot be written', async () => {
        // Unlike a read-only file, a directory stops root too.
        const prepare = ({ files }: RereadingNode): void => {
          rmSync(files.path(KUBEPODS_LOW));
          mkdirSync(files.path(KUBEPODS_LOW));
        };
        const node = await RereadingNode.start({ mode: 'enforce', pods, prepare, isObstructed: true });
        await expectNotInForce(node, 'memory.low of kubepods .* it cannot be written');
      });

      it('if another writer keeps changing the values', async () => {
        const node = await RereadingNode.start({ mode: 'enforce', pods });
        const writer = setInterval(() => node.files.write(KUBEPODS_LOW, '0\n'), 20);
        onTestFinished(() => {
          clearInterval(writer);
        });
        await shows(await expectNotInForce(node, 'another writer'), '#containers', CANCELLED);
      });

      it('if the LRU ignores memory.low and no memory is kept free', async () => {
        const prepare = ({ files }: RereadingNode): void => {
          files.write({
            'sys/kernel/mm/lru_gen/enabled': '0x0007\n',
            'proc/sys/kernel/osrelease': '6.14.2\n',
          });
        };
        const settings = { memoryQos: { reservationPolicy: 'Soft', protection: 'safe', keepFree: 0 } };
        const node = await RereadingNode.start({ mode: 'enforce', pods, prepare, settings });
        const facts = await factsOf(await expectNotInForce(node, 'memoryQos.keepFree is 0'));
        expect(facts).toMatch(/Values cover: 500\S*Mi in pods/);
        expect(facts).not.toContain('Protected:');
      });
    });

    it.each([
      ['Memory QoS is off', 'enforce', { enabled: false }],
      ['No container is protected', 'dry-run', {}],
      ['Dry run: nothing is enforced', 'dry-run', { reservationPolicy: 'Soft' }],
    ] as const)('says "%s" in %s mode with %o', async (headline, mode, memoryQos) => {
      const pods = { 'orders-0': { used: '100Mi', request: '1Gi' } };
      const node = await RereadingNode.start({ mode, pods, settings: { memoryQos } });
      const { page } = await openTab(browser, await forwarded(node.pageSocket));
      await shows(page, '#memory-qos .victim', headline);
      expect(columns(await rowsOf(page), 1, 3)).toEqual({ 'orders-0': ['none', 'none'] });
    });
  },
);
