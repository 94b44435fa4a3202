import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import { isExtendedResource } from '#agent/decide/pods/resources.ts';
import type { Pod, Toleration } from '#agent/model/pod.ts';

const NOT_READY = 'node.kubernetes.io/not-ready';
const UNREACHABLE = 'node.kubernetes.io/unreachable';
const DEFAULT_SECONDS = 300n;
/** The NoSchedule taints that all DaemonSet pods tolerate, without the prefix `node.kubernetes.io/`. */
const DAEMON_NO_SCHEDULE = ['disk-pressure', 'memory-pressure', 'pid-pressure', 'unschedulable'];

/**
 * Adds the tolerations a cluster would: the DaemonSet controller's, if one owns the pod, then admission's. Pods from a
 * cluster already have them and static pods tolerate every NoExecute taint, so neither changes.
 */
export function withAutomaticTolerations(pod: Pod): Pod {
  const own = pod.controllerKind === 'DaemonSet' ? withDaemonTolerations(pod) : pod.tolerations;
  return { ...pod, tolerations: withDefaultSeconds(own) };
}

/** The API server's admission plugins that add tolerations. Only the first is on by default. */
export const ADMISSION_PLUGINS = [
  'DefaultTolerationSeconds',
  'PodTolerationRestriction',
  'ExtendedResourceToleration',
] as const;

export type AdmissionPlugin = (typeof ADMISSION_PLUGINS)[number];

/** Applies one plugin to a pod. PodTolerationRestriction is simulated without a namespace's default tolerations or whitelist. */
export function withAdmissionPlugin(pod: Pod, plugin: AdmissionPlugin): Pod {
  switch (plugin) {
    case 'DefaultTolerationSeconds':
      return { ...pod, tolerations: withDefaultSeconds(pod.tolerations) };
    case 'PodTolerationRestriction':
      return computeQosClass(pod) === 'BestEffort'
        ? pod
        : tolerating(pod, ['node.kubernetes.io/memory-pressure']);
    case 'ExtendedResourceToleration':
      return tolerating(pod, extendedResources(pod));
  }
}

function tolerating(pod: Pod, keys: readonly string[]): Pod {
  const added = keys
    .map((key) => toleration(key, 'NoSchedule'))
    .filter((one) => !pod.tolerations.some((own) => isSame(own, one)));
  return { ...pod, tolerations: [...pod.tolerations, ...added] };
}

function extendedResources({ containers }: Pod): readonly string[] {
  return [...new Set(containers.flatMap(({ requests }) => [...requests.keys()]))]
    .filter(isExtendedResource)
    .sort();
}

/**
 * Adds 300 s tolerations for not-ready and unreachable, each unless one exists for that key (or all keys) with
 * NoExecute (or all effects). Operator and value are ignored, so even a toleration that misses the real taint
 * suppresses the default (admission plugin DefaultTolerationSeconds).
 */
export function withDefaultSeconds(tolerations: readonly Toleration[]): readonly Toleration[] {
  const missing = [NOT_READY, UNREACHABLE].filter(
    (key) =>
      !tolerations.some(
        (one) => (one.key === key || one.key === '') && (one.effect === 'NoExecute' || one.effect === ''),
      ),
  );
  return [
    ...tolerations,
    ...missing.map((key) => ({ ...toleration(key, 'NoExecute'), tolerationSeconds: DEFAULT_SECONDS })),
  ];
}

/**
 * Adds the DaemonSet controller's tolerations: not-ready and unreachable indefinitely, pressure, cordon, and
 * network-unavailable for hostNetwork pods. One that differs only in its seconds is replaced.
 */
export function withDaemonTolerations(pod: Pick<Pod, 'tolerations' | 'hostNetwork'>): readonly Toleration[] {
  const daemon = [
    toleration(NOT_READY, 'NoExecute'),
    toleration(UNREACHABLE, 'NoExecute'),
    ...DAEMON_NO_SCHEDULE.map((name) => toleration(`node.kubernetes.io/${name}`, 'NoSchedule')),
    ...(pod.hostNetwork ? [toleration('node.kubernetes.io/network-unavailable', 'NoSchedule')] : []),
  ];
  const kept = pod.tolerations.map((own) => daemon.find((other) => isSame(own, other)) ?? own);
  return [...kept, ...daemon.filter((one) => !kept.includes(one))];
}

/** Whether two tolerations are equal apart from their seconds (API: Toleration.MatchToleration). */
function isSame(a: Toleration, b: Toleration): boolean {
  return a.key === b.key && a.operator === b.operator && a.effect === b.effect && a.value === b.value;
}

function toleration(key: string, effect: string): Toleration {
  return { key, operator: 'Exists', value: '', effect };
}
