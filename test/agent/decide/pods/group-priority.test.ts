import { describe, expect, it } from 'vitest';
import {
  effectiveGroup,
  podGroupWarnings,
  rankingPriority,
  resolvedGroup,
  withGroupPriority,
} from '#agent/decide/pods/group-priority.ts';
import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import type { CompositePodGroup, PodGroup } from '#agent/model/cluster.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { memoryPod, rankOf } from '#test/fakes/eviction/ranking.ts';

const group = (stated: Partial<PodGroup>): PodGroup => ({
  kind: 'PodGroup',
  namespace: 'shop',
  name: 'job',
  ...stated,
});
const CLASSES = [
  { name: 'usual', value: 100, globalDefault: true },
  { name: 'high', value: 5, globalDefault: false },
];
const told = (stated: Partial<PodGroup>, classes = CLASSES) => {
  const { value, warnings } = resolvedGroup(group(stated), classes);
  return [value.priority, value.priorityClassName, warnings.map(({ code, message }) => [code, message])];
};

it('a group without a priority gets the global default, with a warning', () => {
  expect(told({})).toEqual([
    100,
    'usual',
    [
      [
        'priority-by-default',
        'PodGroup shop/job: it states no priority, so that of the global default counts (100, PriorityClass usual), as admission gives it',
      ],
    ],
  ]);
});

it.each<readonly [string, Partial<PodGroup>, typeof CLASSES, readonly unknown[]]>([
  ['from its class', { priorityClassName: 'high' }, CLASSES, [5, 'high', []]],
  ['that is set explicitly', { priority: 7 }, CLASSES, [7, undefined, []]],
  ['of 0 without a global default', {}, CLASSES.slice(1), [0, undefined, []]],
  ['at the allowed maximum', { priority: 2_000_001_000 }, [], [2_000_001_000, undefined, []]],
])("a group's priority %s gives no warning", (_, stated, classes, expected) => {
  expect(told(stated, classes)).toEqual(expected);
});

it("a group priority above the API's maximum is used, with a warning", () => {
  expect(told({ priority: 2_000_001_001 })).toEqual([
    2_000_001_001,
    undefined,
    [
      [
        'group-priority-too-high',
        'PodGroup shop/job: its priority is 2000001001, and the API allows at most 2000001000 for a group; it counts as it is stated',
      ],
    ],
  ]);
});

it('a group that names a missing PriorityClass gives a warning', () => {
  expect(told({ priorityClassName: 'low' })).toEqual([
    undefined,
    'low',
    [
      [
        'priority-not-admitted',
        'PodGroup shop/job: the API would not admit it, because there is no PriorityClass low; the plan uses its spec',
      ],
    ],
  ]);
});

const WORKERS: PodGroup = {
  kind: 'PodGroup',
  namespace: 'ml',
  name: 'workers',
  parent: 'job',
  priority: 5,
};
const LONE: PodGroup = { ...WORKERS, name: 'lone', parent: 'gone', priority: 6 };
const NUMBERLESS: PodGroup = {
  kind: 'PodGroup',
  namespace: 'ml',
  name: 'numberless',
};
const JOB: CompositePodGroup = {
  kind: 'CompositePodGroup',
  namespace: 'ml',
  name: 'job',
  priority: 100,
};
const TREE = new GroupTree({ podGroups: [WORKERS, LONE, NUMBERLESS], compositePodGroups: [JOB] });

function member(podGroupName: string | undefined, priority?: number, namespace = 'ml'): Pod {
  const pod = podOf({ name: 'a', metadata: { namespace, uid: 'a' } });
  return {
    ...pod,
    ...(podGroupName === undefined ? {} : { podGroupName }),
    ...(priority === undefined ? {} : { priority }),
  };
}

describe('the group priority of a pod', () => {
  it.each<[string, Pod, Pod['group']]>([
    [
      'the priority of the root group, with the names of both groups',
      member('workers', 1),
      { name: 'ml/workers', root: 'ml/job', priority: 100 },
    ],
    [
      'that of its own group if the parent group is missing',
      member('lone', 1),
      { name: 'ml/lone', root: 'ml/lone', priority: 6 },
    ],
    [
      '0 if its group has no priority',
      member('numberless', 9),
      { name: 'ml/numberless', root: 'ml/numberless', priority: 0 },
    ],
    ['unset if it is in no group', member(undefined, 3), undefined],
    ['unset if its group is missing', member('other', 3), undefined],
    ['unset if the group is in another namespace', member('workers', 3, 'web'), undefined],
  ])('is %s', (_what, pod, group) => {
    const standing = withGroupPriority(pod, TREE);
    expect(standing.group).toEqual(group);
    expect(standing === pod).toBe(group === undefined);
  });
});

describe('the priority that a ranking uses', () => {
  const pod = withGroupPriority(member('workers', 1), TREE);
  it.each([
    ['count', 'nodeqos', 100],
    ['count', 'kubelet', 1],
    ['ignore', 'nodeqos', 1],
    ['ignore', 'kubelet', 1],
  ] as const)('for a pod in a group, with groups: %s in %s mode, is %s', (groups, compat, priority) => {
    expect(rankingPriority(pod, { groups, compat })).toBe(priority);
    expect(effectiveGroup(pod, { groups, compat }) !== undefined).toBe(priority === 100);
  });
  it("is the pod's own if it is in no group, and 0 if it has none", () => {
    expect(rankingPriority(member(undefined, 4), { groups: 'count', compat: 'nodeqos' })).toBe(4);
    expect(rankingPriority(member(undefined), { groups: 'count', compat: 'nodeqos' })).toBe(0);
  });
});

describe('groups that are missing', () => {
  const COUNT = { groups: 'count', compat: 'nodeqos' } as const;
  const told = (pods: readonly Pod[], rules: Parameters<typeof podGroupWarnings>[1] = COUNT) =>
    podGroupWarnings(pods, rules).map(({ code, message }) => [code, message]);
  it('are reported, each once', () => {
    expect(told([member('x')])).toEqual([
      [
        'group-not-known',
        '1 pod is in groups that are missing from the input (ml/x), so that their own priority counts; add the PodGroup objects',
      ],
    ]);
    expect(told([member('b'), member('a'), member('b')])[0]?.[1]).toContain(
      '3 pods are in groups that are missing from the input (ml/a, ml/b), so',
    );
  });
  it('are listed by name up to five, and then counted', () => {
    const pods = ['g', 'f', 'e', 'd', 'c', 'b', 'a'].map((name) => member(name));
    expect(told(pods)[0]?.[1]).toContain('(ml/a, ml/b, ml/c, ml/d, ml/e and 2 more)');
    expect(told(pods.slice(2))[0]?.[1]).toContain('(ml/a, ml/b, ml/c, ml/d, ml/e)');
  });
  it('are not reported if none is missing, or if groups are ignored', () => {
    expect(told([withGroupPriority(member('workers'), TREE), member(undefined)])).toEqual([]);
    expect(told([member('x')], { ...COUNT, groups: 'ignore' })).toEqual([]);
    expect(told([member('x')], { ...COUNT, compat: 'kubelet' })).toEqual([]);
  });
});

describe('a ranking of pods in groups', () => {
  const group = { name: 'ml/workers', root: 'ml/job', priority: 100 };
  const pods = [
    memoryPod('low', 50, { priority: 1, group }),
    memoryPod('mid', 40, { priority: 50 }),
    memoryPod('high', 30, { priority: 200, group: { ...group, root: 'ml/workers', priority: 10 } }),
  ];
  const order = (groups: 'ignore' | 'count', compat: 'nodeqos' | 'kubelet' = 'nodeqos') =>
    rankOf(pods, 'memory.available', { groups, compat });
  it("uses the group's priority if groups count, and names both the group and the pod's own priority", () => {
    expect(
      order('count').map(({ name, priority, group, ownPriority }) => [name, priority, group, ownPriority]),
    ).toEqual([
      ['high', 10, 'ml/workers', 200],
      ['mid', 50, undefined, undefined],
      ['low', 100, 'ml/workers', 1],
    ]);
    expect(order('count').map(({ why }) => why)).toEqual([
      'uses 30Mi and has no request; priority 10 of its group ml/workers (its own is 200); first to be evicted',
      'uses 40Mi and has no request; priority 50; second to be evicted',
      'uses 50Mi and has no request; priority 100 of its group ml/job (its own is 1); third to be evicted',
    ]);
  });
  it.each([
    ['ignore', 'nodeqos'],
    ['count', 'kubelet'],
  ] as const)(
    "uses the pods' own priorities and omits groups, with groups: %s in %s mode",
    (groups, compat) => {
      expect(order(groups, compat).map(({ name }) => name)).toEqual(['low', 'mid', 'high']);
      expect(order(groups, compat).some((entry) => 'group' in entry || 'ownPriority' in entry)).toBe(false);
    },
  );
});

describe('a group hierarchy', () => {
  const chain = (levels: number, top?: string): GroupTree => {
    const names = Array.from({ length: levels - 1 }, (_, level) => `c${level}`);
    const composite = (name: string, level: number): CompositePodGroup => {
      const parent = names[level + 1] ?? top;
      return {
        kind: 'CompositePodGroup',
        namespace: 'ml',
        name,
        priority: 10 * (level + 1),
        ...(parent === undefined ? {} : { parent }),
      };
    };
    const leaf: PodGroup = { ...WORKERS, parent: 'c0' };
    return new GroupTree({ podGroups: [leaf], compositePodGroups: names.map(composite) });
  };
  const told = (tree: GroupTree) => {
    const pods = [withGroupPriority(member('workers'), tree), withGroupPriority(member('workers'), tree)];
    return podGroupWarnings(pods, { groups: 'count', compat: 'nodeqos' });
  };

  it('of the maximum depth resolves to its root without a warning', () => {
    expect(withGroupPriority(member('workers'), chain(5)).group).toEqual({
      name: 'ml/workers',
      root: 'ml/c3',
      priority: 40,
    });
    expect(told(chain(5))).toEqual([]);
  });

  it('that is too deep is cut at the maximum depth, with a warning', () => {
    expect(withGroupPriority(member('workers'), chain(6)).group).toEqual({
      name: 'ml/workers',
      root: 'ml/c3',
      priority: 40,
      broken: 'too-deep',
    });
    expect(told(chain(6)).map(({ code, message }) => [code, message])).toEqual([
      [
        'group-hierarchy-broken',
        'the groups above PodGroup ml/workers exceed the 5 levels allowed, so the hierarchy ends at ml/c3, whose priority 40 counts; correct parentCompositePodGroupName',
      ],
    ]);
  });

  it.each([
    ['that is short', chain(3, 'c0'), 'ml/c1', 20],
    ['beyond the levels allowed', chain(9, 'c5'), 'ml/c3', 40],
  ])('gives a warning for a cycle %s', (_what, tree, root, priority) => {
    expect(told(tree)[0]?.message).toBe(
      `the groups above PodGroup ml/workers form a cycle, so the hierarchy ends at ${root}, whose priority ${priority} counts; correct parentCompositePodGroupName`,
    );
  });

  it('with a very long cycle is reported as too deep', () => {
    expect(withGroupPriority(member('workers'), chain(200, 'c100')).group?.broken).toBe('too-deep');
  });

  it('that is broken gives no warning if groups are ignored', () => {
    const pods = [withGroupPriority(member('workers'), chain(5))];
    expect(podGroupWarnings(pods, { groups: 'ignore', compat: 'nodeqos' })).toEqual([]);
    expect(podGroupWarnings(pods, { groups: 'count', compat: 'kubelet' })).toEqual([]);
  });
});
