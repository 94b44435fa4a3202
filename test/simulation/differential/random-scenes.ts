import { SimRandom } from '#test/fakes/simulation/sim-random.ts';
import { type Growth, type Resource, type Scene, type ScenePod, step } from './scene.ts';

const HARD_BELOW = 300;
const SOFT_BELOW = 450;

/** A scene in which a pod or images take too much of one resource, and at most one thing goes wrong besides a slow victim. */
export function sceneOf(seed: number): Scene {
  const random = new SimRandom(seed);
  const resource = pick<Resource>(random, 'memory', 'memory', 'memory', 'disk', 'inodes', 'pids');
  // Without a kubelet, nothing would remove a victim's files.
  const hasKubelet = resource === 'disk' || resource === 'inodes' || pick(random, true, true, false);
  const pods = Array.from({ length: pick(random, 3, 4, 6) }, (_, index) => podOf(random, resource, index));
  const minimumReclaim = pick(random, undefined, undefined, 500);
  const hard = { resource, below: HARD_BELOW, minimumReclaim };
  const soft = { resource, below: SOFT_BELOW, graceSeconds: 3, minimumReclaim };
  const scene: Scene = {
    hasKubelet,
    seconds: 45,
    thresholds: pick(random, [hard], [hard], [hard, soft], [hard, soft], [soft]),
    available: { [resource]: 500 },
    pods: changeOne(random, pods, { growth: growthOf(random, resource) }),
    maxPodGraceSeconds: pick(random, 0, 30, 30),
    lagSeconds: pick(random, 0, 1),
    hasPodsLimit: pick(random, false, true),
    neverKills: hasKubelet && pick(random, false, false, false, true),
  };
  const complicated = { ...scene, ...complication(random, scene, resource) };
  const isByImages = (resource === 'disk' || resource === 'inodes') && pick(random, false, false, true);
  return isByImages ? filledByImages(complicated, resource) : complicated;
}

/** The growth is outside the pods, which hold a tenth as much, so that some scenes fall on each side of half the threshold. */
function filledByImages(scene: Scene, resource: Resource): Scene {
  const grows = ({ growth }: ScenePod): boolean => growth?.resource === resource;
  return {
    ...scene,
    outside: scene.pods.find(grows)?.growth,
    pods: scene.pods.map((pod) => ({
      ...pod,
      uses: { ...pod.uses, [resource]: Math.ceil((pod.uses[resource] ?? 0) / 10) },
      growth: grows(pod) ? undefined : pod.growth,
    })),
  };
}

/** The index keeps the amounts apart, since the kubelet breaks ties at random. */
function podOf(random: SimRandom, resource: Resource, index: number): ScenePod {
  return {
    name: `pod-${index}`,
    priority: pick(random, 0, 0, 100, 1000),
    requestMi: pick(random, 0, 100, 500, 2000),
    uses: {
      [resource]: pick(random, 5, 200, 1500) + index,
      memory: pick(random, 20, 50, 200, 600, 1500, 3000) + index,
    },
    shutdownSeconds: pick(random, 0.2, 1, 30),
    exitSeconds: pick(random, 0.1, 0.1, 1, 4, 9),
    cleanUpSeconds: pick(random, 1, 1, 5, 9),
  };
}

function growthOf(random: SimRandom, resource: Resource): Growth {
  const fromSeconds = pick(random, 2, 6);
  return pick<Growth>(
    random,
    { resource, perSecond: 20 },
    { resource, perSecond: 20, untilSeconds: 15 },
    { resource, perSecond: 100, fromSeconds, untilSeconds: fromSeconds + 4 },
    { resource, perSecond: 40, everySeconds: pick(random, 0.5, 1, 2) },
    step(resource, 400, fromSeconds),
    step(resource, 250, fromSeconds),
  );
}

function complication(random: SimRandom, scene: Scene, resource: Resource): Partial<Scene> {
  const { pods, hasKubelet } = scene;
  const anywhere = ['none', 'second-signal', 'protected'] as const;
  const withApi = ['deleted', 'deleted', 'budget', 'outage'] as const;
  switch (pick(random, ...anywhere, ...(hasKubelet ? withApi : []))) {
    case 'none':
      return {};
    case 'second-signal':
      return secondSignal(random, scene, resource);
    case 'protected':
      return { pods: changeOne(random, pods, { isProtected: true }) };
    case 'deleted':
      return { pods: changeOne(random, pods, { deletedAtSeconds: pick(random, 1, 5), shutdownSeconds: 30 }) };
    case 'budget':
      return { pods: changeOne(random, pods, { hasBudget: true }) };
    case 'outage':
      return { outage: { fromSeconds: 0, untilSeconds: pick(random, 8, 14) } };
  }
}

/** Another pod takes too much of a second resource, in a single step. */
function secondSignal(random: SimRandom, scene: Scene, first: Resource): Partial<Scene> {
  const usable: readonly Resource[] = scene.hasKubelet ? ['memory', 'disk', 'pids'] : ['memory', 'pids'];
  const resource = pick(random, ...usable.filter((one) => one !== first));
  const atSeconds = pick(random, 2, 6, 10);
  const other = pick(random, ...scene.pods.filter(({ growth }) => growth === undefined));
  const uses = { ...other.uses, [resource]: 1000 };
  return {
    thresholds: [...scene.thresholds, { resource, below: HARD_BELOW }],
    available: { ...scene.available, [resource]: 500 },
    pods: scene.pods.map((pod) =>
      pod === other ? { ...pod, uses, growth: step(resource, 300, atSeconds) } : pod,
    ),
  };
}

function changeOne(random: SimRandom, pods: readonly ScenePod[], change: Partial<ScenePod>): ScenePod[] {
  const chosen = pick(random, ...pods);
  return pods.map((pod) => (pod === chosen ? { ...pod, ...change } : pod));
}

function pick<T>(random: SimRandom, ...items: readonly T[]): T {
  return items[Math.floor(random.share() * items.length)] as T;
}
