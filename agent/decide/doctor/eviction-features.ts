import { chooseEvictor, evictionMode, type UnavailableEvictors } from '../eviction/mode.ts';
import { type DoctorFeature, type Feature, no, partly, yes } from './check.ts';
import type { DoctorFacts } from './facts.ts';
import { chosenSocket } from './runtime-checks.ts';

const SIGNALS: Feature = { id: 'eviction-signals', title: 'Eviction: signals' };
const WAKE_UP: Feature = { id: 'wake-up', title: 'Eviction: woken by PSI' };
const BY_CGROUP: Feature = { id: 'evictor-cgroup', title: 'Evictor cgroup' };
const BY_RUNTIME: Feature = { id: 'evictor-cri', title: 'Evictor cri' };
const BY_API: Feature = { id: 'evictor-api', title: 'Evictor api' };
const BESIDE: Feature = { id: 'beside-kubelet', title: 'Beside a kubelet' };

/** Which eviction features will work. `blocker` is the failed prerequisite, if any. */
export function evictionFeatures(facts: DoctorFacts, blocker: string | undefined): readonly DoctorFeature[] {
  const cri = runtimeFeature(facts);
  const api = apiFeature(facts);
  const unavailable = unavailableEvictors(facts);
  return [
    signalsFeature(facts, blocker),
    wakeUpFeature(facts),
    cgroupFeature(facts, blocker),
    cri,
    api,
    blocker === undefined ? besideFeature(facts, unavailable) : no(BESIDE, blocker),
  ];
}

/** The evictors without a usable endpoint, as far as can be determined without connecting. */
export function unavailableEvictors(facts: DoctorFacts): UnavailableEvictors {
  return { ...unavailableIf('cri', runtimeFeature(facts)), ...unavailableIf('api', apiFeature(facts)) };
}

function unavailableIf(evictor: 'cri' | 'api', { works, because }: DoctorFeature): UnavailableEvictors {
  return works === 'no' ? { [evictor]: because } : {};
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

function cgroupFeature(
  { cgroup, own, kernel, root }: DoctorFacts,
  blocker: string | undefined,
): DoctorFeature {
  if (blocker !== undefined) return no(BY_CGROUP, blocker);
  if (typeof cgroup.limitWrite === 'object') {
    return no(
      BY_CGROUP,
      `this user may not write to cgroups (${cgroup.limitWrite.code}); another one may, such as root`,
    );
  }
  if (own.user?.capabilities.includes('CAP_KILL') === false) {
    return no(
      BY_CGROUP,
      'this user may not signal the processes of pods (CAP_KILL); another one may, such as root',
    );
  }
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

/** The eviction mode that enforce would give, regardless of the current mode. */
function besideFeature({ kubelet, own }: DoctorFacts, unavailable: UnavailableEvictors): DoctorFeature {
  const { eviction } = own.settings;
  if (kubelet.alive === undefined) {
    return partly(
      BESIDE,
      'whether a kubelet is running is not known; beside one, evictions are dry-run only by default',
    );
  }
  const mode = evictionMode({
    eviction,
    mode: 'enforce',
    kubelet: kubelet.alive ?? undefined,
    evictor: chooseEvictor(eviction.evictor, own.podsSource, unavailable),
  });
  if (mode.refusal !== undefined) return no(BESIDE, mode.refusal);
  switch (mode.evictions) {
    case 'on':
      return yes(
        BESIDE,
        kubelet.alive === null ? 'there is none: nodeqos evicts' : `${kubelet.alive}, and both evict`,
      );
    case 'dry':
      return partly(BESIDE, `Memory QoS runs and evictions are dry-run only: ${mode.because ?? ''}`);
    case 'off':
      return partly(BESIDE, `Memory QoS alone: ${mode.because ?? ''}`);
  }
}
