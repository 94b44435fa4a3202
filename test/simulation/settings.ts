import { type EvictionPolicy, evictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { TickIntervals } from '#agent/decide/pacing/tick-interval.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { EvictionRules } from '#agent/run/eviction/rules.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type MemoryQosPolicy, memoryQosPolicy } from '#config/policy.ts';
import { THROTTLING_SETUP } from '#test/fakes/memory-qos/throttling-setup.ts';
import { hard, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { kubeletSettings } from '../fakes/memory-qos/planning.ts';
import { KERNEL_BYTES, type SimKernel } from '../fakes/simulation/sim-kernel.ts';
import type { SimRandom } from '../fakes/simulation/sim-random.ts';

/** What a configuration comes to, as far as the simulation turns it. */
export interface SimSettings {
  readonly policy: EvictionPolicy;
  readonly mode: AgentMode;
  readonly evictions: EvictionRules['evictions'];
  /** `auto` is the API server, with cgroups as its fallback. */
  readonly evictor: 'cgroup' | 'api' | 'auto';
  readonly budgetRefused: NodeQosSettings['eviction']['budgetRefused'];
  /** The thresholds are not the kubelet's. */
  readonly hasOwnThresholds: boolean;
  readonly intervals: TickIntervals;
  readonly memoryQos: {
    readonly isEnabled: boolean;
    readonly maxWritesPerTick: number;
    readonly policy: MemoryQosPolicy;
    /** The nodeqos.yaml that the policy comes from. */
    readonly stated: NodeQosSettings;
  };
}

const PROTECTED: EvictionPolicy['protected'] = {
  namespaces: ['kept'],
  labels: new Map([['keep', 'yes']]),
  priorityAtLeast: 1000,
};

const MEMORY_HARD = hard('memory.available', '200Mi', '100Mi');
const MEMORY_SOFT = soft('memory.available', '400Mi', 5, '50Mi');
const PODS_HARD = hard('allocatableMemory.available', '5%');
const DISK_HARD = hard('nodefs.available', '10%', '1Gi');
const PID_HARD = hard('pid.available', '100');
const PID_SOFT = soft('pid.available', '300', 3);

/**
 * The policies that reloads go between: the same thresholds in other company, so that what is remembered of one has to
 * survive; others that are gone for a while; other people protected; other times.
 */
const POLICIES: readonly EvictionPolicy[] = [
  policyOf([MEMORY_HARD, MEMORY_SOFT, PODS_HARD, DISK_HARD, PID_HARD], {
    protected: PROTECTED,
    pressureTransitionPeriodMs: 10_000,
    backOffMs: 5000,
    limits: { perMinute: 4, perHour: 300, perOwner: 2, ownerWindowMs: 300_000 },
    maxPodGracePeriodSeconds: 10,
  }),
  policyOf([PID_SOFT, MEMORY_SOFT, MEMORY_HARD], {
    protected: PROTECTED,
    unmeasured: 'evict',
    backOffMs: 20_000,
    maxPodListAgeMs: 10_000,
  }),
  policyOf([soft('memory.available', '700Mi', 2), MEMORY_HARD, DISK_HARD, PID_HARD, PID_SOFT], {
    pressureTransitionPeriodMs: 0,
    maxPodGracePeriodSeconds: -1,
    backOffMs: 3000,
    withinRequests: 'never',
    limits: { perMinute: 60, perHour: 25, perOwner: 1, ownerWindowMs: 120_000 },
  }),
  policyOf([MEMORY_SOFT, hard('memory.available', '300Mi'), PODS_HARD], {
    protected: { namespaces: [], labels: new Map(), priorityAtLeast: 2 },
    pressureTransitionPeriodMs: 2000,
    maxPodGracePeriodSeconds: 30,
  }),
];

type EvictionSettings = Omit<SimSettings, 'mode' | 'evictions' | 'memoryQos'>;

export function randomSettings(
  random: SimRandom,
  kernel: SimKernel | undefined,
  isAlwaysDry: boolean,
): SimSettings {
  const evictions = random.chance(0.85) ? 'on' : (random.pick(['dry', 'dry', 'off'] as const) ?? 'dry');
  const isDry = isAlwaysDry || (evictions !== 'on' && random.chance(0.7));
  const mode = isDry ? 'dry-run' : 'enforce';
  return {
    ...(kernel === undefined ? fromTable(random) : fromFile(random, kernel)),
    mode,
    evictions: isDry && evictions === 'on' ? 'dry' : evictions,
    memoryQos: {
      isEnabled: random.chance(kernel === undefined ? 0.9 : 0.5),
      maxWritesPerTick: random.pick([4, 16, 64]) ?? 64,
      ...memoryQosSetup(random.pick(SETUPS), mode),
    },
  };
}

/** Half of the configurations have the recommended setup, with a factor so that there are throttles to lift. */
const SETUPS = [
  ...[0.9, 0.5, undefined].map((throttlingFactor) => ({
    reservationPolicy: 'TieredReservation',
    throttlingFactor,
  })),
  THROTTLING_SETUP,
  THROTTLING_SETUP,
  THROTTLING_SETUP,
];

function memoryQosSetup(
  memoryQos: object | undefined,
  mode: AgentMode,
): Pick<SimSettings['memoryQos'], 'policy' | 'stated'> {
  const text = JSON.stringify({ mode, memoryQos });
  const { settings } = readNodeQosConfiguration(undefined, [{ file: 'nodeqos.yaml', text }]);
  if (settings === undefined) throw new Error(`the configuration is invalid: ${text}`);
  const kubelet = kubeletSettings({ memoryThrottlingFactor: null, memoryReservationPolicy: 'None' });
  return { policy: memoryQosPolicy(kubelet, settings), stated: settings };
}

function fromTable(random: SimRandom): EvictionSettings {
  const policy = random.pick(POLICIES);
  if (policy === undefined) throw new Error('there is no policy');
  const evictor = random.pick(['cgroup', 'cgroup', 'api', 'auto', 'auto'] as const) ?? 'auto';
  const budgetRefused = random.pick(['pass-over', 'pass-over', 'retry', 'delete'] as const) ?? 'pass-over';
  return {
    policy: {
      ...policy,
      ...(evictor === 'api' && { neverKills: true }),
      ...(budgetRefused === 'delete' && { overridesBudgets: true }),
      ...(budgetRefused === 'retry' && { retriesBudgets: true }),
    },
    evictor,
    budgetRefused,
    hasOwnThresholds: false,
    intervals: { intervalMs: 1000, minIntervalMs: 100 },
  };
}

const KUBELET = kubeletSettings({
  evictionThresholds: [hard('memory.available', '300Mi'), soft('memory.available', '900Mi', 3)],
  evictionMaxPodGracePeriodSeconds: 300,
});

/** Any nodeqos.yaml that is valid, as the agent reads it: each key is left to its default, or to the profile's, or stated. */
function fromFile(random: SimRandom, kernel: SimKernel): EvictionSettings {
  const stated = <T>(...values: readonly T[]) => (random.chance(0.5) ? random.pick(values) : undefined);
  const memory = (value: string | undefined) => value && { 'memory.available': value };
  const softValue = stated('800Mi', '25%');
  const thresholds = {
    hard: memory(random.pick(['200Mi', '500Mi', '10%'])),
    soft: memory(softValue),
    softGracePeriod: memory(softValue && '3s'),
    minimumReclaim: memory(stated('0Mi', '100Mi')),
  };
  const document = {
    profile: stated('protect', 'protect', 'kubelet'),
    loop: { minInterval: random.pick(['100ms', '250ms', '500ms']), pollMemory: stated(true, false) },
    pods: { maxAge: stated('10s') },
    eviction: {
      thresholds: stated(thresholds),
      availability: stated('honest', 'kubelet'),
      lookahead: stated('3s', '5s'),
      swap: stated('count', 'ignore'),
      stall: stated({ duration: '2s' }),
      alongsideKubelet: stated('act', 'observe'),
      evictor: stated('api', 'cgroup'),
      budgetRefused: stated('retry', 'retry', 'delete'),
      withinRequests: stated('last', 'last', 'never'),
      unmeasured: stated('evict', 'skip'),
      maxPodGracePeriodSeconds: stated(-1, -1, 10),
      pressureTransitionPeriod: stated('0s', '10s'),
      backOff: stated('5s', '20s'),
      limits: stated({ perOwner: 2 }, { perMinute: 6 }),
      protected: stated({ namespaces: ['kept'], labels: { keep: 'yes' }, priorityAtLeast: 1000 }),
    },
  };
  const { settings } = readNodeQosConfiguration(undefined, [
    { file: 'nodeqos.yaml', text: JSON.stringify(document) },
  ]);
  if (settings === undefined) return fromFile(random, kernel);
  const { evictor, budgetRefused } = settings.eviction;
  return {
    policy: evictionPolicy(KUBELET, settings, 'nodeqos', {
      hasKubelet: random.chance(0.5),
      capacityBytes: kernel.totalBytes,
      kernelBytes: KERNEL_BYTES,
    }),
    evictor: evictor === 'api' || evictor === 'cgroup' ? evictor : 'auto',
    budgetRefused,
    hasOwnThresholds: document.eviction.thresholds !== undefined || document.profile === 'protect',
    intervals: settings.loop,
  };
}
