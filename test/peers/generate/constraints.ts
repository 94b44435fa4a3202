// Features that restrict or rank the nodes of a pod.
import { type CasePod, container, HOSTNAME } from '../case.ts';
import { APPS, type Dice, type Draft, specify, ZONE, ZONES } from './draft.ts';

export const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
export const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';
const TAINT_KEYS = ['old', 'slow', 'example.com/team'];

export function labelSelector(dice: Dice, app: string): object {
  const other = dice.one(APPS.filter((name) => name !== app));
  if (dice.chance(0.55)) return { matchLabels: { app } };
  if (dice.chance(0.1)) return {};
  return dice.one([
    { matchExpressions: [{ key: 'app', operator: 'In', values: [app, other] }] },
    { matchExpressions: [{ key: 'app', operator: 'NotIn', values: [other] }] },
    { matchLabels: { app }, matchExpressions: [{ key: 'canary', operator: 'DoesNotExist' }] },
    { matchExpressions: [{ key: dice.one(['app', 'canary']), operator: 'Exists' }] },
  ]);
}

function podTerm({ dice, app }: Draft): object {
  const topologyKey = dice.one([HOSTNAME, ZONE]);
  if (dice.chance(0.02)) return { topologyKey };
  const namespaces = dice.one([
    { namespaces: ['b'] },
    { namespaces: ['a', 'b'] },
    { namespaceSelector: {} },
    { namespaceSelector: { matchLabels: { team: dice.one(['red', 'blue']) } } },
    { namespaces: ['a'], namespaceSelector: { matchExpressions: [{ key: 'stage', operator: 'Exists' }] } },
  ]);
  return {
    topologyKey,
    labelSelector: labelSelector(dice, dice.one([app, app, ...APPS])),
    ...(dice.chance(0.3) && namespaces),
    ...(dice.chance(0.15) && { [dice.one(['matchLabelKeys', 'mismatchLabelKeys'])]: ['rev'] }),
  };
}

function nodeTerm({ dice, nodes }: Draft): object {
  const operator = dice.one(['In', 'NotIn']);
  return dice.one([
    { matchExpressions: [{ key: ZONE, operator, values: dice.some(ZONES, 1, 2) }] },
    { matchExpressions: [{ key: 'generation', operator: dice.one(['Gt', 'Lt']), values: ['5'] }] },
    { matchFields: [{ key: 'metadata.name', operator, values: [dice.one(nodes).name] }] },
  ]);
}

export function setAffinity(pod: CasePod, kind: string, rules: object): void {
  const affinity = (pod.spec?.['affinity'] ?? {}) as Record<string, object>;
  specify(pod, { affinity: { ...affinity, [kind]: { ...affinity[kind], ...rules } } });
}

function requirePods(draft: Draft, pod: CasePod, kind: string): void {
  setAffinity(pod, kind, { [REQUIRED]: draft.dice.times(1, draft.dice.whole(1, 2), () => podTerm(draft)) });
}

export function affinity(draft: Draft): void {
  requirePods(draft, draft.wanted, 'podAffinity');
}

export function antiAffinity(draft: Draft, pod = draft.wanted): void {
  requirePods(draft, pod, 'podAntiAffinity');
}

export function antiAffinityOfOthers(draft: Draft): void {
  for (const pod of draft.dice.some(draft.running, 1, 3)) antiAffinity(draft, pod);
}

export function nodeAffinity(draft: Draft): void {
  const { dice, wanted } = draft;
  if (dice.chance(0.3)) {
    specify(wanted, { nodeSelector: { [ZONE]: dice.one(draft.nodes).labels?.[ZONE] ?? 'z1' } });
  } else {
    const nodeSelectorTerms = dice.times(1, 2, () => nodeTerm(draft));
    setAffinity(wanted, 'nodeAffinity', { [REQUIRED]: { nodeSelectorTerms } });
  }
}

export function spread({ dice, wanted, app }: Draft, whenUnsatisfiable = 'DoNotSchedule'): void {
  const constraints = dice.some([ZONE, HOSTNAME], 1, dice.whole(1, 2)).map((topologyKey) => ({
    maxSkew: dice.one([1, 1, 1, 2]),
    topologyKey,
    whenUnsatisfiable,
    labelSelector: labelSelector(dice, dice.chance(0.85) ? app : dice.one(APPS)),
    ...(whenUnsatisfiable === 'DoNotSchedule' && dice.chance(0.3) && { minDomains: dice.whole(2, 4) }),
    ...(dice.chance(0.35) && { nodeAffinityPolicy: dice.one(['Honor', 'Ignore', 'Ignore']) }),
    ...(dice.chance(0.35) && { nodeTaintsPolicy: dice.one(['Honor', 'Honor', 'Ignore']) }),
    ...(dice.chance(0.15) && { matchLabelKeys: ['rev'] }),
  }));
  const earlier = (wanted.spec?.['topologySpreadConstraints'] ?? []) as object[];
  specify(wanted, { topologySpreadConstraints: [...earlier, ...constraints] });
}

export function randomTaints(dice: Dice, effectAt: (index: number) => string): readonly object[] {
  return dice
    .some(TAINT_KEYS, 1, dice.whole(1, 3))
    .map((key, index) => ({ key, value: dice.one(['', 'yes', 'yes']), effect: effectAt(index) }));
}

export function randomToleration(dice: Dice, effects: readonly string[]): object {
  const key = dice.one(TAINT_KEYS);
  const effect = dice.one(['', ...effects]);
  return {
    ...dice.one([
      { key, operator: 'Exists' },
      { key, operator: 'Exists' },
      { key, operator: 'Equal', value: dice.one(['yes', 'no']) },
      { key, value: dice.one(['', 'yes']) },
      { operator: 'Exists' },
    ]),
    effect,
    ...(effect === 'NoExecute' &&
      dice.chance(0.7) && { tolerationSeconds: dice.one([-3, 0, 1, 30, 300, 600, 86_400]) }),
  };
}

export function taints(
  { dice, nodes, wanted }: Draft,
  effects = ['NoSchedule', 'NoSchedule', 'NoExecute', 'PreferNoSchedule'],
): void {
  for (const node of dice.some(nodes, 1, 2)) {
    specify(
      node,
      dice.chance(0.1) ? { unschedulable: true } : { taints: randomTaints(dice, () => dice.one(effects)) },
    );
  }
  specify(wanted, { tolerations: dice.times(0, 3, () => randomToleration(dice, effects)) });
}

/** No two pods of a node hold the same port: no kubelet would admit the second. */
export function hostPorts(draft: Draft): void {
  const { dice } = draft;
  const listen = (pod: CasePod, numbers: readonly number[]): void => {
    const ports = numbers.map((hostPort) => ({
      hostPort,
      containerPort: hostPort,
      ...(dice.chance(0.15) && { protocol: 'UDP' }),
      ...(dice.chance(0.4) && { hostIP: dice.one(['0.0.0.0', '192.0.2.1', '192.0.2.2']) }),
    }));
    const init = { ...container('init', {}), ports, ...(dice.chance(0.7) && { restartPolicy: 'Always' }) };
    specify(
      pod,
      dice.chance(0.15)
        ? { initContainers: [init] }
        : { containers: [{ ...container('c', pod.requests), ports }] },
    );
  };
  for (const { name } of draft.nodes) {
    for (const [index, pod] of dice.some(draft.podsOn(name), 1, 2).entries()) listen(pod, [8080 + index]);
  }
  listen(draft.wanted, dice.one([[8080], [8080], [8081], [8080, 8081]]));
}

export function preferredNodes(draft: Draft): void {
  const terms = draft.dice.times(1, 3, () => ({
    weight: draft.dice.whole(1, 100),
    preference: nodeTerm(draft),
  }));
  setAffinity(draft.wanted, 'nodeAffinity', { [PREFERRED]: terms });
}

export function preferredPods(draft: Draft, pod = draft.wanted): void {
  const { dice } = draft;
  for (const kind of dice.some(['podAffinity', 'podAntiAffinity'], 1, 2)) {
    const terms = dice.times(1, 2, () => ({ weight: dice.whole(1, 100), podAffinityTerm: podTerm(draft) }));
    setAffinity(pod, kind, { [PREFERRED]: terms });
  }
}

/** The required affinity of a running pod also counts as a preference. */
export function preferencesOfOthers(draft: Draft): void {
  for (const pod of draft.dice.some(draft.running, 1, 3)) {
    if (draft.dice.chance(0.3)) requirePods(draft, pod, 'podAffinity');
    else preferredPods(draft, pod);
  }
}

export function softSpread(draft: Draft): void {
  spread(draft, 'ScheduleAnyway');
}

export function softTaints(draft: Draft): void {
  taints(draft, ['PreferNoSchedule']);
}

export function pulledImages({ dice, nodes }: Draft): void {
  const images = [{ names: ['x:latest'], sizeBytes: dice.whole(10, 1500) * 1e6 }];
  for (const node of dice.some(nodes, 1, 2)) node.status = { images };
}

/** The scheduler spreads the pods of a Service by default. */
export function service({ objects, app }: Draft): void {
  const spec = { clusterIP: 'None', selector: { app } };
  objects.push({ apiVersion: 'v1', kind: 'Service', metadata: { namespace: 'a', name: app }, spec });
}
