import { describe, expect, it } from 'vitest';
import { hierarchyWarnings } from '#agent/tools/whatif/rules/group/warnings.ts';
import { SCHEDULER_RULES } from '#agent/tools/whatif/rules/releases.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { compositeNamed, podGroupNamed, podNamed, snapshotOf } from '#test/fakes/cluster/cluster.ts';

const below = (parent: string): PlainRecord => ({ parentCompositePodGroupName: parent });
const member = (name: string, group: string, node?: string): PlainRecord =>
  podNamed(name, {
    spec: { schedulingGroup: { podGroupName: group } },
    ...(node === undefined ? {} : { node }),
  });
const told = (...objects: readonly PlainRecord[]) =>
  hierarchyWarnings(snapshotOf(...objects), SCHEDULER_RULES['1.37']).map(({ code, message }) => [
    code,
    message,
  ]);

/** A group, and composite ones above it, the last of which has a priority. */
const chain = (levels: number): readonly PlainRecord[] => {
  const names = Array.from({ length: levels - 1 }, (_, level) => `c${level}`);
  return [
    podGroupNamed('job', below('c0')),
    ...names.map((name, level) => {
      const parent = names[level + 1];
      return compositeNamed(
        name,
        parent === undefined ? { priority: 100 } : { priority: 3, ...below(parent) },
      );
    }),
  ];
};

describe('groups of pods that may be victims', () => {
  it('get no warning if their hierarchy is complete and of the maximum depth', () => {
    expect(told(...chain(4), member('m', 'job', 'n'))).toEqual([]);
  });

  it('that are nested too deeply get a warning, and the priority of the last allowed level', () => {
    expect(told(...chain(5), member('m', 'job', 'n'))).toEqual([
      [
        'group-hierarchy-broken',
        'the groups above PodGroup default/job exceed the 4 levels allowed, so the hierarchy ends at default/c2, whose priority 3 counts; correct parentCompositePodGroupName',
      ],
    ]);
  });

  it('whose parents form a cycle get a warning, and the priority of the last group before it repeats', () => {
    const round = [compositeNamed('a', { priority: 1, ...below('b') }), compositeNamed('b', below('a'))];
    expect(told(podGroupNamed('job', below('a')), ...round, member('m', 'job', 'n'))).toEqual([
      [
        'group-hierarchy-broken',
        'the groups above PodGroup default/job form a cycle, so the hierarchy ends at default/b, whose priority 0 counts; correct parentCompositePodGroupName',
      ],
    ]);
  });

  it('that are missing are reported, each once and by name', () => {
    expect(told(member('m', 'y', 'n'), member('o', 'x', 'n'), member('p', 'y', 'n'))).toEqual([
      [
        'group-not-in-snapshot',
        'running pods are in groups missing from the snapshot (default/x, default/y), so each is treated as a single pod with its own priority; add the output of: kubectl get podgroups -A -o yaml',
      ],
    ]);
  });

  it('whose parent is missing are reported', () => {
    const groups = [
      podGroupNamed('job', below('a')),
      compositeNamed('a', below('gone')),
      podGroupNamed('solo'),
    ];
    expect(told(...groups, member('m', 'job', 'n'), member('o', 'solo', 'n'))).toEqual([
      [
        'parent-not-in-snapshot',
        'groups of running pods refer to parents missing from the snapshot (CompositePodGroup default/a), so they are treated as root groups; add the output of: kubectl get compositepodgroups -A -o yaml',
      ],
    ]);
  });

  it('are ignored for pending and finished pods', () => {
    const ended = { ...member('o', 'gone', 'n'), status: { phase: 'Succeeded' } };
    expect(told(...chain(5), member('m', 'job'), ended)).toEqual([]);
  });

  it.each([
    ['a group', podGroupNamed, 'PodGroup'],
    ['a composite group', compositeNamed, 'CompositePodGroup'],
  ])(
    'get a warning if %s has the disruption mode all with the policy basic, but not with gang',
    (_what, named, kind) => {
      const spec = (schedulingPolicy: PlainRecord, mode: string): PlainRecord => ({
        schedulingPolicy,
        disruptionMode: { [mode]: {} },
      });
      expect(told(named('job', spec({ basic: {} }, 'all')))).toEqual([
        [
          'mode-without-gang',
          `${kind} default/job: its disruption mode all requires the policy gang, not basic (KEP-5710), so an API server may reject it; the plan uses it as written`,
        ],
      ]);
      expect(told(named('job', spec({ basic: {} }, 'single')))).toEqual([]);
      expect(told(named('job', spec({ gang: { minCount: 1, minGroupCount: 1 } }, 'all')))).toEqual([]);
    },
  );
});
