/** What `not-known` still says about the victims. */

import { describe, expect, it } from 'vitest';
import { commands, installed, low, node, spec, workload } from './applied-manifests.ts';

const { file, run, ask } = commands();

const web = (image: string, more = {}, kind = 'Deployment', memory = '1Gi') =>
  workload(kind, spec(memory, {}, image), { replicas: 2, ...more }, 'web');
const FULL = [node('a'), low('report', '1536Mi', 'a')];
const idle = workload('Deployment', spec('1Mi'), { replicas: 0 }, 'idle');

describe.each([
  ['alone', []],
  ['in a chart', [idle]],
])('a rolling update %s', (_, others) => {
  const atRisk = async (kind: string, more: object, memory?: string) => {
    const cluster = [...FULL, ...installed(web('app:1', more, kind), 'aa')];
    const answer = await ask(cluster, '--pod', file([web('app:2', more, kind, memory), ...others]));
    expect(answer).toMatchObject({ outcome: 'not-known', victims: [] });
    return answer.atRisk;
  };

  it('names the victim of its surge', async () => {
    expect(await atRisk('Deployment', {})).toEqual({
      preempts: true,
      certain: ['default/report'],
      possible: [],
    });
  });

  it('without a surge lists the victim as possible, not certain', async () => {
    const strategy = { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } };
    expect(await atRisk('Deployment', { strategy })).toEqual({
      preempts: false,
      certain: [],
      possible: ['default/report'],
    });
  });

  it("names the victim of a StatefulSet's last pod", async () => {
    expect(await atRisk('StatefulSet', {}, '2Gi')).toMatchObject({
      preempts: true,
      certain: ['default/report'],
    });
  });
});

it('a chart lists in full the pods that are preempted in every order, and those preempted only in some', async () => {
  const full = (name: string, pool: string) => [node(name, { pool }), low(`on-${name}`, '4Gi', name)];
  const many = ['a', 'b', 'c', 'd', 'e', 'f'];
  const cluster = [...many.flatMap((name) => full(name, 'many')), ...full('x', 'two'), ...full('y', 'two')];
  const chart = file([
    workload('DaemonSet', spec('100Mi', { nodeSelector: { pool: 'many' } }), {}, 'logs'),
    workload('Deployment', spec('1Gi', { nodeSelector: { pool: 'two' } }), {}, 'web'),
  ]);
  const { status, stdout } = await run('preempt', '--snapshot', file(cluster), '--pod', chart);
  const text = stdout.replaceAll(/\s+/g, ' ');
  expect(status).toBe(1);
  expect(text).toContain('The file preempts, but its victims are known only in part');
  expect(text).toContain(`in any case: ${many.map((name) => `default/on-${name}`).join(', ')}.`);
  expect(text).toContain('Also at risk: default/on-x, default/on-y.');
});

it('no victims are listed as at risk if more than the order is unknown', async () => {
  const chart = [web('app:1'), workload('Deployment', spec('1Gi', { schedulerName: 'packer' }), {}, 'spare')];
  const answer = await ask([...FULL, low('more', '2Gi', 'a')], '--pod', file(chart));
  expect([answer.outcome, answer.atRisk]).toEqual(['not-known', undefined]);
});

it('--scheduler-name gives a known outcome for a chart with two schedulers', async () => {
  const chart = [web('app:1'), workload('Deployment', spec('1Gi', { schedulerName: 'packer' }), {}, 'spare')];
  expect((await ask([node('a')], '--pod', file(chart), '--scheduler-name', 'packer')).outcome).toBe(
    'not-needed',
  );
});
