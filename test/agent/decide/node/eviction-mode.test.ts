import { describe, expect, it } from 'vitest';
import {
  type ChosenEvictor,
  chooseEvictor,
  type EvictionMode,
  type EvictionModeInputs,
  evictionMode,
} from '#agent/decide/node/eviction-mode.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

const KUBELET = 'process 812 is a kubelet';

const EVICTION: NodeQosSettings['eviction'] = {
  enabled: true,
  alongsideKubelet: 'observe',
  evictor: 'auto',
  availability: 'kubelet',
  swap: 'ignore',
  stall: { share: 0.1, durationMs: 5000 },
  lookaheadMs: 0,
  budgetRefused: 'pass-over',
  unmeasured: 'skip',
  withinRequests: 'last',
  limits: { perMinute: 60, perHour: 300, perOwner: 5, ownerWindowMs: 600_000 },
  groups: 'ignore',
  protected: { namespaces: [], labels: new Map() },
  backOffMs: 60_000,
};

/** Enforcing, without a kubelet, by cgroups. */
function standing(parts: {
  readonly eviction?: Partial<NodeQosSettings['eviction']>;
  readonly mode?: EvictionModeInputs['mode'];
  readonly kubelet?: string;
  readonly evictor?: ChosenEvictor;
}): EvictionMode {
  return evictionMode({
    eviction: { ...EVICTION, ...parts.eviction },
    mode: parts.mode ?? 'enforce',
    kubelet: parts.kubelet,
    evictor: parts.evictor ?? { name: 'cgroup' },
  });
}

const API_ONLY = `${KUBELET}, so pods can only be evicted through the API server`;
const BY_PROFILE = { alongsideKubelet: 'act', actsByProfile: true } as const;

describe('evictions', () => {
  it.each<[string, Parameters<typeof standing>[0], EvictionMode]>([
    ['are on where nodeqos enforces alone', {}, { evictions: 'on' }],
    [
      'are on without a kubelet, whatever alongsideKubelet says',
      { eviction: { alongsideKubelet: 'act' } },
      { evictions: 'on' },
    ],
    [
      'are off if eviction.enabled is false, whatever else is set',
      { eviction: { enabled: false, alongsideKubelet: 'act' }, mode: 'dry-run', kubelet: KUBELET },
      { evictions: 'off', because: 'eviction.enabled is false' },
    ],
    ['are dry in dry-run', { mode: 'dry-run' }, { evictions: 'dry', because: 'the mode is dry-run' }],
    [
      'are dry with the dry evictor',
      { evictor: { name: 'dry' } },
      { evictions: 'dry', because: 'eviction.evictor is dry' },
    ],
    [
      'are dry while the evictor is not yet known',
      { evictor: { name: 'dry', unavailable: 'not known yet' } },
      { evictions: 'dry', because: 'not known yet' },
    ],
    [
      'are dry if the evictor is unavailable',
      { evictor: { name: 'cri', unavailable: 'no cri here' } },
      { evictions: 'dry', because: 'no cri here' },
    ],
    [
      'are dry beside a kubelet',
      { kubelet: KUBELET },
      {
        evictions: 'dry',
        because: `${KUBELET}, which evicts by itself (eviction.alongsideKubelet: observe)`,
      },
    ],
    [
      'are dry beside a kubelet in dry-run, with the mode given as the reason',
      { kubelet: KUBELET, mode: 'dry-run' },
      { evictions: 'dry', because: 'the mode is dry-run' },
    ],
    [
      'are on beside a kubelet with their own thresholds and the api evictor',
      {
        kubelet: KUBELET,
        eviction: { alongsideKubelet: 'act', thresholds: [] },
        evictor: { name: 'api' },
      },
      { evictions: 'on' },
    ],
    [
      'are on beside a kubelet if the profile enables them and the evictor is api',
      { kubelet: KUBELET, eviction: BY_PROFILE, evictor: { name: 'api' } },
      { evictions: 'on' },
    ],
    [
      'are dry if the profile enables them beside a kubelet with the cgroup evictor',
      { kubelet: KUBELET, eviction: { ...BY_PROFILE, evictor: 'cgroup' } },
      { evictions: 'dry', because: `${API_ONLY}; delete eviction.evictor: cgroup` },
    ],
    [
      'are dry if the profile enables them beside a kubelet with the cri evictor',
      { kubelet: KUBELET, eviction: { ...BY_PROFILE, evictor: 'cri' }, evictor: { name: 'cri' } },
      { evictions: 'dry', because: `${API_ONLY}; delete eviction.evictor: cri` },
    ],
    [
      'are on with the cgroup evictor if the profile enables them and there is no kubelet',
      { eviction: BY_PROFILE },
      { evictions: 'on' },
    ],
    [
      'are dry, with a remedy, if act is left with the cgroup evictor',
      { kubelet: KUBELET, eviction: { alongsideKubelet: 'act', thresholds: [] } },
      {
        evictions: 'dry',
        because: `${API_ONLY}; they are read from files now, so start the API server, or set pods.source: api`,
      },
    ],
    [
      'are dry beside a kubelet with the dry evictor',
      {
        kubelet: KUBELET,
        eviction: { alongsideKubelet: 'act', thresholds: [] },
        evictor: { name: 'dry' },
      },
      { evictions: 'dry', because: 'eviction.evictor is dry' },
    ],
    [
      'are dry beside a kubelet if the evictor is unavailable',
      {
        kubelet: KUBELET,
        eviction: { alongsideKubelet: 'act', thresholds: [] },
        evictor: chooseEvictor('api', 'api', { api: 'no api here' }),
      },
      { evictions: 'dry', because: `${API_ONLY}; no api here` },
    ],
  ])('%s', (_, parts, expected) => {
    expect(standing(parts)).toEqual(expected);
  });
});

describe('the evictor', () => {
  const NOT_KNOWN = 'the pod source is not known yet, so no evictor is chosen';
  it.each<[Parameters<typeof chooseEvictor>, ChosenEvictor]>([
    [['auto', 'auto', {}], { name: 'cgroup' }],
    [['auto', 'file:/etc/pods.yaml', {}], { name: 'cgroup' }],
    [['auto', 'dir:/etc/kubernetes/manifests', {}], { name: 'cgroup' }],
    [['auto', 'api.yaml', {}], { name: 'cgroup' }],
    [['auto', 'crio.yaml', {}], { name: 'cgroup' }],
    [['auto', 'kubelet.yaml', {}], { name: 'cgroup' }],
    [['auto', 'api', {}], { name: 'api' }],
    [['auto', 'kubelet:https://localhost:10250', {}], { name: 'api' }],
    [['auto', 'cri:/run/containerd/containerd.sock', {}], { name: 'cri' }],
    [['auto', undefined, {}], { name: 'dry', unavailable: NOT_KNOWN }],
    [['cgroup', 'api', { api: 'no server' }], { name: 'cgroup' }],
    [['cri', undefined, {}], { name: 'cri' }],
    [['dry', 'api', { api: 'no server' }], { name: 'dry' }],
    [['auto', 'api', { cri: 'no socket' }], { name: 'api' }],
    [
      ['auto', 'api', { api: 'no server' }],
      { name: 'api', ...missing('api', ' for pods from api', 'no server') },
    ],
    [
      ['auto', 'cri:/x.sock', { cri: 'no socket' }],
      { name: 'cri', ...missing('cri', ' for pods from cri:/x.sock', 'no socket') },
    ],
    [['cri', 'auto', { cri: 'no socket' }], { name: 'cri', ...missing('cri', '', 'no socket') }],
    [['api', undefined, { api: 'no server' }], { name: 'api', ...missing('api', '', 'no server') }],
  ])(
    'is chosen from the setting, the pod source and the unavailable evictors: %j',
    ([setting, source, unavailableReasons], expected) => {
      expect(chooseEvictor(setting, source, unavailableReasons)).toEqual(expected);
    },
  );

  it('is api for pods from the API if no evictor is reported unavailable', () => {
    expect(chooseEvictor('auto', 'api')).toEqual({ name: 'api' });
  });

  function missing(name: string, from: string, reason: string): object {
    const unavailable =
      `the evictor ${name}${from} is unavailable (${reason}), so evictions are dry-run only` +
      (name === 'cri' ? '; a host without a kubelet can use eviction.evictor: cgroup' : '');
    return { reason, unavailable };
  }
});
