// nodeqos says that it evicted a pod only if the API server accepted its request.
import { existsSync, readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { PageSnapshot } from '#agent/model/page.ts';
import type { ApiServer } from '#test/fakes/api-server/api-server.ts';
import type { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { type AgentOnNode, type AuditRecord, beside, FLOUR } from '../support/agent-on-node.ts';
import { besideApi, FROM_API } from '../support/beside-api.ts';
import { answerOf } from '../support/http-answer.ts';

const [NAMESPACE, NAME] = ['bakery', 'flour-report-28841760-kk8dp'];
const POD = `${NAMESPACE}/${NAME}`;
const THRESHOLDS = 'thresholds: {hard: {memory.available: 200Mi}}';
const PROFILES = {
  kubelet: [`eviction: {alongsideKubelet: act, availability: kubelet, ${THRESHOLDS}}`],
  protect: ['profile: protect', `eviction: {availability: kubelet, ${THRESHOLDS}}`],
};
const CREDIT =
  /evicted by nodeqos|nodeqos (?:had )?evicted|evicted bakery|kk8dp was evicted(?! by the kubelet)/;
const NOT_KNOWN = 'it is not known whether the eviction request took effect';

/** An agent on a node whose memory runs short, and the views of its eviction. */
class Shortage {
  readonly #on: AgentOnNode;
  readonly #server: ApiServer;
  readonly #agents: RunningNodeqos[] = [];

  constructor(on: AgentOnNode, server: ApiServer) {
    this.#on = on;
    this.#server = server;
  }

  get agent(): RunningNodeqos {
    const agent = this.#agents.at(-1);
    if (agent === undefined) throw new Error('no agent was started');
    return agent;
  }

  async begin(profile: keyof typeof PROFILES): Promise<void> {
    this.#on.configure(...FROM_API, ...PROFILES[profile]);
    await this.startAgent();
    this.#on.kernel.use(FLOUR.leaf, 290);
  }

  async startAgent(): Promise<void> {
    const page = `unix:${this.#on.node.path('page.sock')}`;
    this.#agents.push(await this.#on.started(['--enforce', '--node-name', 'mill-1', '--page', page]));
  }

  /** Gives the pod this status, or removes it. */
  endPod(status?: object): void {
    const { store } = this.#server;
    const pod = store.get('pods', NAME, NAMESPACE);
    this.#on.kernel.use(FLOUR.leaf, 0);
    if (pod === undefined || status === undefined) store.remove('pods', NAME, NAMESPACE);
    else store.put('pods', { ...pod, status });
  }

  async outcome(): Promise<AuditRecord | undefined> {
    const find = () => this.#on.records('eviction').find((record) => record['handedOver'] !== true);
    await this.agent.until(() => find() !== undefined, 'an outcome');
    return find();
  }

  async views(): Promise<Readonly<Record<'log' | 'explain' | 'page' | 'report', string>>> {
    const ask = async (path: string): Promise<string> =>
      (await answerOf({ socketPath: this.#on.node.path('page.sock') }, path)).text;
    const { decisions } = JSON.parse(await ask('/snapshot')) as PageSnapshot;
    const key = decisions.find(({ eviction }) => eviction?.report !== undefined)?.eviction?.report ?? '';
    const explain = await beside(['explain', POD, '--audit-log', join(this.#on.node.state, 'audit.jsonl')]);
    const unwrapped = (text: string): string => text.replace(/\s+/g, ' ');
    return {
      log: this.#agents.map(({ stdout, stderr }) => stdout + stderr).join(''),
      explain: unwrapped(explain.stdout),
      page: decisions.map(({ text }) => text).join('\n'),
      report: unwrapped(await ask(`/report.txt?pod=${key}`)),
    };
  }

  /** The Event on the eviction's outcome. */
  async event(): Promise<object | undefined> {
    const find = () =>
      this.#server.store
        .all('events')
        .find(({ reason }) => /^Evict(?:ed|ionUnconfirmed)$/.test(String(reason)));
    await this.agent.until(() => find() !== undefined, 'an Event');
    return find();
  }
}

/** Leaves every request to evict unanswered, and collects them. */
function heldRequests(server: ApiServer): readonly ServerResponse[] {
  const held: ServerResponse[] = [];
  server.route(({ info, response }) => info.subresource === 'eviction' && held.push(response) > 0);
  return held;
}

const ENDINGS = [
  {
    ending: 'completes',
    status: { phase: 'Succeeded' },
    ownReason: 'completed',
    text: 'completed by itself',
  },
  {
    ending: 'the kubelet evicts',
    status: { phase: 'Failed', reason: 'Evicted', message: 'The node was low on resource: memory. ' },
    ownReason: 'kubelet-eviction',
    text: 'was evicted by the kubelet',
  },
  {
    ending: 'shuts down cleanly when the kubelet evicts it',
    status: {
      phase: 'Succeeded',
      conditions: [
        {
          type: 'DisruptionTarget',
          status: 'True',
          reason: 'TerminationByKubelet',
          message: 'The node was low on resource: memory. ',
        },
      ],
    },
    ownReason: 'kubelet-eviction',
    text: 'was evicted by the kubelet',
  },
  { ending: 'disappears', status: undefined, ownReason: undefined, text: NOT_KNOWN },
];

describe.each(['kubelet', 'protect'] as const)('under the profile %s', (profile) => {
  describe.each(ENDINGS)('an unanswered request for a pod that $ending', ({ status, ownReason, text }) => {
    it(
      'is not credited to nodeqos',
      besideApi(async (on, server) => {
        const [held, shortage] = [heldRequests(server), new Shortage(on, server)];
        await shortage.begin(profile);
        await shortage.agent.until(() => held.length > 0, 'the request');
        shortage.endPod(status);
        for (const response of held) response.destroy();

        const outcome = await shortage.outcome();
        expect(outcome).toMatchObject({ name: NAME, outcome: 'gone', unconfirmed: true });
        expect(outcome?.['ownReason']).toBe(ownReason);
        expect(await shortage.event()).toMatchObject({
          reason: 'EvictionUnconfirmed',
          message: expect.stringContaining(text),
        });
        for (const view of Object.values(await shortage.views())) {
          expect(view).toContain(text);
          expect(view).not.toMatch(CREDIT);
        }
        const counted = /^nodeqos_evictions_unconfirmed_total\{.*\} 1$/m;
        await shortage.agent.until(async () => counted.test((await on.ask('/metrics')).text), 'the metric');
      }),
    );

    it(
      'is not credited to nodeqos after a restart',
      besideApi(async (on, server) => {
        const [held, shortage] = [heldRequests(server), new Shortage(on, server)];
        await shortage.begin(profile);
        await shortage.agent.until(() => held.length > 0, 'the request');
        const file = join(on.node.state, 'pending.json');
        const isSaved = () => existsSync(file) && readFileSync(file, 'utf8').includes(NAME);
        await shortage.agent.until(isSaved, 'the saved eviction');
        await shortage.agent.kill(profile === 'protect' ? 'SIGTERM' : 'SIGKILL');
        shortage.endPod(status);
        await shortage.startAgent();

        expect(await shortage.outcome()).toMatchObject({ name: NAME, outcome: 'gone', unconfirmed: true });
        for (const view of Object.values(await shortage.views())) {
          expect(view).toContain(NOT_KNOWN);
          expect(view).not.toMatch(CREDIT);
        }
      }),
    );
  });
});

it.each([undefined, 'SIGTERM', 'SIGKILL'] as const)(
  "an accepted request is credited, and the owner's report has its reason (restart: %s)",
  (signal) =>
    besideApi(async (on, server, evictions) => {
      const shortage = new Shortage(on, server);
      evictions.kubeletMs = undefined;
      await shortage.begin('kubelet');
      await on.recorded(shortage.agent, 'evicting');
      await shortage.agent.until(() => evictions.told.length > 0, 'the request');
      const file = join(on.node.state, 'pending.json');
      const isSaved = () => existsSync(file) && readFileSync(file, 'utf8').includes('"isConfirmed":true');
      await shortage.agent.until(isSaved, 'the saved answer');
      if (signal !== undefined) await shortage.agent.kill(signal);
      shortage.endPod();
      if (signal !== undefined) await shortage.startAgent();

      expect(await shortage.outcome()).not.toHaveProperty('unconfirmed');
      const views = await shortage.views();
      for (const view of Object.values(views)) expect(view).toMatch(CREDIT);
      const reasonAndAdvice = (report: string): string | undefined =>
        /Why this pod: .*?(?= Time )/.exec(report)?.[0];
      expect(reasonAndAdvice(views.report)).toMatch(/request/);
      expect(reasonAndAdvice(views.report)).toBe(reasonAndAdvice(views.explain));
    })(),
);
