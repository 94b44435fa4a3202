import { describe, expect, it } from 'vitest';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import type { PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  type ClusterPodParts,
  nodeNamed,
  planFor,
  podGroupNamed,
  podNamed,
  snapshotOf,
} from '#test/fakes/cluster/cluster.ts';

const running = (name: string, parts: ClusterPodParts = {}): PlainRecord =>
  podNamed(name, { node: 'n', labels: { app: name }, ...parts });
const inGroup = (podGroupName: string, spec = {}): ClusterPodParts => ({
  spec: { schedulingGroup: { podGroupName }, ...spec },
});
const whole = (name: string): PlainRecord => podGroupNamed(name, { disruptionMode: { all: {} } });
const node = nodeNamed('n', { labels: { zone: 'a' } });
const planWith = (...objects: readonly PlainRecord[]): PreemptionPlan =>
  planFor(snapshotOf(node, podNamed('p', { priority: 'high', labels: { app: 'p' } }), ...objects));
const avoiding = (app: string, more: PlainRecord = {}): PlainRecord => ({
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: 'zone', labelSelector: { matchLabels: { app } }, ...more },
      ],
    },
  },
});

describe('the criterion that chose a victim', () => {
  it.each<readonly [string, readonly PlainRecord[], string]>([
    ['room', [running('v', { requests: 'XL' })], 'cpu: 200m requested, 0 free'],
    ['conflict', [running('v', { spec: avoiding('p') })], 'keeps the pod out of zone=a'],
    ['priority', [running('v'), running('w', { priority: 1 })], 'its priority 1 is higher'],
    [
      'budget',
      [running('v', { priority: 1 }), running('w'), budgetFor('b', { app: 'w' }, 0)],
      'a disruption budget protects it',
    ],
    ['group', [running('v'), running('w', inGroup('g')), whole('g')], 'a group comes before a single pod'],
    [
      'size',
      [
        running('v', inGroup('f')),
        running('w', inGroup('g')),
        running('x', { ...inGroup('g'), node: 'm' }),
        whole('f'),
        whole('g'),
      ],
      '2 pods, compared with 1',
    ],
    ['start', [running('v', { startedAt: 2 }), running('w', { startedAt: 1 })], 'it started earlier'],
    ['tie', [running('v'), running('u')], 'the scheduler may pick either'],
  ])('%s', (decidedBy, objects, text) => {
    const { victims } = planWith(...objects);
    expect(victims).toMatchObject([{ name: 'v', decidedBy }]);
    expect(victims[0]?.why).toContain(text);
  });

  it.each([
    [{}, 60],
    [avoiding('p'), 900],
  ])('a group member on another node delays the preemptor only if it blocks it (%#)', (spec, seconds) => {
    const plan = planWith(
      whole('g'),
      nodeNamed('m', { labels: { zone: 'a' }, spec: { unschedulable: true } }),
      running('v', { requests: 'XL', ...inGroup('g', { terminationGracePeriodSeconds: 60 }) }),
      running('w', { node: 'm', ...inGroup('g', { terminationGracePeriodSeconds: 900, ...spec }) }),
    );
    expect(plan).toMatchObject({
      roomFreeAfterSeconds: seconds,
      victims: [{ name: 'v' }, { decidedBy: 'whole-group' }],
      featureGates: [{ name: 'GenericWorkload' }],
    });
  });
});

describe('the node of a pod that fits', () => {
  const avoided = nodeNamed('a', { spec: { taints: [{ key: 'old', effect: 'PreferNoSchedule' }] } });

  it('avoids PreferNoSchedule, unless that node is nominated', () => {
    expect(planWith(avoided).reason).toMatch(/fits on n .*PreferNoSchedule/);
    expect(
      planFor(snapshotOf(node, avoided, podNamed('p', { status: { nominatedNodeName: 'a' } }))).nominatedNode,
    ).toBe('a');
  });

  it('is scored by the change in balance from 1.36, and by the balance before that', () => {
    const allocatable = { cpu: '8', memory: '8Gi' };
    const snapshot = snapshotOf(
      nodeNamed('m', { allocatable }),
      nodeNamed('n', { allocatable }),
      running('even', { node: 'm', requests: { cpu: '3', memory: '3Gi' } }),
      running('lopsided', { requests: { cpu: '0', memory: '6Gi' } }),
      podNamed('p', { requests: { cpu: '2', memory: '0' } }),
    );
    // The balance goes from 62 to 75 on n, and from 100 to 87 on m.
    expect(planFor(snapshot)).toMatchObject({
      tiedNodes: [],
      scores: [
        { node: 'n', total: 300 + 50 + 81, legacyTotal: 300 + 50 + 75 },
        { node: 'm', total: 300 + 49 + 68, legacyTotal: 300 + 49 + 87 },
      ],
    });
    expect(planFor(snapshot, '1.36').tiedNodes).toEqual(['m', 'n']);
  });
});

describe('affinity in a manifest', () => {
  const outcome = (term: PlainRecord, ...objects: readonly PlainRecord[]): string =>
    planFor(
      snapshotOf(
        node,
        running('a', { labels: { app: 'a', rev: '1' } }),
        podNamed('p', { labels: { rev: '2' }, spec: avoiding('a', term) }),
        ...objects,
      ),
    ).outcome;

  it('needs a Namespace only for labels other than its name', () => {
    const byTeam = { namespaceSelector: { matchLabels: { team: 'red' } } };
    expect(outcome(byTeam)).toBe('not-known');
    expect(outcome(byTeam, { kind: 'Namespace', metadata: { name: 'default' } })).toBe('not-needed');
    expect(
      outcome({ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } } }),
    ).toBe('no-candidate');
  });

  it('has its label keys merged as the API server would', () => {
    expect(outcome({ matchLabelKeys: ['rev'] })).toBe('not-needed');
    expect(outcome({ mismatchLabelKeys: ['rev'] })).toBe('no-candidate');
  });
});

describe('a toleration that nearly matches', () => {
  it('is named with the part that differs', () => {
    const tainted = nodeNamed('n', {
      spec: { taints: [{ key: 'team', value: 'red', effect: 'NoSchedule' }] },
    });
    const pod = podNamed('p', { spec: { tolerations: [{ key: 'team', value: 'blue' }] } });
    expect(planFor(snapshotOf(tainted, pod)).candidates[0]?.reason).toContain(
      '(the closest toleration differs in value)',
    );
  });
});

describe('a pod is not said to fit', () => {
  it('if it needs a feature that nodes declare', () => {
    const pod = podNamed('p', { spec: { hostNetwork: true, hostUsers: false } });
    expect(planFor(snapshotOf(node, pod))).toMatchObject({
      outcome: 'not-known',
      notModelled: ['declared node features'],
    });
  });

  it('if its StatefulSet will add volume claims', () => {
    const set = {
      kind: 'StatefulSet',
      metadata: { name: 'p' },
      spec: {
        template: { spec: { containers: [{ name: 'c' }] } },
        volumeClaimTemplates: [
          {
            metadata: { name: 'data' },
            spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
          },
        ],
      },
    };
    const { workloads } = readSnapshotTexts([{ file: 'set.json', text: JSON.stringify(set) }]);
    const templates = workloads.map(({ template }) => template);
    expect(planFor({ ...snapshotOf(node), pods: templates })).toMatchObject({
      outcome: 'not-known',
      notModelled: ['volumes'],
    });
  });
});
