import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import * as z from 'zod';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import { AGENT_STATE } from '#agent/model/agent-state.ts';
import { AGENT_OVERVIEW } from '#agent/model/overview.ts';
import { REREAD_CAUSES } from '#agent/model/rereads.ts';
import { stateDocument } from '#agent/report/http/state-document.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { rereadLines } from '#agent/tools/inspect/explain/rules/rereads.ts';
import { fetchOverview } from '#agent/tools/inspect/status/agent-overview.ts';
import { titleLine } from '#agent/tools/top/summary.ts';
import { acquireLock } from '#cgroup/disk/lock-file.ts';
import { openEnum } from '#config/text/open-enum.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { tickRecord } from '#test/fakes/program/tick-records.ts';

const NEW = '"novel" (not known to this version of nodeqos)';
const AGENT = { pid: process.pid, mode: 'enforce', evictions: 'on', evictionsBecause: null } as const;

/** Fields that replace those of a healthy agent's responses. */
interface Changes {
  readonly state?: object;
  readonly agent?: object;
  readonly overview?: object;
  readonly verdict?: object;
}

/** A node with the pod `shop`, whose lock this process holds while it answers as the agent. */
async function nodeWithAgent(changes: Changes): Promise<BuiltNode> {
  const node = await BuiltNode.of({ pods: [runningPod('shop', '1Gi')], usage: { 'shop/app': '200Mi' } });
  const stateDir = `${node.root}/var/lib/nodeqos`;
  const state = stateDocument(tickRecord({ wallMs: Date.now() }), { stateDir });
  const overview = nodeOverview(overviewInputs([memoryPod('shop', 200)], '8Gi'));
  const responses: Readonly<Record<string, object>> = {
    '/state': {
      ...state,
      protection: { state: 'holds', containers: [] },
      ...changes.state,
      agent: { ...state.agent, ...AGENT, evictionsBecause: undefined, ...changes.agent },
    },
    '/overview': {
      ...overview,
      agent: { ...AGENT, ...changes.agent },
      verdict: { ...overview.verdict, ...changes.verdict },
      ...changes.overview,
    },
  };
  const socket = node.scratch.path('agent.sock');
  const server = createServer(({ url = '' }, response) => response.end(jsonText(responses[url], 0)));
  await once(server.listen(socket), 'listening');
  const lock = acquireLock(stateDir, 'run', Date.now(), { listen: `unix:${socket}` });
  onTestFinished(() => {
    server.close();
    if (lock.kind === 'taken') lock.release();
  });
  return node;
}

async function textOf(node: BuiltNode, ...argv: readonly string[]): Promise<string> {
  const { stdout, stderr } = await node.run(...argv);
  return `${stdout}${stderr}`.replace(/\s+/g, ' ');
}

const LIMITED = { state: { keepFree: { keptBytes: 64 * MI, limitedBy: 'novel' } } };
const NEW_VERDICT = { state: { protection: { state: 'novel', containers: [] } } };
const GIVER = { cgroup: 'c', pod: 'default/shop', container: 'app', bytes: 80 * MI, overMs: 9000 };
const RECLAIMED = { state: { keepFree: { keptBytes: MI, reclaimedFrom: [{ ...GIVER, reason: 'novel' }] } } };
const FORECAST = { type: 'hard', value: { quantity: 70 }, timeLeftMs: 0, fallPerSecond: 1 };

describe('an agent that reports a value which this version does not know', () => {
  it.each<[string, Changes, string]>([
    ['verdict on protection', NEW_VERDICT, `Protection: reported as ${NEW}`],
    [
      'obstacle to protection',
      {
        state: {
          protection: { state: 'not-in-force', containers: [], reason: { code: 'novel', message: 'x is y' } },
        },
      },
      'Protection: not in force; x is y',
    ],
    ['limit on free memory', LIMITED, `watermarks, because of ${NEW}`],
    ['reason for reclaim', RECLAIMED, `default/shop (app) 80Mi in the last 9 s, because of ${NEW}`],
    ['mode', { agent: { mode: 'novel' } }, `Agent: mode ${NEW}, PID`],
    ['eviction mode', { agent: { evictions: 'novel' } }, 'it is not known whether nodeqos evicts'],
    ['eviction mode that Object also has', { agent: { evictions: 'constructor' } }, 'are "constructor" (not'],
    ['condition', { state: { conditions: ['GpuPressure'] } }, 'Conditions: GpuPressure When'],
    [
      'signal',
      { state: { forecasts: [{ ...FORECAST, signal: 'gpu.available' }] } },
      'gpu.available will reach its hard threshold of 70 at any moment',
    ],
    ['state of a threshold', { verdict: { state: 'novel', threshold: 'hard' } }, `is in the state ${NEW}`],
    ['assumption', { overview: { assumes: ['novel'] } }, `Assumed: ${NEW}`],
  ])(
    "status shows an unknown %s, and still shows the rest of the agent's state",
    async (_, changes, expected) => {
      const text = await textOf(await nodeWithAgent(changes), 'status');
      expect(text).toContain(expected);
      expect(text).toContain('Agent: problem with pods: the list is old');
      expect(text).not.toMatch(/undefined|does not answer/);
    },
  );

  it('status passes the value on in JSON', async () => {
    const node = await nodeWithAgent({ ...NEW_VERDICT, agent: { mode: 'novel' } });
    expect(await node.ask('status')).toMatchObject({
      agent: { mode: 'novel', evictions: 'on' },
      memoryQos: { protection: { state: 'novel' } },
    });
  });

  it.each<[string, Changes, string, object]>([
    ['verdict', NEW_VERDICT, 'works', { id: 'protection', works: 'partly', because: `reported as ${NEW}` }],
    ['limit on free memory', LIMITED, 'checks', { id: 'keep-free', state: 'not-known' }],
    ['mode', { agent: { mode: 'novel' } }, 'checks', { id: 'mode', state: 'not-known', found: NEW }],
    ['eviction mode', { agent: { evictions: 'novel' } }, 'checks', { id: 'mode', state: 'not-known' }],
  ])('doctor does not count a new %s as ok', async (_, changes, list, expected) => {
    const report = await (await nodeWithAgent(changes)).ask('doctor');
    expect(report).toHaveProperty(list, expect.arrayContaining([expect.objectContaining(expected)]));
  });

  it.each([
    ['evict', 'Evictions: nodeqos evicts pods'],
    ['novel', 'Evictions: by nodeqos'],
  ])('status says who evicts if the action in the summary is %s', async (action, line) => {
    const summary = {
      mode: 'enforce',
      protection: { min: 'none', low: 'both', services: true },
      keepFree: null,
      throttlingFactor: null,
      overrides: { protection: false, throttling: false },
      evictions: { action, hasKubelet: true },
    };
    expect(await textOf(await nodeWithAgent({ agent: { summary } }), 'status')).toContain(line);
  });

  it('explain still says how much was reclaimed from the pod', async () => {
    const text = await textOf(await nodeWithAgent(RECLAIMED), 'explain', 'shop');
    expect(text).toContain(`80Mi in the last 9 s, because of ${NEW}`);
  });

  it('explain quotes an unknown cause of rereads, and does not give the remedy for a different cause', () => {
    const cause = openEnum(REREAD_CAUSES).parse('novel');
    const rereads = {
      container: 'app',
      totalBytes: 9n,
      cause,
      bytesByCause: { novel: 9 * MI, other: 5 * MI },
    };
    const context = { pod: podOf(), protectsRequests: true, cgroups: [], agentMode: 'enforce' } as const;
    expect(rereadLines([rereads], context).slice(1)).toEqual([
      `Its cache was reclaimed for the reason ${NEW}. Use the agent's own version of nodeqos to see the remedy.`,
      expect.stringContaining('5Mi that was reclaimed for the reason "other"'),
    ]);
  });

  it("top still shows the agent's view", async () => {
    const node = await nodeWithAgent({ agent: { mode: 'novel' }, overview: { conditions: ['GpuPressure'] } });
    const overview = await fetchOverview(
      `unix:${node.scratch.path('agent.sock')}`,
      new AbortController().signal,
    );
    if (typeof overview === 'string') throw new Error(overview);
    expect(JSON.stringify(titleLine(overview, 120))).toMatch(/agent: novel.*GpuPressure/);
  });
});

/** The values of each enum that has no branch for other strings. */
function closedEnums(schema: unknown): readonly string[] {
  if (typeof schema !== 'object' || schema === null) return [];
  if ('enum' in schema) return [String(schema.enum)];
  if ('const' in schema) return typeof schema.const === 'string' ? [schema.const] : [];
  const branches: readonly unknown[] = 'anyOf' in schema && Array.isArray(schema.anyOf) ? schema.anyOf : [];
  const isOpen = branches.some((branch) => JSON.stringify(branch) === '{"type":"string"}');
  return isOpen ? [] : Object.values(schema).flatMap(closedEnums);
}

/** A summary with an unknown value is dropped as a whole, so its enums need not be open. */
const STATE_WITHOUT_SUMMARY = AGENT_STATE.extend({ agent: AGENT_STATE.shape.agent.omit({ summary: true }) });

it.each([
  ['/state', STATE_WITHOUT_SUMMARY, ['AgentState']],
  [
    '/overview',
    AGENT_OVERVIEW,
    // An unknown `ownReason` is dropped, which leaves the end of the pod as not known.
    [
      'Guaranteed,Burstable,BestEffort',
      'completed,failed,kubelet-eviction',
      'hard,soft',
      'kubepods',
      'max',
      'ok,near,met',
    ],
  ],
])(
  'every enum of states and reasons in %s accepts unknown values, except for the fixed sets',
  (_, schema, fixed) => {
    const described = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
    expect([...new Set(closedEnums(described))].toSorted()).toEqual(fixed);
  },
);
