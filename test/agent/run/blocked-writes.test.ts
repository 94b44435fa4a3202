import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { createCgroupEvictor } from '#agent/act/eviction/evict-cgroup.ts';
import { PendingFile } from '#agent/act/eviction/pending-file.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { observeMachine } from '#agent/observe/node/machine.ts';
import { nodeReader } from '#agent/observe/node/node-reader.ts';
import { openRoot } from '#agent/observe/node/root.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { PodFileCache } from '#agent/observe/pods/pod-cache.ts';
import { readPods } from '#agent/observe/pods/pod-files.ts';
import { type Agent } from '#agent/run/agent.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import { controlFiles } from '#cgroup/disk/control-files.ts';
import { openJournalFile } from '#cgroup/disk/journal-file.ts';
import { limitFiles } from '#cgroup/disk/limit-files.ts';
import { type CgroupMount, closeMount, openMount } from '#cgroup/disk/mount.ts';
import { SYSTEM_CALLS } from '#cgroup/disk/system-calls.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { evictionStep } from '#test/fakes/eviction/agent-wiring.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { BOOT_ID, ChurningNode, type ChurningPod } from '#test/fakes/node/churning-node.ts';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';
import { activeConfiguration, testAgent } from '../../fakes/eviction/agent-wiring.ts';

const INTERVAL_MS = 50;

let node: ChurningNode;
let mounts: CgroupMount[] = [];
beforeEach(() => {
  node = new ChurningNode({ pods: 4, random: new SimRandom(3), diesInMs: () => 30 });
});
afterEach(() => {
  mounts.forEach(closeMount);
  mounts = [];
  node.remove();
});

/** The cgroups of a fake node, whose limits block in a write, as memory.high does while the kernel reclaims. */
class SlowLimits {
  atOnce = 0;
  most = 0;
  release = (): void => undefined;
  readonly #released = new Promise<void>((resolve) => {
    this.release = resolve;
  });

  mount(): CgroupMount {
    return opened({
      ...SYSTEM_CALLS,
      write: async (fd, bytes) => {
        this.atOnce += 1;
        this.most = Math.max(this.most, this.atOnce);
        await this.#released;
        await SYSTEM_CALLS.write(fd, bytes);
        this.atOnce -= 1;
      },
    });
  }
}

function opened(calls = SYSTEM_CALLS): CgroupMount {
  const mount = openMount(node.mount, true, calls);
  if (!mount.ok) throw new Error(mount.message);
  mounts.push(mount.value);
  return mount.value;
}

function throttled({ container, name }: ChurningPod): DesiredValue {
  const who = { level: 'container', namespace: 'shop', pod: name, uid: null, container: 'c' } as const;
  const what = { qosClass: 'Burstable', cgroup: container, file: 'memory.high', desired: 4096n } as const;
  return { ...who, ...what, reason: 'as little as can be' };
}

async function slowAgent(limits: SlowLimits, events: AgentEvent[]): Promise<Agent> {
  const clock = systemClock;
  const root = await openRoot({ root: node.root });
  const sink = {
    name: 'test',
    event: ({ event }: { readonly event: AgentEvent }) => void events.push(event),
  };
  const reporter = new EventReporter([sink], clock, 'enforce');
  const signal = new AbortController().signal;
  const pending = new PendingFile(node.state, BOOT_ID);
  const evictions = evictionStep({ clock, reporter, pending, signal });
  const opening = openJournalFile(node.state, {
    bootId: BOOT_ID,
    inodeOf: (cgroup) => root.cgroups.inodeOf(cgroup),
  });
  if (opening.kind !== 'open') throw new Error(opening.message);
  const writable = { files: limitFiles(limits.mount()), journal: opening.journal };
  const memoryQos = new MemoryQosReconciler(
    { tree: root.cgroups, limits: () => writable, reporter },
    {
      mode: 'enforce',
      maxWritesPerTick: 64,
      desired: () => ({ values: node.pods.map(throttled) }),
      likelyWriter: () => 'somebody',
    },
  );
  const { pods } = readPods(node.path('pods.json'));
  const reader = nodeReader({
    root,
    layout: cgroupLayout('cgroupfs', '/'),
    machine: observeMachine(root),
    pods: new PodFileCache({ paths: [], read: () => pods }),
  });
  const evictor = createCgroupEvictor({ control: controlFiles(opened()), processes: undefined, clock });
  return testAgent(
    {
      clock,
      reporter,
      evictions,
    },
    activeConfiguration({
      reader,
      eviction: {
        policy: policyOf([hard('memory.available', '512Mi')]),
        evictor,
        evictions: 'on',
        maxSampleAgeMs: 3000,
        isTraced: false,
      },
      intervals: { intervalMs: INTERVAL_MS, minIntervalMs: 20 },
      memoryQos,
    }),
  );
}

it('the agent keeps ticking and evicting while limit writes block in the kernel, and runs at most two writes at once', async () => {
  const limits = new SlowLimits();
  const events: AgentEvent[] = [];
  const agent = await slowAgent(limits, events);
  const ticks: TickRecord[] = [await agent.tick()];
  const hog = node.causeShortage();
  // A tick or an eviction that waited for a write would never end.
  while (node.isShort || limits.atOnce < 2) {
    ticks.push(await agent.tick());
    await sleep(INTERVAL_MS);
  }
  expect([node.killed, node.isShort]).toEqual([[hog.name], false]);
  expect(events.filter(({ kind }) => kind === 'write')).toEqual([]);
  expect(ticks.at(-1)?.memoryQos?.inFlight).toBe(4);
  limits.release();
  await agent.idle();
  expect([limits.most, limits.atOnce]).toEqual([2, 0]);
  const outcomes = events.flatMap((event) => (event.kind === 'write' ? [event.outcome] : []));
  expect(outcomes).toEqual(Array.from({ length: 4 }, () => 'written'));
});
