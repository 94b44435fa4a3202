import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type AgentOnNode, FLOUR } from '../e2e/support/agent-on-node.ts';
import { besideApi, FROM_API } from '../e2e/support/beside-api.ts';
import type { ApiServer } from '../fakes/api-server/api-server.ts';
import type { Evictions } from '../fakes/api-server/eviction.ts';
import { run } from '../fakes/program/run-command.ts';
import type { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import { CHROMIUM, launch, leadingCard, openTab, shows } from './browser.ts';
import { forwarded } from './servers.ts';

const VICTIM = { namespace: 'bakery', name: 'flour-report-28841760-kk8dp' } as const;
const POD = `${VICTIM.namespace}/${VICTIM.name}`;
/** So long that only the test ends the pod. */
const GRACE_SECONDS = 900;
const EVICTION = {
  alongsideKubelet: 'act',
  evictor: 'api',
  maxPodGracePeriodSeconds: GRACE_SECONDS,
  thresholds: { soft: { 'memory.available': '300Mi' }, softGracePeriod: { 'memory.available': '1s' } },
};
const UNDER_WAY = `${POD} is being evicted by nodeqos for memory.available`;
const EVICTED = `${POD} was evicted by nodeqos for memory.available`;

/** An agent that evicts a pod through the API server, and a tab with its page. */
class WatchedEviction {
  readonly #on: AgentOnNode;
  readonly #evictions: Evictions;
  #agent: RunningNodeqos;
  readonly page: Page;

  /** Resolves once the pod is terminating. */
  static async begin(
    browser: Browser,
    on: AgentOnNode,
    server: ApiServer,
    evictions: Evictions,
  ): Promise<WatchedEviction> {
    const pod = server.store.get('pods', VICTIM.name, VICTIM.namespace);
    if (pod === undefined) throw new Error(`the fixture has no pod ${POD}`);
    server.store.put('pods', {
      ...pod,
      spec: { ...(pod['spec'] as object), terminationGracePeriodSeconds: GRACE_SECONDS },
    });
    evictions.kubeletMs = undefined;
    on.configure(...FROM_API, `eviction: ${JSON.stringify(EVICTION)}`);
    const agent = await startAgent(on);
    const { page } = await openTab(browser, await forwarded(on.node.path('page.sock')));
    on.kernel.use(FLOUR.leaf, 290);
    await agent.until(() => evictions.told.length > 0, 'the request to evict');
    const pending = join(on.node.state, 'pending.json');
    const isStored = () => existsSync(pending) && readFileSync(pending, 'utf8').includes('isConfirmed');
    await agent.until(isStored, 'the stored answer');
    return new WatchedEviction(on, evictions, agent, page);
  }

  private constructor(on: AgentOnNode, evictions: Evictions, agent: RunningNodeqos, page: Page) {
    this.#on = on;
    this.#evictions = evictions;
    this.#agent = agent;
    this.page = page;
  }

  async restart(signal: NodeJS.Signals, whileDown?: () => void): Promise<void> {
    await this.#agent.kill(signal);
    await shows(this.page, '#connection', 'Disconnected');
    whileDown?.();
    this.#agent = await startAgent(this.#on);
    await shows(this.page, '#connection', 'Live');
  }

  endPod(): void {
    this.#evictions.end(VICTIM.namespace, VICTIM.name, this.#evictions.told[0]?.uid ?? '');
    this.#on.kernel.use(FLOUR.leaf, 0);
  }

  /** Waits until the page lists exactly one eviction, with this text, and checks that no other entry contradicts it. */
  async expectStory(text: string): Promise<void> {
    const evictions = this.page.locator('#decisions li.met > p:first-of-type');
    await expect.poll(() => evictions.allInnerTexts(), { timeout: 120_000, interval: 500 }).toEqual([text]);
    expect(await this.page.locator('#decisions').innerText()).not.toContain('not through nodeqos');
  }
}

function startAgent(on: AgentOnNode): Promise<RunningNodeqos> {
  return on.started(['--enforce', '--node-name', 'mill-1', '--page', `unix:${on.node.path('page.sock')}`]);
}

describe.skipIf(CHROMIUM === undefined && process.env['CI'] !== 'true')(
  'an eviction with a grace period, on the web page',
  { timeout: 400_000 },
  () => {
    let browser: Browser;
    beforeAll(async () => {
      browser = await launch();
    });
    afterAll(() => browser.close());

    describe.each(['SIGTERM', 'SIGKILL'] as const)('across a restart after %s', (signal) => {
      it.each(['after the restart', 'while the agent is down'])(
        'is listed once, and agrees with the audit log and explain, if the pod exits %s',
        (when) =>
          besideApi(async (on, server, evictions) => {
            const eviction = await WatchedEviction.begin(browser, on, server, evictions);
            await eviction.expectStory(UNDER_WAY);
            await shows(eviction.page, '#next .victim', `${POD} is being evicted`);

            if (when === 'after the restart') {
              await eviction.restart(signal);
              await eviction.expectStory(UNDER_WAY);
              await shows(eviction.page, '#next .victim', `${POD} is being evicted`);
              eviction.endPod();
            } else {
              await eviction.restart(signal, () => eviction.endPod());
            }
            await shows(eviction.page, '#next .victim', 'No shortage');
            await eviction.expectStory(EVICTED);

            await eviction.restart('SIGTERM');
            await eviction.expectStory(EVICTED);
            const outcomes = on.records('eviction').filter((record) => record['handedOver'] !== true);
            expect(outcomes).toMatchObject([{ ...VICTIM, outcome: 'gone' }]);
            expect(evictions.told).toMatchObject([{ pod: POD, gracePeriodSeconds: GRACE_SECONDS }]);
            const { stdout } = await run('explain', POD, '--audit-log', join(on.node.state, 'audit.jsonl'));
            expect(stdout).toMatch(/ was evicted\n.*has\s+terminated.*Grace period +900 s\n.*\(this pod\)/s);
          })(),
      );
    });

    it(
      'counts in "What if" with the memory that it will free',
      besideApi(async (on, server, evictions) => {
        const { page } = await WatchedEviction.begin(browser, on, server, evictions);
        await shows(page, '#next .victim', `${POD} is being evicted`);
        await page.locator('#available').fill('90');
        await shows(page, '#available-text', '90Mi');
        await shows(page, '#outcome', `After the eviction of ${POD}, 380`);
        expect(await page.locator('#outcome li').count()).toBe(0);
      }),
    );

    it(
      'stays at the top of the page once the shortage is over, also after a restart',
      besideApi(async (on, server, evictions) => {
        const eviction = await WatchedEviction.begin(browser, on, server, evictions);
        const { page } = eviction;
        const expectAtTop = async () => {
          await shows(page, '#next .victim', 'No shortage now');
          await shows(page, '#next.near', EVICTED);
          expect(await leadingCard(page)).toBe('next');
          const box = await page.locator('#next').getByText(EVICTED).boundingBox();
          expect(box?.y).toBeLessThan(450);
        };
        eviction.endPod();
        await expectAtTop();
        await eviction.restart('SIGTERM');
        await expectAtTop();
      }),
    );

    it(
      'does not stay listed as under way forever if pending.json is lost',
      besideApi(async (on, server, evictions) => {
        const eviction = await WatchedEviction.begin(browser, on, server, evictions);
        await eviction.restart('SIGKILL', () => {
          eviction.endPod();
          rmSync(join(on.node.state, 'pending.json'));
        });
        await eviction.expectStory(
          `${POD} was being evicted by nodeqos for memory.available; the agent was restarted, and recorded no outcome`,
        );
      }),
    );
  },
);
