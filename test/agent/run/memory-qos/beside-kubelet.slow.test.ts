// The agent's plan, reconciler and journal on a fake node, beside a stand-in that writes as kubelet 1.36 was recorded to.
import { cpSync, readFileSync, renameSync } from 'node:fs';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import { desiredLimits } from '#agent/assembly/agent/memory-qos/desired-limits.ts';
import { mountOf, openJournal, writablePaths } from '#agent/assembly/limits/write-session.ts';
import { writingKubelet } from '#agent/decide/memory-qos/writing-kubelet.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import { isRoutine } from '#agent/model/agent-event.ts';
import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import { limitFiles } from '#cgroup/disk/limit-files.ts';
import { closeMount } from '#cgroup/disk/mount.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { memoryQosPolicy } from '#config/policy.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { planInputs, podOf } from '#test/fakes/memory-qos/planning.ts';
import { MemoryQosHarness } from '#test/fakes/memory-qos/reconciler-harness.ts';
import { BuiltNode, codesOf, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { sized } from '#test/tools/sizes.ts';

const layout = cgroupLayout('systemd', '/');
const POD = `${layout.burstable}/kubepods-burstable-podweb.slice`;
const APP = `${POD}/cri-containerd-c.scope`;
const HIGH = `${APP}/memory.high`;
const OWN_FACTOR = { throttlingFactor: 0.5 };

const fixture = (name: string): string => readFileSync(`test/fixtures/kubelet/${name}`, 'utf8');

function web(requestMib: number, limitMib: number, limitInForceMib = limitMib, status = {}) {
  const requests = { memory: `${requestMib}Mi` };
  const resources = { requests, limits: { memory: `${limitInForceMib}Mi` } };
  return runningPod('web', '0', {
    spec: { containers: [container('app', requests, { memory: `${limitMib}Mi` })] },
    status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c', resources }], ...status },
  });
}

function configured(configz: string, memoryQos: object) {
  const text = JSON.stringify({
    apiVersion: 'nodeqos.dev/v1alpha1',
    kind: 'NodeQosConfiguration',
    profile: 'protect',
    memoryQos,
  });
  const nodeqos = readNodeQosConfiguration({ file: 'nodeqos.yaml', text }, []).settings;
  const main = { file: 'configz', text: fixture(`configz/1.36-${configz}.json`) };
  const kubelet = readKubeletConfiguration(main, [], { version: { minor: 36, source: 'node' } }).settings;
  if (nodeqos === undefined || kubelet === undefined) throw new Error('a configuration is refused');
  return { nodeqos, kubelet, layout, policy: memoryQosPolicy(kubelet, nodeqos) };
}

/** A node whose pod has 200Mi/400Mi. Amounts are in Mi, and `max` is Infinity. */
async function beside(configz: string, memoryQos: object = {}) {
  const node = await BuiltNode.of({ pods: [web(200, 400)], driver: 'systemd' });
  const root = await loadRoot({ root: node.root });
  const settings = configured(configz, memoryQos);
  const paths = writablePaths(root, settings.nodeqos.stateDir);
  const mount = mountOf(root, paths);
  onTestFinished(() => {
    closeMount(mount);
  });
  const files = limitFiles(mount);
  let writesLeft = Infinity;
  const write = (target, text) =>
    writesLeft-- > 0
      ? files.write(target, text)
      : Promise.resolve({ kind: 'failed', error: 'killed', code: 'EINTR' });
  const limits = { files: { ...files, write }, journal: openJournal(root, paths) };
  const { reporter, events, rules } = new MemoryQosHarness();
  const ports = { tree: root.cgroups, limits: () => limits, reporter };
  const start = () => {
    const desired = desiredLimits({ ...planInputs([]), ...settings }, root.cgroups, () =>
      writingKubelet(settings),
    );
    return new MemoryQosReconciler(ports, { ...rules, desired });
  };
  let loop = start();
  const set = (file: string, mib: number): void => {
    node.writeCgroup(file, `${mib === Infinity ? 'max' : Math.round(mib * 256) * 4096}\n`);
  };
  const resize = (requestMib: number, limitMib: number): void => {
    for (const cgroup of [POD, APP]) set(`${cgroup}/memory.max`, limitMib);
    if (configz === 'tiered') set(`${APP}/memory.low`, requestMib);
    if (configz !== 'default') set(HIGH, requestMib + 0.9 * (limitMib - requestMib));
  };
  resize(200, 400);
  let [pods, nowMs] = [[podOf(web(200, 400))], 0];
  const tick = async (listed?: ReturnType<typeof web>, atMs = nowMs + 1000): Promise<void> => {
    [pods, nowMs] = [listed === undefined ? pods : [podOf(listed)], atMs];
    await loop.reconcile(pods, nowMs);
    await loop.idle(nowMs);
  };
  /** The agent dies after its journal and so many writes, and another starts. */
  const killedTick = async (listed: ReturnType<typeof web>, writes: number): Promise<void> => {
    writesLeft = writes;
    await tick(listed);
    writesLeft = Infinity;
    limits.journal = openJournal(root, paths);
    loop = start();
  };
  const get = (file: string): number =>
    Number(node.read(`sys/fs/cgroup/${file}`).replace('max', 'Infinity')) / MI;
  const reset = async () => codesOf(await node.ask('reset'));
  return { node, killedTick, ports, events, set, get, resize, tick, reset };
}

describe('during a resize, memory.high is not set to the value for the old, smaller size', () => {
  it.each([
    ['the pod list still has the old size', web(200, 400), [240, 600], 564],
    ['the status has only the new request', web(240, 600, 400), [240, 600], 564],
    ['the limit grows a little', web(200, 400), [200, 420], 398],
    ['only the request grows', web(200, 400), [300, 400], 390],
  ] as const)('if %s', async (...[, listed, [requestMib, limitMib], highMib]) => {
    const { tick, resize, get } = await beside('none');
    await tick(listed);
    expect(get(HIGH)).toBe(380);
    resize(requestMib, limitMib);
    await tick();
    expect(get(HIGH)).toBe(highMib);
  });

  it('after systemd has reset memory.high', async () => {
    const { tick, resize, get, set } = await beside('default', OWN_FACTOR);
    await tick();
    resize(240, 600);
    set(HIGH, Infinity);
    await tick();
    expect(get(HIGH)).toBe(Infinity);
    await tick(web(240, 600));
    expect(get(HIGH)).toBe(420);
  });

  it('if the write was waiting for the journal', async () => {
    const { tick, resize, get, ports } = await beside('none', OWN_FACTOR);
    const { journal } = ports.limits();
    const record = journal.record.bind(journal);
    journal.record = (records) => {
      resize(240, 600);
      return record(records);
    };
    await tick();
    expect(get(HIGH)).toBe(564);
  });

  it.each([
    [400, 300],
    [600, Infinity],
  ])('when the agent stops, with a new limit of %d', async (limitMib, highMib) => {
    const { tick, resize, get, ports } = await beside('default', OWN_FACTOR);
    await tick();
    resize(200, limitMib);
    const temporary = new TemporaryLimits({ ...ports, clock: new FakeClock() });
    temporary.tick(0);
    temporary.liftAll('stopping', 'outgrown');
    await temporary.queue.idle();
    expect(get(HIGH)).toBe(highMib);
  });
});

describe('reset', () => {
  describe.each([
    [240, 600, 564],
    [100, 200, 190],
    [300, 400, 390],
  ])('restores the values for the new size after a resize to %d/%d', (requestMib, limitMib, highMib) => {
    it.each([true, false])("leaves the kubelet's values (the agent still runs: %s)", async (isRunning) => {
      const { tick, resize, get, reset } = await beside('tiered', {
        ...OWN_FACTOR,
        reservationPolicy: 'None',
      });
      await tick();
      expect([get(HIGH), get(`${APP}/memory.low`)]).toEqual([300, 0]);
      resize(requestMib, limitMib);
      if (isRunning) for (const listed of [undefined, web(requestMib, limitMib)]) await tick(listed);
      expect(await reset()).toEqual([]);
      expect([get(HIGH), get(`${APP}/memory.low`)]).toEqual([highMib, requestMib]);
    });
  });

  it("keeps the kubelet's protection of a pod that the agent reached first", async () => {
    const { tick, get, reset } = await beside('tiered');
    expect(get(`${POD}/memory.low`)).toBe(0);
    await tick();
    await reset();
    expect(get(`${POD}/memory.low`)).toBe(200);
  });

  it('writes max, with a warning, if the original value for the new size is unknown', async () => {
    const { tick, resize, get, set, reset } = await beside('default', OWN_FACTOR);
    set(HIGH, 380);
    await tick();
    resize(240, 600);
    await tick(web(240, 600));
    expect([await reset(), get(HIGH)]).toEqual([['original-not-known'], Infinity]);
  });

  it.each([
    [400, [], 380],
    [600, ['original-not-known'], Infinity],
  ])(
    'handles a journal without sizes, as written up to 0.4.0, at a limit of %d',
    async (limitMib, codes, highMib) => {
      const { node, tick, resize, get, reset } = await beside('none', OWN_FACTOR);
      await tick();
      resize(200, limitMib);
      await tick(web(200, limitMib));
      node.edit('var/lib/nodeqos/journal.jsonl', (text) =>
        text.replaceAll(/,"(memoryMax|ofKubelet)":"\w+"/g, ''),
      );
      expect([await reset(), get(HIGH)]).toEqual([codes, highMib]);
    },
  );
});

it.each([1, 3])(
  'reset restores the values of a larger request that the pod list lacked for %i ticks',
  async (ticks) => {
    const { tick, resize, get, set, reset } = await beside('tiered', OWN_FACTOR);
    await tick();
    resize(390, 400);
    for (let count = 0; count < ticks; count += 1) {
      await tick();
      set(HIGH, count === ticks - 1 ? 300 : Infinity);
    }
    await reset();
    expect([get(HIGH), get(`${APP}/memory.low`)]).toEqual([399, 390]);
  },
);

it.each([
  [200, true],
  [200, false],
  [400, true],
  [400, false],
])(
  'reset restores a smaller request that the pod list showed first (limit %i, the agent still runs: %s)',
  async (limitMib, isRunning) => {
    const { tick, resize, get, reset } = await beside('tiered', OWN_FACTOR);
    await tick(web(100, limitMib, 400, { conditions: [{ type: 'PodResizeInProgress', status: 'True' }] }));
    resize(100, limitMib);
    if (isRunning) await tick(web(100, limitMib));
    await reset();
    expect(get(`${APP}/memory.low`)).toBe(100);
    expect(get(HIGH)).toBeGreaterThanOrEqual(100 + 0.9 * (limitMib - 100));
  },
);

describe.each([
  ['a custom throttling factor', OWN_FACTOR],
  ['a higher factor and no protection', { throttlingFactor: 0.95, reservationPolicy: 'None' }],
])('reset after any sequence of resizes, lagging pod lists and agent kills, with %s', (_, memoryQos) => {
  const IN_PROGRESS = { conditions: [{ type: 'PodResizeInProgress', status: 'True' }] };
  const sizes = fc.constantFrom(
    [200, 400],
    [390, 400],
    [100, 400],
    [100, 200],
    [190, 200],
    [240, 600],
    [590, 600],
  );
  const steps = fc.oneof(
    fc.record({ size: sizes, isAnnounced: fc.boolean() }),
    fc.record({ listAdvances: fc.nat(2), killedAfter: fc.option(fc.nat(3), { freq: 2 }) }),
  );

  /** Resolves with the last size. The pod list shows each state late, or skips it. */
  async function play({ tick, killedTick, resize }, story) {
    const unseen = [web(200, 400)];
    let present = [200, 400];
    await tick();
    for (const { size, isAnnounced, listAdvances, killedAfter } of story) {
      if (size === undefined) {
        unseen.splice(0, Math.min(listAdvances, unseen.length - 1));
        await (killedAfter === null ? tick(unseen[0]) : killedTick(unseen[0], killedAfter));
        continue;
      }
      if (isAnnounced) unseen.push(web(...size, present[1], IN_PROGRESS));
      if (isAnnounced && unseen.length === 2) {
        unseen.shift();
        await tick(unseen[0]);
      }
      resize(...size);
      unseen.push(web(...size));
      present = size;
    }
    return present;
  }

  it(
    'never leaves a memory.high below the request',
    async () => {
      const property = fc.asyncProperty(fc.array(steps, { maxLength: 12, size: 'max' }), async (story) => {
        const scene = await beside('tiered', memoryQos);
        const [requestMib] = await play(scene, story);
        await scene.reset();
        expect(scene.get(HIGH)).toBeGreaterThanOrEqual(requestMib);
      });
      await fc.assert(property, { numRuns: sized(40, 600) });
    },
    sized(60_000, 600_000),
  );
});

it("reset restores the present size's values if the pod list has missed a larger limit", async () => {
  const { tick, resize, get, reset } = await beside('tiered', OWN_FACTOR);
  await tick();
  resize(590, 600);
  await tick();
  expect([await reset(), get(HIGH), get(`${APP}/memory.low`)]).toEqual([[], 599, 590]);
});

it("removing the swap setting restores the original value for the container's current size", async () => {
  const { node, tick, resize, get, set } = await beside('default', { swap: 'NoSwap' });
  const swap = `${APP}/memory.swap.max`;
  set(swap, 50);
  await tick();
  resize(240, 600);
  set(swap, 60);
  await tick(web(240, 600));
  expect(get(swap)).toBe(0);
  await node.run('apply');
  expect(get(swap)).toBe(60);
});

it("resets of a starting pod's memory.low are repaired silently, and reported once they have gone on for an hour", async () => {
  const { tick, set, get, events } = await beside('default');
  await tick();
  const reports = () => events.filter((event) => event.kind === 'drift' && !isRoutine(event));
  for (const minute of [1, 40, 62]) {
    expect(reports()).toEqual([]);
    set(`${POD}/memory.low`, 0);
    await tick(undefined, minute * 60_000);
    expect(get(`${POD}/memory.low`)).toBeGreaterThan(0);
  }
  expect(reports()).toMatchObject([{ pod: 'default/web', reset: { count: 3 } }]);
});

it("the kubelet's memory.high on the scope around crun's sub-cgroup is lifted after every daemon-reload, without reporting drift", async () => {
  const { node, tick, set, get, events } = await beside('none');
  const scope = node.path(`sys/fs/cgroup/${APP}`);
  cpSync(scope, node.scratch.path('inner'), { recursive: true });
  renameSync(node.scratch.path('inner'), `${scope}/container`);
  for (let reloads = 0; reloads < 6; reloads += 1) {
    set(HIGH, 380);
    await tick(undefined, reloads * 31_000);
    expect([get(HIGH), get(`${APP}/container/memory.high`)]).toEqual([Infinity, 380]);
  }
  expect(events.filter(({ kind }) => kind === 'drift')).toEqual([]);
});

describe('replayed writes of a real kubelet to the parent cgroups', () => {
  /** A timeline also has the writes of the agent that ran then. */
  function writesOf(name: string, isKubelets: (mib: number) => boolean) {
    const rows = fixture(`beside/${name}.tsv`)
      .split('\n')
      .map((line) => line.split('\t'));
    return rows
      .map(([seconds, file = '', mib]) => ({
        atMs: Number(seconds) * 1000,
        file: file.replace(/^kubepods-/, 'kubepods.slice/$&'),
        mib: Number(mib),
      }))
      .filter(({ atMs, file, mib }) => atMs > 100 && file.startsWith('kubepods') && isKubelets(mib));
  }

  it('are left in place under TieredReservation, with one warning', async () => {
    const { tick, get, set, events } = await beside('tiered');
    for (const { atMs, file, mib } of writesOf('tiered', (value) => value !== 107)) {
      set(file, mib);
      await tick(undefined, atMs);
      expect(get(file)).toBe(mib);
    }
    const reports = events.filter(({ kind }) => kind !== 'write' && kind !== 'plan-applied');
    expect(reports.map((event) => JSON.stringify(event))).toEqual([
      expect.stringMatching(/OOM-killed.*follow .*Other writers/),
    ]);
  });

  it.each(['default', 'none'])('are all repaired as resets in the recording %s', async (name) => {
    const { tick, get, set } = await beside(name);
    const resets = writesOf(name, (mib) => mib === 0);
    expect(resets.length).toBeGreaterThan(5);
    for (const { atMs, file } of resets) {
      set(file, 0);
      await tick(undefined, atMs);
      expect(get(file)).toBeGreaterThan(0);
    }
  });
});
