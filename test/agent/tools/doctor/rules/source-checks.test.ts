import { describe, expect, it } from 'vitest';
import { doctorReport, firstBlocker } from '#agent/tools/doctor/rules/report.ts';
import { doctorFacts, type FactsChange, settings, toldOf } from '#test/fakes/program/doctor-facts.ts';

const LACKING = { kind: 'lacking', found: '/p is not there', remedy: 'put it there' } as const;
const API: FactsChange = { own: { podsSource: 'api' } };
const NO_API =
  'the evictor api is unavailable (there are no credentials: no api.kubeconfig and no service account), so evictions are dry-run only';

function whyUnavailable(change: FactsChange): string | undefined {
  return firstBlocker(doctorReport(doctorFacts(change)).checks)?.id;
}

describe('the checks of sources and the evictor', () => {
  it.each<[string, string, FactsChange, string]>([
    ['an available pod source', 'pods-source', {}, 'ok: auto: static pods of /etc/kubernetes/manifests'],
    [
      'a missing pod source',
      'pods-source',
      { own: { podsProbe: LACKING } },
      'missing: /p is not there | without pods nothing can be planned, written or evicted | put it there',
    ],
    [
      'auto that finds nothing',
      'pods-source',
      { own: { podsProbe: { kind: 'none', found: 'auto: nothing' } } },
      'warning: auto: nothing | without pods nothing can be planned, written or evicted | set pods.source in nodeqos.yaml, or give --pods to the commands that read pods',
    ],
    ['an available stats source', 'stats-source', {}, 'ok: the cgroup tree'],
    [
      'a missing stats source',
      'stats-source',
      { own: { statsProbe: LACKING } },
      'missing: /p is not there | without usage pods cannot be ranked, and none is evicted | put it there',
    ],
    ['an evictor', 'evictor', {}, 'ok: cgroup'],
    [
      'no evictions',
      'evictor',
      { own: { podsSource: 'api', settings: settings('eviction: {enabled: false}') } },
      'ok: none: eviction.enabled is false',
    ],
    [
      'the api evictor on a host without a kubelet',
      'evictor',
      { own: { settings: settings('eviction: {evictor: api}') } },
      `missing: ${NO_API} | no pod is evicted, however low memory is | this host has no kubelet, so delete eviction.evictor: api, or set eviction.evictor: cgroup`,
    ],
    [
      'the api evictor without credentials, beside a kubelet that evicts',
      'evictor',
      { ...API, kubelet: { alive: 'a kubelet lives' } },
      'ok: none: a kubelet lives, which evicts by itself (eviction.alongsideKubelet: observe)',
    ],
    [
      'the cri evictor without a socket',
      'evictor',
      {
        own: {
          settings: settings('eviction: {evictor: cri}'),
          runtimeError: 'no runtime socket was found',
        },
      },
      'missing: the evictor cri is unavailable (no runtime socket was found), so evictions are dry-run only; a host without a kubelet can use eviction.evictor: cgroup | no pod is evicted, however low memory is | name the socket of the runtime in runtime.endpoint, or set eviction.evictor: cgroup',
    ],
  ])('%s: $1 reports $3', (_, id, change, expected) => {
    expect(toldOf(id, change)).toBe(expected);
  });

  it('show that protect cannot evict beside a kubelet without credentials', () => {
    const change = {
      own: { settings: settings('profile: protect\nmode: enforce') },
      kubelet: { alive: 'a kubelet lives', kubeconfig: '/etc/kubelet.conf' },
    };
    expect(toldOf('mode', change)).toBe('ok: enforce: nodeqos run writes, but evicts no pod');
    expect(toldOf('evictor', change)).toMatch(
      /^warning: none: .* such as the kubelet's \/etc\/kubelet\.conf$/,
    );
  });

  it('are blockers if a source or the evictor is missing', () => {
    expect([
      whyUnavailable({}),
      whyUnavailable({ own: { podsProbe: { kind: 'none', found: 'auto: nothing' } } }),
      whyUnavailable({ own: { podsProbe: LACKING, statsProbe: LACKING } }),
      whyUnavailable({ own: { statsProbe: LACKING } }),
      whyUnavailable(API),
    ]).toEqual([undefined, undefined, 'pods-source', 'stats-source', 'evictor']);
  });

  it('disable only the features that need the missing source', () => {
    const works = (change: FactsChange): readonly string[] =>
      ['memory-qos-plan', 'eviction-signals'].map((id) => toldOf(id, change).replace(/^yes: .*/, 'yes'));
    expect(works({ own: { podsProbe: LACKING } })).toEqual([
      'no: Source of pods: /p is not there',
      'no: Source of pods: /p is not there',
    ]);
    expect(works({ own: { statsProbe: LACKING } })).toEqual(['yes', 'no: Source of usage: /p is not there']);
    expect(works(API)).toEqual(['yes', 'yes']);
  });
});
