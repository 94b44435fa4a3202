import { renameSync, rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { type AgentOnNode, beside, onCalmNode } from '../support/agent-on-node.ts';

const QOS = 'reservationPolicy: Soft, throttlingFactor: 0.8';
const SAFE = `memoryQos: {${QOS}, protection: safe}`;
const ENFORCE = 'mode: enforce';
const WARNING = /have a memory.high that nodeqos wrote earlier.*run nodeqos reset/;

function limits(on: AgentOnNode, files = /\/memory\.(min|low|high)$/): Record<string, string> {
  return Object.fromEntries(Object.entries(on.node.cgroups()).filter(([path]) => files.test(path)));
}

const protection = (on: AgentOnNode) => limits(on, /\/memory\.(min|low)$/);
const throttles = (on: AgentOnNode) =>
  Object.entries(limits(on, /\/memory\.high$/)).filter(([, value]) => value !== 'max\n');
const command = (on: AgentOnNode, ...args: string[]) => beside([...args, '--root', on.node.root]);

async function throttling(on: AgentOnNode, lines = [SAFE], args: string[] = []): Promise<RunningNodeqos> {
  on.configure(ENFORCE, ...lines);
  const agent = await on.started(args);
  await on.written(agent);
  expect(throttles(on).length).toBeGreaterThan(1);
  return agent;
}

describe.concurrent('an enforcing agent under safe', () => {
  it(
    'lifts memory.high at a stop and keeps the protection; the next run throttles again, and reset restores everything',
    onCalmNode(async (on) => {
      const original = limits(on);
      const agent = await throttling(on);
      const [written, protectedBefore] = [throttles(on), protection(on)];
      await agent.kill('SIGTERM');
      expect([throttles(on), protection(on)]).toEqual([[], protectedBefore]);
      expect(await command(on, 'reset', '--after-stop')).toEqual({ status: 0, stdout: '', stderr: '' });

      const again = await throttling(on);
      expect([throttles(on), on.records('drift')]).toEqual([written, []]);
      await again.kill('SIGTERM');
      await command(on, 'reset');
      expect(limits(on)).toEqual(original);
    }),
  );

  it.each([
    ['dry-run', ['mode: dry-run', SAFE]],
    ['dry-run without any Memory QoS settings', []],
    ['memoryQos.enabled: false', [ENFORCE, 'memoryQos: {enabled: false}']],
  ])('lifts memory.high at a reload to %s, and writes it again at the reload back', async (_, lines) => {
    await onCalmNode(async (on) => {
      const agent = await throttling(on);
      const written = throttles(on);
      on.configure(...lines);
      await agent.until(() => throttles(on).length === 0, 'no memory.high');
      on.configure(ENFORCE, SAFE);
      await agent.until(() => throttles(on).length === written.length, 'every memory.high');
      expect([throttles(on), on.records('drift')]).toEqual([written, []]);
      expect(agent.stderr).not.toMatch(WARNING);
    })();
  });

  it(
    'lifts memory.high at a stop although its configuration and its pod list are gone',
    onCalmNode(async (on) => {
      const agent = await throttling(on);
      rmSync(on.node.path('etc'), { recursive: true });
      await on.recorded(agent, 'reload');
      await agent.kill('SIGTERM');
      expect(throttles(on)).toEqual([]);
    }),
  );

  it(
    'lifts memory.high at a stop if safe comes from the command line',
    onCalmNode(async (on) => {
      const agent = await throttling(on, [`memoryQos: {${QOS}}`], ['--protection', 'safe']);
      await agent.kill('SIGTERM');
      expect(throttles(on)).toEqual([]);
    }),
  );
});

describe.concurrent('in the default profile, memory.high stays', () => {
  it.each([[['apply']], [['run', '--once']]])('after %j under safe', async (args) => {
    await onCalmNode(async (on) => {
      on.configure(ENFORCE, SAFE);
      expect((await command(on, ...args)).status).toBe(0);
      expect(throttles(on).length).toBeGreaterThan(1);
    })();
  });

  it(
    'after a reload to dry-run under protection: kubelet, which warns of it',
    onCalmNode(async (on) => {
      const agent = await throttling(on, [`memoryQos: {${QOS}}`]);
      const written = throttles(on);
      on.configure(`memoryQos: {${QOS}}`);
      await agent.until(() => WARNING.test(agent.stderr), 'the warning');
      await agent.kill('SIGTERM');
      expect(throttles(on)).toEqual(written);
    }),
  );
});

describe.concurrent('after the agent was killed', () => {
  async function killed(on: AgentOnNode): Promise<void> {
    await (await throttling(on)).kill('SIGKILL');
  }

  it.each([
    ['safe', [ENFORCE, SAFE]],
    ['protect', [ENFORCE, 'profile: protect', 'memoryQos: {protection: kubelet}']],
    ['safe beside a mistake', [ENFORCE, SAFE, 'loop: {interval: often}']],
    ['a file that cannot be parsed', ['mode: [enforce']],
    ['a misspelt protection', [ENFORCE, `memoryQos: {${QOS}, protection: save}`]],
    ['a misspelt profile', [ENFORCE, 'profile: protected']],
    ['a misspelt mode', ['mode: on', SAFE]],
    ['a misspelt section', [ENFORCE, SAFE.replace('memoryQos', 'memory-qos')]],
  ])('reset --after-stop lifts memory.high and nothing else, given %s', async (_, lines) => {
    await onCalmNode(async (on) => {
      const original = limits(on);
      await killed(on);
      const [count, protectedBefore] = [throttles(on).length, protection(on)];
      on.configure(...lines);
      const { status, stdout } = await command(on, 'reset', '--after-stop');
      expect([status, stdout.trimEnd().split('\n').at(-1)]).toEqual([0, `${count} values lifted`]);
      expect([throttles(on), protection(on)]).toEqual([[], protectedBefore]);
      await command(on, 'reset');
      expect(limits(on)).toEqual(original);
    })();
  });

  it(
    'reset --after-stop lifts memory.high although the file that it is given is gone',
    onCalmNode(async (on) => {
      await killed(on);
      await command(on, 'reset', '--after-stop', '--config', on.node.path('etc/nodeqos/gone.yaml'));
      expect(throttles(on)).toEqual([]);
    }),
  );

  it(
    "the service's reset --after-stop finds the agent's stateDir although that line has an error",
    onCalmNode(async (on) => {
      const env = { RUNTIME_DIRECTORY: on.node.root };
      on.configure(ENFORCE, SAFE, 'stateDir: /var/lib/elsewhere');
      const agent = await on.started([], env);
      await on.written(agent);
      await agent.kill('SIGKILL');
      expect(throttles(on).length).toBeGreaterThan(1);
      on.configure(ENFORCE, SAFE, 'statedir: /var/lib/elsewhere');
      await beside(['reset', '--after-stop', '--root', on.node.root], env);
      expect(throttles(on)).toEqual([]);
    }),
  );

  it(
    'reset --after-stop finds the stateDir in a file that cannot be parsed',
    onCalmNode(async (on) => {
      await killed(on);
      renameSync(on.node.path('var/lib/nodeqos'), on.node.path('var/lib/elsewhere'));
      on.configure('stateDir: /var/lib/elsewhere', 'mode: [enforce');
      await command(on, 'reset', '--after-stop');
      expect(throttles(on)).toEqual([]);
    }),
  );

  it(
    'memory.high stays under --thaw-only, --dry-run, settings that do not enforce safe, and an agent in dry-run, which warns',
    onCalmNode(async (on) => {
      await killed(on);
      const written = limits(on);
      await command(on, 'reset', '--thaw-only');
      expect((await command(on, 'reset', '--after-stop', '--dry-run')).stdout).toMatch(/would be lifted/);
      on.configure(ENFORCE, `memoryQos: {${QOS}}`);
      await command(on, 'reset', '--after-stop');
      on.configure(SAFE);
      await command(on, 'reset', '--after-stop');
      const agent = await on.started([]);
      await agent.kill('SIGTERM');
      expect(agent.stderr).toMatch(WARNING);
      expect(limits(on)).toEqual(written);
    }),
  );

  it(
    'reset --after-stop lifts a memory.high whose lifting was journalled but not written',
    onCalmNode(async (on) => {
      await killed(on);
      const written = throttles(on);
      await command(on, 'reset', '--after-stop');
      for (const [path, value] of written) on.node.writeCgroup(path, value);
      on.configure(SAFE);
      expect((await command(on, 'run', '--once')).stderr).toMatch(WARNING);
      on.configure(ENFORCE, SAFE);
      await command(on, 'reset', '--after-stop');
      expect(throttles(on)).toEqual([]);
    }),
  );

  it(
    "reset --after-stop leaves another writer's memory.high, and those of an agent that runs again",
    onCalmNode(async (on) => {
      await killed(on);
      const agent = await throttling(on);
      const written = throttles(on);
      expect([(await command(on, 'reset', '--after-stop')).status, throttles(on)]).toEqual([0, written]);
      await agent.kill('SIGKILL');
      const [[path]] = written;
      on.node.writeCgroup(path, '734003200\n');
      await command(on, 'reset', '--after-stop');
      expect(throttles(on)).toEqual([[path, '734003200\n']]);
    }),
  );
});

describe.concurrent('an agent that has lost its journal', () => {
  /** Kills an agent, removes its journal, and starts another beside a kubelet with these fields. */
  async function restarted(on: AgentOnNode, kubeletFields: string): Promise<RunningNodeqos> {
    const head =
      'apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, cgroupDriver: systemd';
    on.node.write('var/lib/kubelet/config.yaml', `{${head}, ${kubeletFields}}`);
    on.node.write('proc/4321/comm', 'kubelet\n');
    on.node.write('proc/4321/status', 'Uid:\t0\t0\t0\t0\n');
    await (await throttling(on)).kill('SIGKILL');
    rmSync(on.node.path('var/lib/nodeqos/journal.jsonl'));
    return await throttling(on);
  }

  it(
    'lifts the throttles that match its plan, and reset does not bring them back',
    onCalmNode(async (on) => {
      const agent = await restarted(on, 'featureGates: {MemoryQoS: false}');
      await agent.says(/adopted: it was already as planned/);
      await on.written(agent);
      await agent.kill('SIGTERM');
      expect([throttles(on), on.records('drift')]).toEqual([[], []]);
      await command(on, 'reset');
      expect(throttles(on)).toEqual([]);
    }),
  );

  it(
    'leaves the throttles to a kubelet that also throttles',
    onCalmNode(async (on) => {
      const agent = await restarted(on, 'featureGates: {MemoryQoS: true}, memoryThrottlingFactor: 0.8');
      const found = throttles(on);
      await agent.kill('SIGTERM');
      expect(throttles(on)).toEqual(found);
    }),
  );
});
