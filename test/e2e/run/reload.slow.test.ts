import { cpSync, existsSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import {
  type AgentOnNode,
  beside,
  FLOUR,
  ORDERS,
  onCalmNode,
  stateWithAnswer,
} from '../support/agent-on-node.ts';
import { BINARY } from '../support/binary.ts';

const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
const CONFIG = 'etc/nodeqos/nodeqos.yaml';
const NO_SOFT = 'eviction: {pressureTransitionPeriod: 0s, thresholds: {hard: {memory.available: 200Mi}}}';

/** The figures of the agent about its configuration, from wherever somebody may look. */
async function everywhere(on: AgentOnNode) {
  const { agent } = JSON.parse((await on.ask('/state')).text) as { agent: Record<string, unknown> };
  const metrics = (await on.ask('/metrics')).text;
  // It has to find the agent without the configuration that is refused.
  const fine = on.node.write('fine.yaml', `${head}listen: unix:${on.socket}\n`);
  const args = ['status', '--root', on.node.root, '--config', fine, '-o', 'json'];
  const status = await stateWithAnswer(args);
  const metric = (name: string) => new RegExp(`^${name} (.*)$`, 'm').exec(metrics)?.[1];
  return {
    state: agent['configurationValid'],
    error: agent['configurationError'],
    status: status.agent['configurationValid'],
    metric: metric('nodeqos_config_last_reload_successful'),
    successes: metric('nodeqos_config_reloads_total\\{outcome="success"\\}'),
    failures: metric('nodeqos_config_reloads_total\\{outcome="failure"\\}'),
    mode: agent['mode'],
  };
}

/** Makes a change, and gives the next reload with this result. A busy agent can notice one change twice, so none are counted. */
async function reloaded(on: AgentOnNode, agent: RunningNodeqos, ok: boolean, change: () => unknown) {
  const from = on.records('reload').length;
  change();
  const next = () =>
    on
      .records('reload')
      .slice(from)
      .find((record) => record['ok'] === ok);
  await agent.until(() => next() !== undefined, ok ? 'a reload' : 'a refused reload');
  return next();
}

describe.concurrent('run whose nodeqos.yaml changes', () => {
  it(
    'rejects settings whose code an upgrade has removed, and loads that code if it exists',
    onCalmNode(async (on) => {
      const copy = on.node.path('dist');
      cpSync(dirname(BINARY), copy, {
        recursive: true,
        filter: (path) => !basename(path).startsWith('trace-'),
      });
      on.configure(NO_SOFT);
      // Replaces the path of the bundle, which follows that of Node.js.
      const agent = on.start([], {}, ['sh', '-c', `shift; exec "$0" "${copy}/nodeqos.mjs" "$@"`]);
      await on.state(agent, () => true, 'a first tick');
      const refusal = await reloaded(on, agent, false, () => {
        on.configure(NO_SOFT, 'trace: {enabled: true}');
      });
      expect(refusal?.['error']).toContain('restart the agent');

      cpSync(dirname(BINARY), copy, { recursive: true, force: false });
      await reloaded(on, agent, true, () => agent.child.kill('SIGHUP'));
      await agent.until(() => existsSync(`${on.node.state}/trace.jsonl`), 'a trace');
    }),
  );

  it(
    'loads a valid file, and logs what has changed',
    onCalmNode(async (on) => {
      on.configure(NO_SOFT);
      const agent = await on.started([]);
      const reload = await reloaded(on, agent, true, () => {
        on.configure(NO_SOFT.replace('200Mi', '300Mi'), 'mode: enforce');
      });
      expect(reload).toMatchObject({ ok: true, mode: 'enforce' });
      expect(reload?.['changes']).toEqual([
        'mode: "dry-run" -> "enforce"',
        'eviction.thresholds[hard memory.available]: 200Mi -> 300Mi',
      ]);
      await agent.says('info: configuration reloaded: ');
      // It acts by it: another threshold, and no dry-run any more.
      on.kernel.use(FLOUR.leaf, 200);
      const [eviction] = await on.recorded(agent, 'eviction');
      expect(eviction).toMatchObject({
        outcome: 'gone',
        threshold: { value: { quantity: 300 * 2 ** 20 } },
      });
      expect(on.kernel.killedPods).toEqual([FLOUR.pod]);
    }),
  );

  it(
    'applies the defaults of a profile that is added',
    onCalmNode(async (on) => {
      on.configure(NO_SOFT);
      const agent = await on.started([]);
      expect(
        (
          await reloaded(on, agent, true, () => {
            on.configure(NO_SOFT, 'profile: protect');
          })
        )?.['changes'],
      ).toEqual(
        expect.arrayContaining([
          'profile: "kubelet" -> "protect"',
          'eviction.alongsideKubelet: "observe" -> "act"',
        ]),
      );
    }),
  );

  it(
    'keeps the last valid configuration if the file is rejected, reports that everywhere, and loads the corrected file',
    onCalmNode(async (on) => {
      on.configure(NO_SOFT, 'mode: enforce');
      const agent = await on.started([]);
      const refused = await reloaded(on, agent, false, () => {
        on.configure('eviction: {thresholds: {hard: {memory.available: 1}}}');
      });
      expect(refused).toMatchObject({ ok: false, mode: 'enforce', changes: [] });
      expect(refused?.['error']).toContain(`${on.node.path(CONFIG)}:3:`);
      await agent.says('error: configuration rejected, the previous one remains in effect: ');
      await on.state(agent, (state) => state.agent['configurationValid'] === false, 'the refusal');
      expect(await everywhere(on)).toEqual({
        state: false,
        error: refused?.['error'],
        status: false,
        metric: '0',
        successes: '0',
        failures: expect.stringMatching(/^[1-9]/) as string,
        mode: 'enforce',
      });
      // A command that reads the same file names the same line.
      const status = await beside(['status', '--root', on.node.root]);
      expect([status.status, status.stderr]).toEqual([65, `nodeqos: ${String(refused?.['error'])}\n`]);
      // What was in force still is.
      on.kernel.use(FLOUR.leaf, 290);
      expect((await on.recorded(agent, 'eviction'))[0]).toMatchObject({ outcome: 'gone' });

      const doubled = await reloaded(on, agent, false, () => {
        on.configure(NO_SOFT, 'mode: enforce', 'eviction: {}');
      });
      expect(doubled).toMatchObject({ ok: false });
      expect(
        await reloaded(on, agent, true, () => {
          on.configure(NO_SOFT.replace('200Mi', '150Mi'), 'mode: enforce');
        }),
      ).toMatchObject({ ok: true });
      await on.state(agent, (state) => state.agent['configurationValid'] === true, 'the mended one');
      expect(await everywhere(on)).toMatchObject({
        state: true,
        status: true,
        metric: '1',
        successes: expect.stringMatching(/^[1-9]/) as string,
        failures: expect.stringMatching(/^[2-9]/) as string,
      });
    }),
  );

  it(
    'keeps its settings if the file disappears, even one that was created after the start',
    onCalmNode(async (on) => {
      rmSync(on.node.path(CONFIG));
      const agent = await on.started([]);
      expect(
        await reloaded(on, agent, true, () => {
          on.configure(NO_SOFT, 'mode: enforce');
        }),
      ).toMatchObject({ ok: true, mode: 'enforce' });
      const refused = await reloaded(on, agent, false, () => {
        rmSync(on.node.path(CONFIG));
      });
      expect(refused).toMatchObject({ ok: false, mode: 'enforce' });
      expect(refused?.['error']).toContain(`${on.node.path(CONFIG)} is gone; the current settings remain`);
      expect(
        await reloaded(on, agent, true, () => {
          on.configure(NO_SOFT, 'mode: enforce');
        }),
      ).toMatchObject({ ok: true, mode: 'enforce', changes: [] });
      await agent.says('info: configuration reloaded; nothing changed');
    }),
  );

  it(
    'notices a file that is replaced by a rename, and its drop-ins',
    onCalmNode(async (on) => {
      on.configure(NO_SOFT);
      const agent = await on.started([]);
      const fresh = on.node.write('etc/nodeqos/fresh', `${head}${NO_SOFT}\nmode: enforce\n`);
      expect(
        await reloaded(on, agent, true, () => {
          renameSync(fresh, on.node.path(CONFIG));
        }),
      ).toMatchObject({ ok: true, mode: 'enforce' });
      on.node.write('etc/nodeqos/nodeqos.yaml.d/10-calm.yaml', 'mode: dry-run\n');
      // The new directory and its file can be two changes.
      const reloadedTo = (mode: string) =>
        agent.until(() => on.records('reload').at(-1)?.['mode'] === mode, `a reload to ${mode}`);
      await reloadedTo('dry-run');
      rmSync(on.node.path('etc/nodeqos/nodeqos.yaml.d/10-calm.yaml'));
      await reloadedTo('enforce');
      expect(on.records('reload').filter(({ ok }) => ok !== true)).toEqual([]);
    }),
  );
});

describe.concurrent('run that is told to reload', () => {
  it(
    'by SIGHUP logs the reload even if nothing changed',
    onCalmNode(async (on) => {
      const agent = await on.started(['--enforce']);
      expect(
        await reloaded(on, agent, true, () => {
          agent.child.kill('SIGHUP');
        }),
      ).toMatchObject({ ok: true, changes: [], mode: 'enforce' });
      await reloaded(on, agent, true, () => {
        agent.child.kill('SIGHUP');
      });
      expect(agent.isRunning).toBe(true);
    }),
  );

  it(
    "loads a changed KubeletConfiguration, and keeps the command line's overrides",
    onCalmNode(async (on) => {
      on.node.evictAsKubelet();
      const agent = await on.started(['--dry-run', '--throttling-factor', '0.5']);
      await on.recorded(agent, 'plan-applied');
      const kubelet = 'var/lib/kubelet/config.yaml';
      on.node.write(
        kubelet,
        'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\ncgroupDriver: systemd\nfeatureGates: {MemoryQoS: false}\nevictionHard: {memory.available: 600Mi}\n',
      );
      const reload = await reloaded(on, agent, true, () => {
        on.configure('mode: enforce');
      });
      await on.recorded(agent, 'eviction');
      expect(reload).toMatchObject({ ok: true, mode: 'dry-run' });
      expect(
        on
          .records('write')
          .filter(({ cgroup }) => cgroup === ORDERS.leaf)
          .map(({ reason }) => reason),
      ).toContain('relieved: it could stall under the planned value of 640Mi');
      expect(on.kernel.killed).toEqual([]);
      // Half an edit is no configuration: the kubelet's is as closely looked at as nodeqos' own.
      const refused = await reloaded(on, agent, false, () =>
        on.node.write(
          kubelet,
          'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nevictionHard: {memory.avai',
        ),
      );
      expect(String(refused?.['error'])).toContain(`${on.node.path(kubelet)}:3:`);
    }),
  );

  it(
    'stops writing and evicting once the mode is dry-run',
    onCalmNode(async (on) => {
      on.configure(NO_SOFT, 'mode: enforce', 'memoryQos: {throttlingFactor: 0.9}');
      const agent = await on.started([]);
      await on.written(agent);
      await reloaded(on, agent, true, () => {
        on.configure(NO_SOFT, 'mode: dry-run', 'memoryQos: {throttlingFactor: 0.5}');
      });
      const cgroups = on.node.cgroups();
      on.kernel.use(FLOUR.leaf, 290);
      expect((await on.recorded(agent, 'eviction'))[0]).toMatchObject({
        outcome: 'dry-run',
        mode: 'dry-run',
      });
      const limits = (files: Record<string, string>) =>
        Object.entries(files).filter(([path]) => /memory\.(min|low|high)$|cgroup\.kill$/.test(path));
      expect(limits(on.node.cgroups())).toEqual(limits(cgroups));
      expect(on.kernel.killed).toEqual([]);
    }),
  );

  it(
    'keeps the known pods if the pod list cannot be read at that moment',
    onCalmNode(async (on) => {
      on.configure(NO_SOFT, 'mode: enforce');
      const agent = await on.started([]);
      on.node.write('pods.json', '{"kind": "List", "items": [');
      await agent.says(/crit: pods: .*; the previous pod list remains in effect/);
      await reloaded(on, agent, true, () => {
        agent.child.kill('SIGHUP');
      });
      on.kernel.use(FLOUR.leaf, 290);
      expect((await on.recorded(agent, 'eviction'))[0]).toMatchObject({ outcome: 'gone' });
    }),
  );
});

it(
  'a reload logs a warning once, and again if it returns',
  onCalmNode(async (on) => {
    const agent = await on.started([]);
    const reloadWith = async (threshold: string, backOff: number): Promise<void> => {
      on.configure(`eviction: {backOff: ${backOff}s, thresholds: {hard: {memory.available: ${threshold}}}}`);
      await agent.says(new RegExp(`backOff\\w*: [^;]*-> ${backOff}`));
    };
    for (const [index, threshold] of ['90%', '90%', '10%', '90%', '80%'].entries())
      await reloadWith(threshold, 11 + index);
    await agent.says('write 20%');
    expect(agent.stderr.match(/Z warning: .* write 10%/g)).toHaveLength(2);
  }),
);

it(
  'an agent that has waited for the lock starts with the settings of that moment',
  onCalmNode(async (on) => {
    const first = await on.started(['--dry-run']);
    on.configure('mode: enforce');
    const second = on.start([]);
    await second.says('holds the lock; waiting');
    second.whileStopped(() => {
      on.configure('mode: dry-run');
      first.child.kill('SIGKILL');
    });
    await second.says('would write');
    expect(on.records('start').map(({ mode }) => mode)).toEqual(['dry-run', 'dry-run']);
    expect(existsSync(`${on.node.state}/journal.jsonl`)).toBe(false);
  }),
);
