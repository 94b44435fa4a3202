import type { SchedulerRelease } from '#agent/tools/whatif/rules/releases.ts';
import type { CaseCluster } from '../case.ts';
import { chartCase, hookedChartCase } from './charts.ts';
import {
  affinity,
  antiAffinity,
  antiAffinityOfOthers,
  hostPorts,
  nodeAffinity,
  preferencesOfOthers,
  preferredNodes,
  preferredPods,
  pulledImages,
  randomTaints,
  randomToleration,
  service,
  softSpread,
  softTaints,
  spread,
  taints,
} from './constraints.ts';
import { deviceClaims } from './devices.ts';
import { Dice, Draft } from './draft.ts';
import {
  differentSizes,
  equalStarts,
  GROUP,
  GroupDraft,
  invalidHierarchy,
  memberAffinity,
  memberPorts,
  memberSpread,
  neverPreemptingGroup,
  nominatedMembers,
  otherPendingPods,
  repellingPods,
  runningMembers,
  type Shape,
  victimGroups,
} from './groups.ts';
import {
  budgets,
  deferredResize,
  endingPods,
  equalPods,
  neverPreempts,
  nominatedNeighbour,
  otherNomination,
  ownNomination,
  queuedPods,
  resizePreemptionPolicy,
  resizes,
  resizingNeighbours,
  terminatingNeighbour,
  withoutRequests,
} from './pod-states.ts';
import { templateCase } from './templates.ts';
import { exclusiveVolume, unboundClaims, volumeLimits, zonalVolume } from './volumes.ts';
import { type WorkloadCluster, workloadCase } from './workloads.ts';

type Feature<D = Draft> = (draft: D) => void;

/** Adds one to three of the `main` features, and each of the `extra` ones with its probability. */
function mix<D extends Draft>(
  draft: D,
  main: readonly Feature<D>[],
  extra: readonly (readonly [number, Feature<D>])[],
): CaseCluster {
  for (const feature of draft.dice.some(main, 1, 3)) feature(draft);
  for (const [probability, feature] of extra) {
    if (draft.dice.chance(probability)) feature(draft);
  }
  return draft.finish();
}

/** A kind of random case. */
export interface Family {
  readonly name: string;
  readonly peer: 'scheduler' | 'group-scheduler' | 'controllers' | 'revisions' | 'taint-controller';
  /** The number of cases in a full run. */
  readonly fullCount: number;
  /** The same by default, if a share of those would take too long. The ordinary tests replay recorded ones. */
  readonly shortCount?: number;
  /** The oldest release that has what the family is about. */
  readonly since?: SchedulerRelease;
  readonly generate: (dice: Dice, release: SchedulerRelease) => Question;
}

interface Question extends WorkloadCluster {
  /** The root group that is asked about, instead of a pod. */
  readonly group?: string;
}

function groupFamily(
  name: string,
  fullCount: number,
  shape: Shape,
  main: readonly (readonly [number, Feature<GroupDraft>])[] = [],
): Family {
  const generate: Family['generate'] = (dice, release) => ({
    group: GROUP,
    ...mix(
      new GroupDraft(dice, release, shape),
      [],
      [
        [0.4, differentSizes],
        [0.2, runningMembers],
        ...main,
        [
          0.4,
          (draft) => {
            victimGroups(draft, release);
          },
        ],
        [0.3, budgets],
        [0.15, equalStarts],
        [0.08, nominatedMembers],
        [0.03, neverPreemptingGroup],
      ],
    ),
  });
  return { name, peer: 'group-scheduler', since: '1.37', fullCount, generate };
}

export const FAMILIES: readonly Family[] = [
  {
    name: 'constraints',
    peer: 'scheduler',
    fullCount: 1000,
    generate: (dice) =>
      mix(
        new Draft(dice, { nodes: [2, 4], podsPerNode: [0, 3], fullShare: 0.45 }),
        [affinity, antiAffinity, antiAffinityOfOthers, spread, hostPorts],
        [
          [0.35, taints],
          [0.15, nodeAffinity],
          [0.15, endingPods],
          [0.12, equalPods],
          [0.08, ownNomination],
          [0.05, budgets],
          [0.02, neverPreempts],
        ],
      ),
  },
  {
    name: 'budgets',
    peer: 'scheduler',
    fullCount: 300,
    generate: (dice) =>
      mix(
        new Draft(dice, { nodes: [1, 2], podsPerNode: [3, 6], fullShare: 1 }),
        [budgets],
        [
          [0.1, equalPods],
          [0.1, endingPods],
        ],
      ),
  },
  {
    name: 'resize',
    peer: 'scheduler',
    fullCount: 300,
    generate: (dice) =>
      mix(new Draft(dice, { nodes: [1, 3], podsPerNode: [1, 3], fullShare: 0.5 }), [resizes], []),
  },
  {
    name: 'volumes',
    peer: 'scheduler',
    fullCount: 100,
    generate: (dice) =>
      mix(
        new Draft(dice, { nodes: [2, 3], podsPerNode: [1, 3], fullShare: 0.25 }),
        [zonalVolume, exclusiveVolume, volumeLimits],
        [
          [0.15, antiAffinity],
          [0.15, spread],
        ],
      ),
  },
  {
    name: 'claims',
    peer: 'scheduler',
    fullCount: 150,
    generate: (dice) =>
      mix(
        new Draft(dice, { nodes: [2, 4], podsPerNode: [0, 1], fullShare: 0.25 }),
        [dice.one([unboundClaims, deviceClaims])],
        [],
      ),
  },
  {
    name: 'preferences',
    peer: 'scheduler',
    fullCount: 150,
    generate: (dice) =>
      mix(
        new Draft(dice, { nodes: [3, 5], podsPerNode: [0, 2], fullShare: 0.05 }),
        [preferredNodes, preferredPods, preferencesOfOthers, softSpread, softTaints],
        [
          [0.2, withoutRequests],
          [0.15, pulledImages],
          [0.15, service],
          [0.1, nodeAffinity],
          [0.1, endingPods],
        ],
      ),
  },
  {
    name: 'queue',
    peer: 'scheduler',
    fullCount: 150,
    generate: (dice) =>
      mix(
        new Draft(dice, { nodes: [1, 3], podsPerNode: [1, 3], fullShare: 0.4 }),
        [dice.one([queuedPods, queuedPods, otherNomination])],
        [
          [0.2, antiAffinity],
          [0.15, affinity],
          [0.1, ownNomination],
        ],
      ),
  },
  {
    name: 'beside-groups',
    peer: 'group-scheduler',
    since: '1.37',
    fullCount: 100,
    generate: (dice, release) =>
      mix(
        new Draft(dice, { nodes: [2, 4], podsPerNode: [2, 4], fullShare: 0.95 }),
        [
          (draft) => {
            victimGroups(draft, release);
          },
        ],
        [
          [0.35, budgets],
          [0.2, antiAffinity],
          [0.15, spread],
          [0.15, equalStarts],
        ],
      ),
  },
  {
    name: 'deferred-resize',
    peer: 'group-scheduler',
    since: '1.38',
    fullCount: 100,
    generate: (dice, release) =>
      mix(
        new Draft(dice, { nodes: [1, 2], podsPerNode: [2, 4], fullShare: 0.9 }),
        [deferredResize],
        [
          [
            0.3,
            (draft) => {
              victimGroups(draft, release);
            },
          ],
          [0.3, resizingNeighbours],
          [0.15, terminatingNeighbour],
          [0.2, nominatedNeighbour],
          [0.3, budgets],
          [0.15, antiAffinity],
          [0.1, equalStarts],
          [0.12, resizePreemptionPolicy],
          [0.06, neverPreempts],
        ],
      ),
  },
  groupFamily('gangs', 80, { levels: [1], gangShare: 1, topologyShare: 0 }),
  groupFamily('basic-groups', 50, { levels: [1], gangShare: 0, topologyShare: 0 }),
  groupFamily('group-topology', 80, { levels: [1], gangShare: 0.75, topologyShare: 1 }),
  groupFamily(
    'composites',
    130,
    { levels: [2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 4, 5], gangShare: 0.6, topologyShare: 0.25 },
    [
      [0.12, memberAffinity],
      [0.1, invalidHierarchy],
    ],
  ),
  groupFamily('group-affinity', 120, { levels: [1, 1, 1, 2], gangShare: 0.7, topologyShare: 0.1 }, [
    [0.7, memberAffinity],
    [0.45, memberSpread],
    [0.15, memberPorts],
  ]),
  groupFamily('repelled-groups', 40, { levels: [1, 1, 2], gangShare: 0.7, topologyShare: 0.1 }, [
    [1, repellingPods],
    [0.4, memberAffinity],
  ]),
  groupFamily('group-queue', 80, { levels: [1, 1, 1, 2], gangShare: 0.7, topologyShare: 0.1 }, [
    [1, otherPendingPods],
    [0.2, nominatedMembers],
  ]),
  { name: 'manifests', peer: 'controllers', fullCount: 100, generate: workloadCase },
  {
    name: 'charts',
    peer: 'controllers',
    fullCount: 50,
    shortCount: 1,
    generate: (dice) => chartCase(dice, 3),
  },
  {
    name: 'crowded-charts',
    peer: 'controllers',
    fullCount: 50,
    shortCount: 0,
    generate: (dice) => chartCase(dice, 1),
  },
  { name: 'helm-hooks', peer: 'controllers', fullCount: 5, shortCount: 1, generate: hookedChartCase },
  { name: 'templates', peer: 'revisions', fullCount: 300, shortCount: 3, generate: templateCase },
  { name: 'no-execute', peer: 'taint-controller', fullCount: 400, generate: taintedNode },
];

function taintedNode(dice: Dice): CaseCluster {
  const effects = ['NoExecute', 'NoExecute', 'NoExecute', 'NoSchedule'];
  const spec = { taints: randomTaints(dice, (index) => (index === 0 ? 'NoExecute' : dice.one(effects))) };
  const tolerations = dice.times(0, 7, () => randomToleration(dice, effects));
  return {
    nodes: [{ name: 'n1', allocatable: { pods: '110' }, spec }],
    pods: [{ name: 'a/p1', node: 'n1', spec: { tolerations } }],
    objects: [],
  };
}

/** A cluster that has not been put to a peer yet. */
export interface Params extends Question {
  readonly name: string;
  readonly release: SchedulerRelease;
}

/** The same question for the same family, seed and release. */
export function questionOf(family: Family, seed: number, release: SchedulerRelease = '1.36'): Params {
  const name = `${family.name}-${seed}`;
  return { name, release, ...family.generate(new Dice(name), release) };
}
