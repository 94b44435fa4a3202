// Checks of nodeqos.yaml that the schema cannot express: settings that contradict each other, or that have no effect.

import { type ConfigProblem, problemIf } from '../diagnostic.ts';
import { MIB } from '../numbers/bytes.ts';
import type { KeyPath } from '../text/position.ts';
import { parseListen } from './listen-address.ts';
import { hasPreEvictionReclaim } from './mitigation-settings.ts';
import type { NodeQosDocument } from './schema.ts';
import type { NodeQosSettings } from './settings.ts';

export function conflictingSettings(document: NodeQosDocument): readonly ConfigProblem[] {
  return [...crossProblems(document), ...lookaheadProblems(document), ...taintProblems(document)];
}

export function ineffectiveSettings({
  eviction,
  listen,
  loop,
  overrides,
  reclaim,
  stats,
}: NodeQosDocument): readonly ConfigProblem[] {
  const polling = loop.pollMemory ? pointlessPolling({ loop, stats }) : undefined;
  return [
    ...impossibleNamespaces(eviction.protected.namespaces, ['eviction', 'protected']),
    ...impossibleNamespaces(overrides.annotations.namespaces, ['overrides', 'annotations']),
    ...overrides.rules.flatMap(({ namespaces }, index) =>
      ruleNamespaceProblems(namespaces, ['overrides', 'rules', index]),
    ),
    ...problemIf(
      hasPreEvictionReclaim(reclaim) && reclaim.maxBytes < MIB,
      'reclaim.maxBytes',
      'is less than 1Mi, too little to avoid any eviction; write a size such as 500Mi',
    ),
    ...(polling === undefined ? [] : [{ path: ['loop', 'pollMemory'], message: polling }]),
    ...unusableAddress(listen),
  ];
}

/** The reclaim steps that have no effect. `settings` are those in force, since the default availability depends on the node. */
export function idleReclaimSteps({ eviction, reclaim }: NodeQosSettings): readonly ConfigProblem[] {
  const message =
    'has no effect with eviction.availability: honest, which already counts page cache as available; remove it, or set eviction.availability: kubelet';
  return (['bestEffort', 'burstable'] as const)
    .filter((step) => eviction.availability === 'honest' && reclaim[step] !== 'disabled')
    .map((step) => ({ path: ['reclaim', step], message }));
}

/** An invalid listen address is only a warning, because the agent can run without its HTTP server. */
function unusableAddress(listen: string): readonly ConfigProblem[] {
  const address = parseListen(listen);
  if (address.ok) return [];
  return [{ path: ['listen'], message: `serves no metrics or health checks, because ${address.message}` }];
}

/** Why `loop.pollMemory` would have no effect; undefined if it would have one. */
export function pointlessPolling({
  loop,
  stats,
}: Pick<NodeQosDocument, 'loop' | 'stats'>): string | undefined {
  if (stats.source !== 'cgroup')
    return 'has no effect, because an earlier tick would read the same summary; set stats.source: cgroup or remove it';
  return loop.minInterval < loop.interval
    ? undefined
    : 'has no effect, because no tick can come sooner than loop.interval; lower loop.minInterval or remove it';
}

/** A trend needs six ticks within its window. */
export function forecastHasTicks({ forecast, loop }: Pick<NodeQosDocument, 'forecast' | 'loop'>): boolean {
  return forecast.window >= 6 * loop.interval;
}

/** Also warns of an empty list: a template that renders no namespace would silently apply the rule to every pod. */
function ruleNamespaceProblems(
  names: readonly string[] | undefined,
  rule: KeyPath,
): readonly ConfigProblem[] {
  if (names?.length !== 0) return impossibleNamespaces(names ?? [], rule);
  const message =
    'is empty, so the rule applies in every namespace; list the namespaces, or remove the key if you mean all of them';
  return [{ path: [...rule, 'namespaces'], message }];
}

function impossibleNamespaces(names: readonly string[], section: KeyPath): readonly ConfigProblem[] {
  const message = 'matches no namespace; write each name in full and in lower case, without patterns';
  return names.flatMap((name, index) =>
    /^[a-z0-9-]+$/.test(name) ? [] : [{ path: [...section, 'namespaces', index], message }],
  );
}

/** Errors for settings that conflict with an explicit `alongsideKubelet: act`. */
export function actProblems({ profile, eviction }: NodeQosDocument): readonly ConfigProblem[] {
  if (eviction.alongsideKubelet !== 'act') return [];
  const problems: ConfigProblem[] = [];
  const path = ['eviction', 'alongsideKubelet'];
  if (eviction.thresholds === undefined && profile !== 'protect') {
    const message =
      'act needs its own thresholds, so that nodeqos and the kubelet do not both evict at the same point; set profile: protect or eviction.thresholds, or use observe';
    problems.push({ path, message });
  }
  if (eviction.evictor === 'cgroup') {
    const message =
      'act needs an evictor other than cgroup, since a kubelet restarts pods killed that way; set eviction.evictor: api, or use observe';
    problems.push({ path, message });
  }
  return problems;
}

/** Settings that work badly with `alongsideKubelet: act`. They are only warnings, so that existing configurations still start. */
export function actWarnings({ eviction, pods }: NodeQosDocument): readonly ConfigProblem[] {
  if (eviction.alongsideKubelet !== 'act') return [];
  const harm = 'the kubelet restarts containers that are stopped through the runtime, so a leak comes back';
  if (eviction.evictor === 'cri') return [{ path: ['eviction', 'evictor'], message: `${harm}; write api` }];
  const message = `selects the cri evictor, but ${harm}; write api`;
  return eviction.evictor === 'auto' && pods.source.startsWith('cri:')
    ? [{ path: ['pods', 'source'], message }]
    : [];
}

function crossProblems({ forecast, loop, kubelet }: NodeQosDocument): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  if ((kubelet.clientCertificateFile === undefined) !== (kubelet.clientKeyFile === undefined)) {
    const has = kubelet.clientKeyFile === undefined ? 'clientCertificateFile' : 'clientKeyFile';
    const missing = kubelet.clientKeyFile === undefined ? 'clientKeyFile' : 'clientCertificateFile';
    problems.push({
      path: ['kubelet', has],
      message: `has no effect without kubelet.${missing}; set both or neither`,
    });
  }
  if (forecast.announce && !forecastHasTicks({ forecast, loop })) {
    const message =
      'a forecast needs at least six ticks within forecast.window; lengthen the window or lower loop.interval';
    problems.push({ path: ['forecast', 'announce'], message });
  }
  if (loop.minInterval > loop.interval) {
    const message = 'must not be longer than loop.interval; adjust one of them';
    problems.push({ path: ['loop', 'minInterval'], message, cause: ['loop', 'interval'] });
  }
  return problems;
}

function lookaheadProblems({ eviction, loop, stats }: NodeQosDocument): readonly ConfigProblem[] {
  const path = ['eviction', 'lookahead'];
  if (eviction.lookahead === 0) return [];
  if (eviction.availability !== 'honest') {
    const message =
      'needs eviction.availability: honest, so that no pod is evicted early while page cache can be reclaimed; set that or write 0s';
    return [{ path, message }];
  }
  if (stats.source !== 'cgroup') {
    return [
      {
        path,
        message:
          "needs stats.source: cgroup, since the kubelet's summary is updated too rarely to track a leak; set that or write 0s",
      },
    ];
  }
  const message =
    'must be at least three times loop.minInterval, since it takes three ticks to detect a leak; adjust one of them';
  return eviction.lookahead < 3 * loop.minInterval ? [{ path, message }] : [];
}

function taintProblems({ eviction, taints }: NodeQosDocument): readonly ConfigProblem[] {
  const { evict, node, extra } = taints;
  const path = ['taints', 'evict'];
  const problems: ConfigProblem[] = [];
  if (evict && node === undefined && extra.length === 0) {
    const message = "needs the node's taints; set taints.node or taints.extra";
    problems.push({ path, message });
  }
  if (evict && !eviction.enabled) {
    const message = 'has no effect while eviction.enabled is false; enable eviction or set this to false';
    problems.push({ path, message });
  }
  extra.forEach(({ key }, index) => {
    if (extra.findIndex((other) => other.key === key) === index) return;
    const message = `the taint ${key}:NoExecute appears twice; remove one`;
    problems.push({ path: ['taints', 'extra', index], message });
  });
  return problems;
}
