import { createCgroupEvictor } from '#agent/act/eviction/evict-cgroup.ts';
import { printStored } from '#agent/act/eviction/pending-file.ts';
import { openPodCgroup, processesIn } from '#agent/act/eviction/pod-cgroup.ts';
import type { Processes } from '#agent/act/eviction/processes.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import type { CgroupIdentity, Clock, EventSink, NodeReader } from '#agent/ports.ts';
import { auditRecord } from '#agent/report/audit/audit-record.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import type { ActiveConfiguration } from '#agent/run/agent.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { EvictionStep } from '#agent/run/eviction/step.ts';
import { jsonText } from '#agent/text/json-text.ts';
import type { CgroupHandle, ControlFiles } from '#cgroup/tree/control-port.ts';
import { GIB } from '#config/numbers/bytes.ts';
import type { Threshold } from '#config/signal.ts';
import type { AgentEnvironment } from '../node/inputs.ts';

const UID = '00000000-0000-4000-8000-000000000000';
const OTHER_UID = '00000000-0000-4000-8000-000000000001';
const PLACE = { cgroup: `kubepods/besteffort/pod${UID}`, inode: 1n };

const THRESHOLD: Threshold = {
  id: 'rehearsal',
  signal: 'memory.available',
  type: 'hard',
  value: { quantity: GIB },
  gracePeriodMs: 0,
  minReclaim: null,
  derived: false,
};

const PRETEND_PROCESSES: Processes = {
  ownPid: 1,
  facts: () => ({ parentPid: 1, startTicks: 1n }),
  hold: (pid) => ({ pid, signal: () => ({ kind: 'sent' }), release: () => undefined }),
};

/**
 * Prepares for the first eviction while memory is plentiful. Code that has never run has to be compiled, and its part of
 * Node.js read from disk, which takes longest on a node that is out of memory. The real node is only read.
 */
export async function warmUp(
  { reader, eviction }: ActiveConfiguration,
  { clock, processes }: Pick<AgentEnvironment, 'clock' | 'processes'>,
  control: ControlFiles | undefined,
): Promise<void> {
  const { pods = [] } = reader.pods(clock.nowMs());
  reader.unlistedPods?.(pods);
  reader.usage(pods, 'totals');
  const pod = pods.find((one) => reader.isRunning(one));
  if (pod !== undefined) {
    reader.usage([pod], 'full');
    inspectPodCgroup(control, pod, reader.placeOf(pod));
  }
  processes?.facts(processes.ownPid);
  processes?.hold(processes.ownPid)?.release();
  await rehearseEviction(eviction.policy, clock);
}

/** Makes the same reads as an evictor does before it sends its first signal. */
function inspectPodCgroup(
  control: ControlFiles | undefined,
  pod: Pod,
  place: CgroupIdentity | undefined,
): void {
  const opened = control && place && openPodCgroup(control, pod, place);
  if (opened?.kind !== 'opened') return;
  processesIn(opened.podCgroup.whole);
  opened.podCgroup.release();
}

/**
 * Evicts a pod that exists only in memory, from decision to kill, and returns the text that would have been written. It is
 * given nothing of the real node, so it is safe in dry-run.
 */
export async function rehearseEviction(configured: EvictionPolicy, clock: Clock): Promise<readonly string[]> {
  const written: string[] = [];
  const sink: EventSink = {
    name: 'rehearsal',
    event: (event) => {
      written.push(jsonText(auditRecord(event), 0), eventLine(event).line);
    },
  };
  const evictions = new EvictionStep({
    clock,
    reporter: new EventReporter([sink], clock, 'enforce'),
    pending: {
      save: (stored) => {
        written.push(printStored(stored, null));
        return Promise.resolve(undefined);
      },
    },
    trace: () => undefined,
    wake: () => undefined,
    signal: new AbortController().signal,
  });
  const policy = { ...configured, thresholds: [THRESHOLD] };
  const evictor = createCgroupEvictor({ control: pretendCgroups(), processes: PRETEND_PROCESSES, clock });
  const rules = { policy, evictor, evictions: 'on', maxSampleAgeMs: Infinity, isTraced: false } as const;
  const reader = pretendNode();
  const atMs = clock.nowMs();
  await evictions.run({ atMs, signals: reader.signals(atMs), pods: reader.pods(atMs) }, reader, rules);
  await evictions.idle();
  return written;
}

function pretendNode(): NodeReader {
  // The two pods differ only in name and UID, so the ranking runs through every tie-breaker.
  const pods = Object.entries({ leaker: UID, neighbour: OTHER_UID }).flatMap(([name, uid]) => {
    const pod = readPod({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { namespace: 'nodeqos-rehearsal', name, uid },
      spec: { containers: [{ name: 'app' }] },
    });
    return pod.ok ? pod.value : [];
  });
  const totals = { memoryWorkingSetBytes: GIB };
  const full = { ...totals, containerMemoryBytes: new Map([['app', GIB]]) };
  const reading = { available: GIB / 3n, capacity: 2n * GIB, source: 'the rehearsal' };
  return {
    signals: () => ({
      readings: new Map([[THRESHOLD.signal, reading]]),
      layout: 'single',
      unavailableReasons: [],
    }),
    pods: () => ({ pods, ageMs: 0 }),
    usage: (_, detail) => new Map([UID, OTHER_UID].map((uid) => [uid, detail === 'totals' ? totals : full])),
    isRunning: () => true,
    placeOf: () => PLACE,
  };
}

/** A pod whose container ends as soon as it is asked to, and whose sandbox has to be killed. */
function pretendCgroups(): ControlFiles {
  const cgroup = (container?: CgroupHandle): CgroupHandle => {
    let isPopulated = container !== undefined;
    const files = () => ({
      'cgroup.events': `populated ${Number(isPopulated)}\n`,
      'cgroup.freeze': '0\n',
      'cgroup.procs': '2\n',
      'memory.current': '0\n',
    });
    return {
      ...PLACE,
      read: (file) => ({ kind: 'read', text: files()[file] }),
      write: (file) => {
        isPopulated &&= file !== 'cgroup.kill';
        return Promise.resolve({ kind: 'written' });
      },
      children: () => ({ kind: 'read', names: container === undefined ? [] : ['app'] }),
      child: () => ({ kind: 'opened', handle: container ?? cgroup() }),
      release: () => undefined,
    };
  };
  return { isCgroup2: true, hold: () => ({ kind: 'opened', handle: cgroup(cgroup()) }) };
}
