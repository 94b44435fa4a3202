import { lruLeak, swappinessSupportOf } from '#agent/decide/memory-qos/lru-leak.ts';
import { softPairingText } from '#agent/decide/memory-qos/writing-kubelet.ts';
import { memoryHeadroom } from '#agent/decide/node/memory-headroom.ts';
import { plausibleReadings } from '#agent/decide/signals/plausibility.ts';
import { signalReadings } from '#agent/decide/signals/signals.ts';
import { thresholdsOf } from '#agent/inputs/thresholds.ts';
import { isNative } from '#agent/native/native.ts';
import { readConfinement } from '#agent/observe/agent/confinement.ts';
import { readLeftoverValues } from '#agent/observe/memory-qos/leftover-values.ts';
import { readNodeCounters } from '#agent/observe/node/node-counters.ts';
import { readHiddenMemory } from '#agent/observe/node/own-memory.ts';
import { readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { serviceCgroups } from '#cgroup/tree/service-cgroups.ts';
import { ignoresUsableSwap, memoryQosPolicy, podsMaySwap } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { Signal } from '#config/signal.ts';
import { findRunningAgent } from '../shared/running-agent.ts';
import { hasUnattendedValues } from '../shared/unattended.ts';
import type { DoctorContext } from './context.ts';
import { probeStateDirectory } from './probes/access.ts';
import { probeListenAddress } from './probes/listening.ts';
import type { NodeqosFacts } from './rules/facts.ts';
import { kubeconfigError, probePodSource, probeStatsSource, whyRuntimeUnavailable } from './source-facts.ts';

/** The oldest Node.js that nodeqos is tested with. */
const OLDEST_NODE = [20, 19] as const;

/** Facts about nodeqos itself. `listedFrom` is the source that has listed the pods, if one has. Never throws. */
export async function ownFacts(
  context: DoctorContext,
  listedFrom: string | undefined,
): Promise<NodeqosFacts> {
  const { root, layout, machine, native, nodeqos, kubelet, stateDirectory, hasDacOverride } = context;
  const lock = stateDirectory === undefined ? undefined : readLockStatus(stateDirectory);
  const policy = memoryQosPolicy(kubelet, nodeqos, lock?.kind === 'taken' ? lock.policy : undefined);
  const { counters } = readNodeCounters(root, layout, machine);
  const { readings } = plausibleReadings(signalReadings(counters));
  const pods = probePodSource(context, listedFrom);
  const thresholds = thresholdsOf(context, readings);
  const hidden = readHiddenMemory(root);
  const isHost = root.kind === 'host';
  const { agent, outcome, leftover } = lock?.kind === 'taken' ? await queryAgent(context, lock.listen) : {};
  const running = lock?.kind === 'taken' ? (agent ?? {}) : lock?.kind === 'free' ? null : undefined;
  return {
    configuration: context.nodeqosFacts,
    settings: nodeqos,
    podsSource: (pods.kind === 'there' ? pods.takes : undefined) ?? nodeqos.pods.source,
    podsProbe: pods,
    statsProbe: probeStatsSource(context),
    runtimeError: whyRuntimeUnavailable(context),
    kubeconfigError: kubeconfigError(context),
    policy: {
      throttles: policy.memoryThrottlingFactor !== null,
      ignoresKubeletFactor: policy.ignoresKubeletFactor,
      protects: protectsRequests(policy.scheme),
    },
    softPairing: softPairingText(policy.scheme),
    lruLeak: lruLeak({
      machine,
      policy,
      isUnattended: hasUnattendedValues(context, running),
      ...swappinessSupportOf(outcome),
    }),
    areServicesProtected: areServicesProtected(context),
    podsMaySwap: podsMaySwap(kubelet, nodeqos.memoryQos),
    ignoresUsableSwap: ignoresUsableSwap(kubelet, nodeqos),
    memoryRoom: hidden && memoryHeadroom(thresholds, hidden, nodeqos.eviction),
    signals: {
      wanted: sorted(thresholds.map(({ signal }) => signal)),
      observed: sorted([...readings.keys()]),
    },
    stateDirectory:
      stateDirectory === undefined ? undefined : probeStateDirectory(stateDirectory, hasDacOverride),
    lock,
    unlikeAgent: context.unlikeAgent,
    agent,
    outcome,
    leftover,
    user: isHost ? context.user : undefined,
    confinement: readConfinement(root.files),
    nativeError: isNative(native) ? undefined : native.whyUnavailable,
    node: { version: process.version, isSupported: isSupported(process.versions.node) },
    listen: isHost ? probeListenAddress(root.files, nodeqos.listen) : undefined,
  };
}

async function queryAgent(
  { root, stateDirectory = '', nodeqos }: DoctorContext,
  listen: string = nodeqos.listen,
): Promise<Pick<NodeqosFacts, 'agent' | 'outcome' | 'leftover'>> {
  const found = await findRunningAgent(stateDirectory, listen);
  if (found.kind !== 'answers') return {};
  const { view, protection, keepFree } = found.memory;
  const leftover = view.mode === 'dry-run' ? readLeftoverValues(root, stateDirectory) : undefined;
  return { agent: view, outcome: { protection, keepFree }, leftover };
}

function sorted(signals: readonly Signal[]): readonly Signal[] {
  return [...new Set(signals)].toSorted();
}

function isSupported(version: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return major > OLDEST_NODE[0] || (major === OLDEST_NODE[0] && minor >= OLDEST_NODE[1]);
}

/** Judged by the current memory.low values, whoever wrote them. */
function areServicesProtected({ root, layout, kubelet }: DoctorContext): boolean {
  const lows = serviceCgroups(root.cgroups, layout, kubelet).map(
    (cgroup) => parseLimit(textOf(root.cgroups, `${cgroup}/memory.low`)) ?? 0n,
  );
  return lows.length > 0 && !lows.includes(0n);
}
