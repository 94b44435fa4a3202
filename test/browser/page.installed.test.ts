import { readFileSync, renameSync } from 'node:fs';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import { visible } from '#agent/text/visible.ts';
import { type AgentOnNode, CALM_MIB, FLOUR, onCalmNode } from '../e2e/support/agent-on-node.ts';
import { container, podDocument } from '../fakes/cluster/pods.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { BuiltNode, runningPod } from '../fakes/node/built-node.ts';
import { CONTROL_CHARACTER, HOSTILE_NAMES } from '../fakes/program/hostile-names.ts';
import { run } from '../fakes/program/run-command.ts';
import type { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import { CHROMIUM, expectUsable, launch, leadingCard, openTab, shows, tabTo } from './browser.ts';
import { demoNight } from './night.ts';
import { forwarded, started, viewed } from './servers.ts';

const isSkipped = CHROMIUM === undefined && process.env['CI'] !== 'true';
if (isSkipped) console.log('chromium is not on the PATH, so the web page is not tested');

function enforcing(on: AgentOnNode): Promise<RunningNodeqos> {
  return on.started(['--enforce', '--page', `unix:${on.node.path('page.sock')}`]);
}

describe.skipIf(isSkipped)('the web page in Chromium', { timeout: 400_000 }, () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launch();
  });
  afterAll(() => browser.close());

  it(
    'stays up to date through an eviction and an agent restart, and works by keyboard alone',
    onCalmNode(async (on) => {
      on.node.evictAsKubelet();
      const agent = await enforcing(on);
      const { page, faults } = await openTab(browser, await forwarded(on.node.path('page.sock')));
      on.kernel.use(FLOUR.leaf, 77);
      await shows(page, '#next', /flour-report.*uses 77\.3Mi/s);
      await shows(page, '#plan', 'No values are to be written');

      await tabTo(page, '#available');
      await page.keyboard.press('End');
      await shows(page, '#outcome', 'no pod is evicted');
      await page.keyboard.press('Home');
      await shows(
        page,
        '#outcome li:first-child',
        /flour-report.*at once \(hard threshold\), freeing 77\.3Mi/s,
      );
      expect(on.kernel.killed).toEqual([]);

      on.kernel.use(FLOUR.leaf, 400);
      await shows(page, '#decisions', /flour-report\S* was evicted by nodeqos for \w*memory.available/i);
      await shows(page, '#chart-summary', /[1-9] decisions? to evict/);
      await shows(page, '#decisions', /\d:\d\d UTC/);
      on.kernel.stop();
      await tabTo(page, '#pause');
      await page.keyboard.press('Space');
      await shows(page, '#connection', 'Paused');
      await expectUsable(page);
      await page.keyboard.press('Space');
      await tabTo(page, '#decisions a[aria-label*="flour-report"]');
      // The link keeps the focus while a decision appears above it.
      agent.child.kill('SIGHUP');
      await shows(page, '#decisions', 'configuration reloaded');
      await shows(page, '#connection', 'Live');
      await page.keyboard.press('Enter');
      await page.waitForURL(/report\.html/);
      await shows(page, 'h1', 'flour-report');
      await expectUsable(page);
      await page.goBack();
      await shows(page, '#connection', 'Live');
      expect(faults).toEqual([]);

      await on.recorded(agent, 'eviction');
      await agent.kill();
      await shows(page, '#connection', 'Disconnected');
      expect(await page.title()).toMatch(/^Disconnected/);
      await enforcing(on);
      await shows(page, '#connection', 'Live');
      await shows(page, '#decisions', /flour-report\S* was evicted/);
    }),
  );

  it('is consistent before, during and after a leak, and saves screenshots in reports/', async () => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const [root, socket] = [place.path('node'), place.path('page.sock')];
    const kubelet = `${readFileSync('examples/kubelet.yaml', 'utf8')}kubeReserved: {memory: 1Gi}\n`;
    const inputs = ['--pods', 'examples/pods', '--kubelet-config', place.write('kubelet.yaml', kubelet)];
    await run('fake-tree', '--dir', root, '--memory-capacity', '8Gi', ...inputs);
    started(
      'run',
      '--root',
      root,
      '--profile',
      'protect',
      '--enforce',
      '--listen',
      'none',
      '--page',
      `unix:${socket}`,
    );
    const url = await forwarded(socket);
    await expect.poll(async () => (await fetch(`${url}snapshot`)).ok, { timeout: 120_000 }).toBe(true);
    const { page, faults } = await openTab(browser, url);
    const picture = (name: string) => page.screenshot({ path: `reports/page-${name}.png` });
    await shows(page, '#next', /No pressure\s+No shortage/);
    await picture('calm');
    expect(await leadingCard(page)).toBe('memory-qos');

    started('fake-tree', '--dir', root, '--grow', 'batch');
    await shows(page, '#next', /Next to be evicted.*Growing\s+default\/batch/s);
    await picture('leak');
    expect(await leadingCard(page)).toBe('next');

    await shows(page, '#decisions', 'was evicted by nodeqos for allocatableMemory.available');
    await shows(page, '#badges', /MemoryPressure clears in \d+ (?:min|s)/);
    await shows(page, '#history-title', 'allocatableMemory.available');
    await shows(page, '#next', /Recovered\s+No shortage/);
    await picture('after');
    expect(await leadingCard(page)).toBe('next');
    await expectUsable(page);
    expect(faults).toEqual([]);
  });

  it(
    'claims no eviction in dry-run, shows a pod that others terminate, and does not report a healthy node without readings or a connection',
    onCalmNode(async (on) => {
      on.node.evictAsKubelet();
      const agent = await on.started(['--page', `unix:${on.node.path('page.sock')}`]);
      const { page } = await openTab(browser, await forwarded(on.node.path('page.sock')));
      const titled = (start: RegExp) => expect.poll(() => page.title(), { timeout: 120_000 }).toMatch(start);
      await shows(page, '#next', 'No shortage');
      await shows(page, '#outcome', 'would be evicted at once');
      await shows(page, '#outcome-notes', 'Nothing evicts on this node');
      expect(await page.locator('#what-if').innerText()).not.toContain('would go first');

      await page.click('#pause');
      await titled(/^Paused/);
      await page.click('#pause');
      await titled(/^No pressure/);

      on.kernel.use(FLOUR.leaf, 400);
      await shows(page, '#next', /Next in line for eviction.*flour-report/s);
      await shows(page, '#decisions', /flour-report\S* would have been evicted/);
      const list = JSON.parse(on.node.read(PODS_FILE));
      const items = list.items.filter(({ metadata }) => !metadata.name.startsWith('flour-report'));
      on.node.write(PODS_FILE, JSON.stringify({ ...list, items }));
      await shows(page, '#decisions', /flour-report\S* has ended during a shortage/);

      on.kernel.use(FLOUR.leaf, CALM_MIB);
      await shows(page, '#next', /No shortage now.*flour-report\S* has ended during a shortage/s);
      on.kernel.stop();
      const [stat, away] = [`${on.node.mount}/memory.stat`, on.node.path('memory.stat.away')];
      renameSync(stat, away);
      await shows(page, '#memory-qos', 'Whether protection holds is not known');
      await shows(page, '#next.near', /Cannot see the node.*no current reading of memory.available/s);
      await titled(/^State unknown|^No signal/);
      renameSync(away, stat);
      await shows(page, '#next', 'No shortage');

      await agent.kill();
      await titled(/^Disconnected/);
      await shows(page, '#next.near', /Cannot see the node.*disconnected/s);
      await expectUsable(page);
    }),
  );

  it('counts a crossed threshold of allocatable memory in "What if"', async () => {
    const node = await BuiltNode.of({
      pods: [runningPod('encoder', '1Gi'), runningPod('store', '6Gi')],
      usage: { 'encoder/app': '4900Mi', 'store/app': '5Gi' },
      kubelet: { evictionHard: { 'memory.available': '400Mi' }, kubeReserved: { memory: '6Gi' } },
      hasKubelet: true,
    });
    const { page, faults } = await openTab(browser, await viewed(node.root));
    await shows(page, '#next', /Under pressure.*default\/encoder/s);
    await page.locator('#available').fill('600');
    await shows(page, '#outcome li', /default\/encoder.*hard threshold of allocatableMemory\.available/s);
    await shows(page, '#outcome > p', 'Then 5.4Gi is available');
    expect(faults).toEqual([]);
  });

  it.each([
    [5, 'No shortage now', 'next'],
    [45, 'No shortage', 'memory-qos'],
  ])('%i minutes after an eviction by the kubelet, says "%s"', async (minutes, headline, card) => {
    const lastTransitionTime = new Date(Date.now() - minutes * 60_000).toISOString();
    const message = 'The node was low on resource: memory. ';
    const conditions = [{ type: 'DisruptionTarget', status: 'True', lastTransitionTime }];
    const status = { phase: 'Failed', reason: 'Evicted', message, conditions };
    const node = await BuiltNode.of({
      pods: [runningPod('encoder', '1Gi', { status }), runningPod('store', '6Gi')],
      usage: { 'store/app': '5Gi' },
    });
    const { page } = await openTab(browser, await viewed(node.root));
    expect(await page.locator('#next .victim').innerText()).toBe(headline);
    const text = await page.locator('#next').innerText();
    expect(text.includes('default/encoder was evicted by the kubelet')).toBe(card === 'next');
    expect(await leadingCard(page)).toBe(card);
  });

  it('shows hostile names as text, live and from a capture', async () => {
    const names = Object.values(HOSTILE_NAMES);
    const spec = { nodeName: HOSTILE_NAMES.markup, containers: [container('app', { memory: '1Mi' })] };
    const node = await BuiltNode.of({
      pods: names.map((name, index) => podDocument({ name, metadata: { uid: `u${index}` }, spec })),
      usage: Object.fromEntries(names.map((name, index) => [`${name}/app`, `${900 - index}Mi`])),
      kubelet: { evictionHard: { 'memory.available': '15Gi' }, memoryThrottlingFactor: 0.9 },
    });
    node.evictAsKubelet();
    const socket = node.scratch.path('page.sock');
    started('run', '--root', node.root, '--listen', 'none', '--page', `unix:${socket}`);
    const live = await forwarded(socket);
    await expect.poll(async () => (await fetch(`${live}snapshot`)).ok, { timeout: 120_000 }).toBe(true);
    await node.run('capture', node.scratch.path('node.tar.gz'));

    for (const url of [live, await viewed(node.scratch.path('node.tar.gz'))]) {
      const { page, faults } = await openTab(browser, url);
      for (const panel of ['#ranking', '#outcome', '#plan', '#containers']) {
        const text = await page.locator(panel).textContent();
        for (const name of names) expect(text).toContain(visible(name));
        expect(text).not.toMatch(CONTROL_CHARACTER);
      }
      for (const panel of ['#node', '#next']) await shows(page, panel, HOSTILE_NAMES.markup);
      expect(await page.evaluate('plan.scrollHeight - plan.clientHeight')).toBe(0);
      expect(await page.locator('img').count()).toBe(0);
      await (url === live ? shows(page, '#decisions', HOSTILE_NAMES.markup) : expectUsable(page));
      expect(faults).toEqual([]);
      await expect(page.evaluate("document.body.innerHTML = '<b>'")).rejects.toThrow('TrustedHTML');
      await page.close();
    }
  });

  it("names the growing pod in the guide's example", async () => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const [root, socket] = [place.path('node'), place.path('page.sock')];
    const inputs = ['--pods', 'examples/eviction/pods.yaml', '--usage', 'examples/eviction/usage.yaml'];
    await run('fake-tree', '--dir', root, '--memory-capacity', '4Gi', ...inputs);
    started(
      'run',
      '--root',
      root,
      '--profile',
      'protect',
      '--enforce',
      '--listen',
      'none',
      '--page',
      `unix:${socket}`,
    );
    const url = await forwarded(socket);
    await expect.poll(async () => (await fetch(`${url}snapshot`)).ok, { timeout: 120_000 }).toBe(true);
    const { page, faults } = await openTab(browser, url);
    started('fake-tree', '--dir', root, '--grow', 'web');
    await shows(page, '#next', /Next to be evicted.*default\/web.*Growing\s+default\/web/s);
    await shows(page, '#decisions', /default\/web was evicted/);
    expect(faults).toEqual([]);
  });

  it('shows the time of a trace that the slider selects', async () => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const url = await viewed(await demoNight(place), '--kubelet-config', place.path('kubelet.yaml'));
    const { page, faults } = await openTab(browser, url);
    await shows(page, '#next', /Under pressure.*notebook-alice/s);
    // Less than a tenth is left, and the bar shows what is used.
    expect(await page.locator('.level').first().getAttribute('style')).toMatch(/width: 9\d/);
    await tabTo(page, '#moment');
    await page.keyboard.press('End');
    await shows(page, '#next', /nightly-report.*lowest priority/s);
    await shows(page, '#outcome', 'nightly-report');

    await tabTo(page, '#all-pods');
    await page.keyboard.press('Enter');
    expect(await page.locator('#ranking tbody tr').count()).toBe(14);
    await tabTo(page, '#filter');
    await page.keyboard.type('shop/c');
    expect(await page.locator('#ranking tbody tr').count()).toBe(3);
    await shows(page, '#chart-summary', '1 decision to evict');
    await tabTo(page, '#span');
    await page.keyboard.press('ArrowDown');
    await shows(page, '#chart-summary', '0 decisions');
    await expectUsable(page);
    expect(faults).toEqual([]);
  });
});
