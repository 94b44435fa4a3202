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
  budgets,
  endingPods,
  equalPods,
  neverPreempts,
  otherNomination,
  ownNomination,
  queuedPods,
  resizes,
  withoutRequests,
} from './pod-states.ts';
import { templateCase } from './templates.ts';
import { exclusiveVolume, unboundClaims, volumeLimits, zonalVolume } from './volumes.ts';
import { type WorkloadCluster, workloadCase } from './workloads.ts';

type Feature = (draft: Draft) => void;

/** Adds one to three of the `main` features, and each of the `extra` ones with its probability. */
function mix(
  draft: Draft,
  main: readonly Feature[],
  extra: readonly (readonly [number, Feature])[],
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
  readonly peer: 'scheduler' | 'controllers' | 'revisions' | 'taint-controller';
  /** The number of cases in a full run. */
  readonly fullCount: number;
  /** The same by default, if a share of those would take too long. The ordinary tests replay recorded ones. */
  readonly shortCount?: number;
  readonly generate: (dice: Dice) => WorkloadCluster;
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
export interface Params extends WorkloadCluster {
  readonly name: string;
}

/** The same question for the same family and seed. */
export function questionOf(family: Family, seed: number): Params {
  const name = `${family.name}-${seed}`;
  return { name, ...family.generate(new Dice(name)) };
}
