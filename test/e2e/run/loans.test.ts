import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { RunningNodeqos } from '../../fakes/program/running-nodeqos.ts';
import { type AgentOnNode, beside, ORDERS, onCalmNode } from '../support/agent-on-node.ts';

const LRU = 'sys/kernel/mm/lru_gen/enabled';
const CGROUPS = ['kubepods.slice', 'kubepods.slice/kubepods-burstable.slice', ORDERS.pod, ORDERS.leaf];
const PROTECT = ['profile: protect', 'mode: enforce', 'eviction: {enabled: false}'];

const texts = (on: AgentOnNode, file: string): readonly string[] =>
  CGROUPS.map((cgroup) => readFileSync(join(on.node.mount, cgroup, file), 'latin1'));
const isLent = (on: AgentOnNode): readonly boolean[] =>
  texts(on, 'memory.min').map((text) => Number(text) > 0);
const NOTHING = CGROUPS.map(() => false);

function setAvailable(on: AgentOnNode, mib: number): void {
  const meminfo = readFileSync(on.node.path('proc/meminfo'), 'utf8');
  on.node.write('proc/meminfo', meminfo.replace(/^MemAvailable:.*/m, `MemAvailable: ${mib * 1024} kB`));
}

async function lending(on: AgentOnNode): Promise<RunningNodeqos> {
  on.node.write(LRU, '0x0007\n');
  on.kernel.use(ORDERS.leaf, 100);
  setAvailable(on, 2000);
  on.configure(...PROTECT);
  const agent = await on.started([]);
  await agent.until(() => isLent(on).every(Boolean), 'loans');
  await on.written(agent);
  return agent;
}

describe.concurrent('loans of memory.min', () => {
  it(
    'pass plan --check, end at the threshold, come back, and end at a stop',
    onCalmNode(async (on) => {
      const agent = await lending(on);
      expect((await beside(['plan', '--check', '--root', on.node.root])).status).toBe(0);
      setAvailable(on, 100);
      await agent.until(() => !isLent(on).slice(0, 3).includes(true), 'the end of the loans');
      setAvailable(on, 2000);
      await agent.until(() => isLent(on).every(Boolean), 'new loans');
      await agent.kill('SIGTERM');
      expect(isLent(on)).toEqual(NOTHING);
      expect(texts(on, 'memory.low')).not.toContain('0\n');
      expect(on.records('drift')).toEqual([]);
    }),
  );

  it(
    'of a killed agent are named by a dry run, and taken back by a start with an invalid configuration',
    onCalmNode(async (on) => {
      await (await lending(on)).kill();
      on.configure('profile: protect');
      const dry = await beside(['run', '--once', '--root', on.node.root]);
      expect(dry.stderr).toMatch(/has left memory.min lent to pods.*enforce again/);
      expect(isLent(on)).not.toContain(false);
      on.configure(...PROTECT, 'misspelt: true');
      const { status, stderr } = await beside(['run', '--root', on.node.root]);
      expect([status, isLent(on)]).toEqual([78, NOTHING]);
      expect(stderr).toContain('it is taken back now');
    }),
  );

  it(
    'take the place of the memory.min of an earlier policy, and reset restores every byte',
    onCalmNode(async (on) => {
      const before = [texts(on, 'memory.min'), texts(on, 'memory.low')];
      // By the rules of 1.34 Burstable pods have a memory.min, and that of a container is the one that would be lent.
      on.configure('profile: protect');
      await beside(['apply', '--root', on.node.root, '--kubelet-version', '1.34']);
      expect(isLent(on)).not.toContain(false);
      await (await lending(on)).kill('SIGTERM');
      expect(isLent(on)).toEqual(NOTHING);
      expect((await beside(['reset', '--root', on.node.root])).status).toBe(0);
      expect([texts(on, 'memory.min'), texts(on, 'memory.low')]).toEqual(before);
    }),
  );

  it(
    'are made by no command that ends, and doctor, plan and explain say who makes them',
    onCalmNode(async (on) => {
      on.node.write(LRU, '0x0007\n');
      on.configure(...PROTECT);
      const run = async (...args: readonly string[]) =>
        (await beside([...args, '--root', on.node.root])).stdout;
      await run('apply');
      await run('run', '--once');
      expect(isLent(on)).toEqual(NOTHING);
      for (const command of [['doctor'], ['plan'], ['explain', 'bakery/orders-7c5b8d9f6-9wz7l']])
        expect((await run(...command)).replaceAll(/\s+/g, ' ')).toMatch(
          /multi-generational( LRU)?: .* the running agent lends memory.min/,
        );
    }),
  );
});
