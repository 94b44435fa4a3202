import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type AgentOnNode, beside, FLOUR } from '../e2e/support/agent-on-node.ts';
import { besideApi } from '../e2e/support/beside-api.ts';
import type { ApiServer } from '../fakes/api-server/api-server.ts';
import type { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import { CHROMIUM, launch, leadingCard, openTab, shows } from './browser.ts';
import { forwarded } from './servers.ts';

const VICTIM = { namespace: 'bakery', name: 'flour-report-28841760-kk8dp' } as const;
const POD = `${VICTIM.namespace}/${VICTIM.name}`;
const EVICTION = {
  alongsideKubelet: 'act',
  evictor: 'api',
  availability: 'kubelet',
  withinRequests: 'never',
  thresholds: { hard: { 'memory.available': '200Mi' } },
};
const NOT_KNOWN = 'it is not known whether the eviction request took effect';

/** An agent that evicts through the API server, and a tab with its page. */
class WatchedNode {
  readonly #on: AgentOnNode;
  readonly #server: ApiServer;
  agent: RunningNodeqos;
  readonly page: Page;

  static async open(
    browser: Browser,
    on: AgentOnNode,
    server: ApiServer,
    eviction: object = EVICTION,
  ): Promise<WatchedNode> {
    const api = 'api: {kubeconfig: /etc/nodeqos/kubeconfig, deadline: 1m}';
    on.configure('pods: {source: api}', api, `eviction: ${JSON.stringify(eviction)}`);
    const agent = await startAgent(on);
    const { page } = await openTab(browser, await forwarded(on.node.path('page.sock')));
    return new WatchedNode(on, server, agent, page);
  }

  private constructor(on: AgentOnNode, server: ApiServer, agent: RunningNodeqos, page: Page) {
    this.#on = on;
    this.#server = server;
    this.agent = agent;
    this.page = page;
  }

  async restart(whileDown?: () => void): Promise<void> {
    await this.agent.kill('SIGTERM');
    await shows(this.page, '#connection', 'Disconnected');
    whileDown?.();
    this.agent = await startAgent(this.#on);
    await shows(this.page, '#connection', 'Live');
  }

  /** Removes the pod from the agent's list, as an eviction by the kubelet does. */
  removePod(): void {
    this.#server.store.remove('pods', VICTIM.name, VICTIM.namespace);
  }

  /** The time and text of the entries about the pod's eviction and its end. */
  async story(): Promise<readonly string[]> {
    const entries = await this.page.locator('#decisions li').allInnerTexts();
    return entries
      .map((entry) => entry.replace(/\s+/g, ' ').replace(/ Report for its owner.*/, ''))
      .filter((entry) => entry.includes(`UTC ${POD} `));
  }

  async explain(): Promise<string> {
    const { stdout } = await beside([
      'explain',
      POD,
      '--audit-log',
      join(this.#on.node.state, 'audit.jsonl'),
    ]);
    return stdout.replace(/\s+/g, ' ');
  }
}

function startAgent(on: AgentOnNode): Promise<RunningNodeqos> {
  return on.started(['--enforce', '--node-name', 'mill-1', '--page', `unix:${on.node.path('page.sock')}`]);
}

/** Leaves every request to evict unanswered, and collects them. */
function heldRequests(server: ApiServer): readonly ServerResponse[] {
  const held: ServerResponse[] = [];
  server.route(({ info, response }) => info.subresource === 'eviction' && held.push(response) > 0);
  return held;
}

describe.skipIf(CHROMIUM === undefined && process.env['CI'] !== 'true')(
  'the web page, when a request of nodeqos does not end the pod',
  { timeout: 400_000 },
  () => {
    let browser: Browser;
    beforeAll(async () => {
      browser = await launch();
    });
    afterAll(() => browser.close());

    it(
      'stays current while the request hangs, and shows the end of the pod afterwards',
      besideApi(async (on, server) => {
        const held = heldRequests(server);
        const node = await WatchedNode.open(browser, on, server);
        const { page } = node;
        on.kernel.use(FLOUR.leaf, 290);
        await node.agent.until(() => held.length > 0, 'the request');
        await shows(page, '#next .victim', `The request to evict ${POD} has not been answered`);
        await shows(page, '#decisions', 'the eviction request has not been confirmed');
        for (const [usedMib, left] of [
          [300, '158Mi'],
          [320, '138Mi'],
        ] as const) {
          on.kernel.use(FLOUR.leaf, usedMib);
          await shows(page, '#signals .signal:first-child', `${left} left`);
        }
        await shows(page, '#connection', 'Live');

        node.removePod();
        on.kernel.use(FLOUR.leaf, 0);
        const ended = `it has ended, but ${NOT_KNOWN}`;
        await shows(page, '#next', ended);
        await shows(page, '#next .victim', 'No shortage now');

        for (const response of held) response.destroy();
        await on.recorded(node.agent, 'eviction');
        expect(await node.explain()).toContain(`pod has ended, but ${NOT_KNOWN}`);
        await node.restart();
        const startedAt = on.records('evicting')[0]?.time.slice(11, 19);
        expect(await node.story()).toEqual([expect.stringMatching(`${startedAt} .*${ended}`)]);
      }),
    );

    it(
      'counts the refused requests, shows the end of the pod, and keeps both after a restart',
      besideApi(async (on, server, evictions) => {
        evictions.budgets.push({ name: 'reports', needed: 1, healthy: 1, pods: [POD] });
        const protectedPods = { priorityAtLeast: 1 };
        const node = await WatchedNode.open(browser, on, server, {
          ...EVICTION,
          budgetRefused: 'retry',
          protected: protectedPods,
        });
        const { page } = node;
        on.kernel.use(FLOUR.leaf, 290);
        await shows(page, '#next .victim', `The eviction of ${POD} was refused`);
        await shows(page, '#decisions', /\(refused\) for memory\.available \(\d+ attempts\)/);
        on.kernel.use(FLOUR.leaf, 0);
        await shows(page, '#next .victim', 'No shortage now');
        node.removePod();

        const ending = 'has ended during a shortage, and not through nodeqos';
        await shows(page, '#decisions', `${POD} ${ending}`);
        const story = await node.story();
        expect(story).toEqual([
          expect.stringContaining(ending),
          expect.stringContaining('it has since ended'),
        ]);
        await node.restart();
        expect(await node.story()).toEqual(story);
        expect(await node.explain()).toContain(ending);
      }),
    );

    it(
      'does not call the request refused if a restart interrupts it',
      besideApi(async (on, server) => {
        const held = heldRequests(server);
        const node = await WatchedNode.open(browser, on, server);
        on.kernel.use(FLOUR.leaf, 290);
        await node.agent.until(() => held.length > 0, 'the request');
        await node.restart(() => on.kernel.use(FLOUR.leaf, 20));
        await shows(node.page, '#decisions', NOT_KNOWN);
        await node.page.getByRole('link', { name: `Report for its owner: ${POD}` }).click();
        await shows(node.page, 'body', `nodeqos gave up this attempt, and ${NOT_KNOWN}`);
      }),
    );

    it(
      "shows a shortage that only the kubelet's threshold covers, and the pod that ends in it",
      besideApi(async (on, server) => {
        const thresholds = { hard: { 'pid.available': '10' } };
        const node = await WatchedNode.open(browser, on, server, { ...EVICTION, thresholds });
        const { page } = node;
        on.kernel.use(FLOUR.leaf, 400);
        await shows(page, '#next.met .victim', "The kubelet's eviction threshold is met");
        await shows(page, '#next .badge', 'Under pressure');
        expect(await leadingCard(page)).toBe('next');
        node.removePod();
        await shows(page, '#next', `nodeqos explain ${POD} says whether the kubelet evicted it`);
      }),
    );
  },
);
