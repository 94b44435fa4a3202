import { evictionsSummary } from '#agent/decide/node/configuration-summary.ts';
import {
  type ChosenEvictor,
  chooseEvictor,
  evictionMode,
  evictorSetting,
  isEvictionUnwanted,
} from '#agent/decide/node/eviction-mode.ts';
import { evictionsText } from '#agent/text/configuration-summary.ts';
import { cgroupWriteError } from './cgroup-checks.ts';
import { type DoctorFeature, type Feature, no, partly, yes } from './check.ts';
import type { DoctorFacts } from './facts.ts';
import { chosenSocket } from './runtime-checks.ts';

const EVICTIONS: Feature = { id: 'evictions', title: 'Evictions' };
const SIGNALS: Feature = { id: 'eviction-signals', title: 'Eviction: signals' };
const WAKE_UP: Feature = { id: 'wake-up', title: 'Eviction: woken by PSI' };
const BY_CGROUP: Feature = { id: 'evictor-cgroup', title: 'Evictor cgroup' };
const BY_RUNTIME: Feature = { id: 'evictor-cri', title: 'Evictor cri' };
const BY_API: Feature = { id: 'evictor-api', title: 'Evictor api' };
const FREEZING: Feature = { id: 'freezing', title: 'Freezing a leaking pod' };
const BESIDE: Feature = { id: 'beside-kubelet', title: 'Beside a kubelet' };

/** The IDs of `evictionFeatures`. */
export const EVICTION_FEATURES: ReadonlySet<string> = new Set(
  [SIGNALS, WAKE_UP, BY_CGROUP, BY_RUNTIME, BY_API, FREEZING, BESIDE].map(({ id }) => id),
);

/** Which eviction features will work. `blocker` is the failed prerequisite, if any. */
export function evictionFeatures(facts: DoctorFacts, blocker: string | undefined): readonly DoctorFeature[] {
  const evictor = chosenEvictor(facts);
  return [
    signalsFeature(facts, blocker),
    wakeUpFeature(facts),
    cgroupFeature(facts, blocker),
    runtimeFeature(facts),
    apiFeature(facts),
    blocker === undefined ? freezingFeature(facts, evictor) : no(FREEZING, blocker),
    blocker === undefined ? besideFeature(facts, evictor) : no(BESIDE, blocker),
  ];
}

/**
 * A single row that replaces the eviction features while nodeqos evicts no pod. Undefined if it does evict, or if the settings opt
 * in to evicting beside a kubelet, since each feature matters then.
 */
export function inactiveEvictionsRow(facts: DoctorFacts): DoctorFeature | undefined {
  const { own, kubelet } = facts;
  const { eviction, mode } = own.settings;
  if (own.agent?.evictions === 'on') return undefined;
  const because = evictionModeIfEnforcing(facts, chosenEvictor(facts)).because ?? '';
  if (!eviction.enabled)
    return no(EVICTIONS, kubelet.evidence === undefined ? because : `${because}; the kubelet still evicts`);
  if (isEvictionUnwanted({ eviction, kubelet: kubelet.evidence }))
    return yes(EVICTIONS, `only logged: ${because}`);
  if ((own.agent?.mode ?? mode) === 'enforce' || eviction.alongsideKubelet === 'act') return undefined;
  const enforced = besideFeature(facts, chosenEvictor(facts));
  return {
    ...enforced,
    ...EVICTIONS,
    because: `only logged in dry-run; in enforce mode: ${enforced.because}`,
  };
}

/** Says who evicts pods. If nodeqos does, it adds the problems that no check reports. */
export function evictionsConclusion(facts: DoctorFacts): string {
  const { own, kubelet } = facts;
  const { eviction, mode } = own.settings;
  const evictor = chosenEvictor(facts);
  const evictions = evictionsSummary({ eviction, evictor, kubelet: kubelet.evidence });
  const summary = own.agent?.summary ?? { mode, evictions };
  const text = evictionsText(summary.evictions, summary.mode === 'dry-run');
  if (summary.evictions.action !== 'evict') return text;
  const signals = signalsFeature(facts, undefined);
  const byCgroup = evictor.name === 'cgroup' ? whyNot(cgroupFeature(facts, undefined)) : undefined;
  return [
    text,
    ...(signals.works === 'yes' ? [] : [`signals: ${signals.because}`]),
    ...(byCgroup === undefined ? [] : [`the cgroup evictor cannot work: ${byCgroup}`]),
  ].join('; ');
}

/** The evictor that the agent would choose, and whether its endpoint is available, as far as can be told without connecting. */
export function chosenEvictor(facts: DoctorFacts): ChosenEvictor {
  const { own, kubelet } = facts;
  return chooseEvictor(
    evictorSetting(own.settings.eviction, kubelet.evidence !== undefined),
    own.podsSource,
    {
      cri: whyNot(runtimeFeature(facts)),
      api: whyNot(apiFeature(facts)),
    },
  );
}

/** The eviction mode that enforce would give, regardless of the current mode. */
export function evictionModeIfEnforcing(
  { kubelet, own }: DoctorFacts,
  evictor: ChosenEvictor,
): ReturnType<typeof evictionMode> {
  const { eviction } = own.settings;
  return evictionMode({ eviction, mode: 'enforce', kubelet: kubelet.evidence, evictor });
}

function whyNot({ works, because }: DoctorFeature): string | undefined {
  return works === 'no' ? because : undefined;
}

function signalsFeature({ own }: DoctorFacts, blocker: string | undefined): DoctorFeature {
  if (blocker !== undefined) return no(SIGNALS, blocker);
  const { wanted, observed } = own.signals;
  const unobserved = wanted.filter((signal) => !observed.includes(signal));
  if (observed.length === 0) return no(SIGNALS, 'none can be observed');
  const seen = `observed: ${observed.join(', ')}`;
  if (unobserved.length === 0) return yes(SIGNALS, seen);
  return unobserved.includes('memory.available')
    ? no(SIGNALS, `memory.available has a threshold and cannot be observed; ${seen}`)
    : partly(SIGNALS, `${seen}; with a threshold and not observed: ${unobserved.join(', ')}`);
}

function wakeUpFeature({ pressure, own, root }: DoctorFacts): DoctorFeature {
  const { trigger, memory } = pressure;
  if (trigger !== undefined && 'windowSeconds' in trigger) {
    return yes(
      WAKE_UP,
      `a trigger with a window of ${trigger.windowSeconds} s can be set on /proc/pressure/memory`,
    );
  }
  if (trigger !== undefined) return no(WAKE_UP, `the kernel refused a trigger (${trigger.code})`);
  if (memory !== 'read') return no(WAKE_UP, 'PSI cannot be read');
  return root.kind === 'host' && own.nativeError !== undefined
    ? no(WAKE_UP, 'there is no native module')
    : partly(WAKE_UP, 'triggers can only be checked on the node');
}

function cgroupFeature(facts: DoctorFacts, blocker: string | undefined): DoctorFeature {
  const { cgroup, own, kernel, root } = facts;
  if (blocker !== undefined) return no(BY_CGROUP, blocker);
  const denied = cgroupWriteError(facts);
  if (denied !== undefined) return no(BY_CGROUP, unwritable(denied));
  if (own.user?.capabilities.includes('CAP_KILL') === false)
    return no(BY_CGROUP, 'it needs CAP_KILL to send pods SIGTERM; the other evictors do not');
  if (root.kind === 'capture')
    return partly(BY_CGROUP, 'permission to kill pods can only be checked on the node');
  const limitations = [
    ...(cgroup.files['cgroup.kill'] === false ? ['without cgroup.kill each process is signalled'] : []),
    ...(root.kind === 'host' && kernel.pidfd !== 'works'
      ? ['without pidfd processes are signalled by PID']
      : []),
  ];
  return limitations.length === 0
    ? yes(BY_CGROUP, 'processes are signalled, and after the grace period cgroup.kill kills the rest')
    : partly(BY_CGROUP, limitations.join('; '));
}

function unwritable({ code }: { readonly code: string }): string {
  return `this user may not write to cgroups (${code})`;
}

/** Judged by permissions alone: no pod is frozen to find out. */
function freezingFeature(facts: DoctorFacts, { name, unavailable }: ChosenEvictor): DoctorFeature {
  const { cgroup, own } = facts;
  const { evictor } = own.settings.eviction;
  if (evictor !== 'auto') return no(FREEZING, `it needs eviction.evictor: auto, and that is ${evictor}`);
  if (cgroup.files['cgroup.freeze'] === false) return no(FREEZING, 'there is no cgroup.freeze');
  const denied = cgroupWriteError(facts);
  if (denied !== undefined) return no(FREEZING, unwritable(denied));
  if (own.stateDirectory === undefined || cgroup.limitWrite === undefined)
    return partly(FREEZING, "it can only be checked on a node that has pods' cgroups");
  const { path, state } = own.stateDirectory;
  if (state !== 'writable' && state !== 'to-be-made')
    return no(FREEZING, `each freeze is recorded first, and ${path} may not be written`);
  return name === 'api' && unavailable === undefined
    ? yes(
        FREEZING,
        'cgroups may be written, so a pod that leaks fast is frozen while its eviction is requested',
      )
    : no(
        FREEZING,
        'it is only used for evictions through the API server, and pods are not evicted that way here',
      );
}

function runtimeFeature({ runtime, own }: DoctorFacts): DoctorFeature {
  if (own.runtimeError !== undefined) return no(BY_RUNTIME, own.runtimeError);
  if (runtime.sockets === undefined) return partly(BY_RUNTIME, 'the runtime can only be checked on the node');
  const chosen = chosenSocket(runtime.sockets);
  switch (chosen?.state) {
    case 'open':
      return yes(BY_RUNTIME, `${chosen.runtime} is asked at ${chosen.path}`);
    case 'denied':
      return no(BY_RUNTIME, `this user may not open ${chosen.path}`);
    case 'missing':
    case 'no-socket':
      return no(BY_RUNTIME, `${chosen.path} is not a runtime socket`);
    case undefined:
      return no(BY_RUNTIME, 'no runtime socket was found');
  }
}

function apiFeature({ kubelet, own, root }: DoctorFacts): DoctorFeature {
  const [first] = kubelet.credentials.filter((credential) => credential.of === 'api');
  if (root.kind === 'capture') return partly(BY_API, 'a capture has no credentials');
  if (first === undefined || first.state === 'missing') {
    return no(
      BY_API,
      `there are no credentials: ${first?.path ?? 'no api.kubeconfig and no service account'}`,
    );
  }
  if (first.state !== 'readable') return no(BY_API, `${first.path} cannot be read (${first.state.code})`);
  return own.kubeconfigError === undefined
    ? partly(BY_API, `${first.path} exists; it was not tested against the API server`)
    : no(BY_API, own.kubeconfigError);
}

function besideFeature(facts: DoctorFacts, evictor: ChosenEvictor): DoctorFeature {
  const { kubelet, own, root } = facts;
  const { eviction } = own.settings;
  if (kubelet.evidence === undefined && kubelet.alive === undefined && root.kind !== 'folder') {
    return partly(
      BESIDE,
      `whether a kubelet is running is not known; beside one, ${eviction.alongsideKubelet === 'act' ? 'nodeqos evicts through the API server' : 'evictions are dry-run only by default'}`,
    );
  }
  const mode = evictionModeIfEnforcing(facts, evictor);
  switch (mode.evictions) {
    case 'on':
      return yes(
        BESIDE,
        kubelet.evidence === undefined
          ? 'no kubelet is running, so nodeqos evicts pods itself'
          : `${kubelet.evidence}, and both evict`,
      );
    case 'dry':
      return partly(BESIDE, `Memory QoS runs and evictions are dry-run only: ${mode.because ?? ''}`);
    case 'off':
      return partly(BESIDE, `Memory QoS alone: ${mode.because ?? ''}`);
  }
}
