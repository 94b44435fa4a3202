import type { Api } from '../cluster/api.ts';
import { SimRandom } from '../fakes/simulation/sim-random.ts';
import { type Container, MIB, type PodSpec, type Resources, type Workload } from './objects.ts';

export const OVERHEAD_MIB = 7;
export const PRIORITIES = {
  lowest: -1000,
  lower: -11,
  low: -10,
  high: 1000,
  higher: 1001,
  highest: 1_000_000_000,
};
const CPU = { cpu: '5m' };

/** Creates the PriorityClasses and the RuntimeClass that generated pods name. */
export async function createClasses(api: Api): Promise<void> {
  for (const [name, value] of Object.entries(PRIORITIES)) {
    await api.send('POST', '/apis/scheduling.k8s.io/v1/priorityclasses', { metadata: { name }, value });
  }
  const overhead = { podFixed: { memory: `${OVERHEAD_MIB}Mi` } };
  await api.send('POST', '/apis/node.k8s.io/v1/runtimeclasses', {
    metadata: { name: 'overhead' },
    handler: 'runc',
    overhead,
  });
}

/** Draws resources. A container's request is 16 to 40 MiB, in any notation and often not in whole pages. */
class ResourceDraw {
  readonly #random: SimRandom;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  memory(leastMib = 16, mostMib = 40): { readonly memory: string } {
    const bytes = this.#random.whole(leastMib * MIB, mostMib * MIB);
    const per = (unit: number): number => Math.round(bytes / unit);
    const notations = [
      `${per(MIB)}Mi`,
      `${per(1024)}Ki`,
      `${per(1e6)}M`,
      `${per(1e5)}e5`,
      `${(bytes / 2 ** 30).toFixed(3)}Gi`,
      `${bytes}500m`,
      `${bytes}`,
    ];
    return { memory: this.#random.pick(notations) ?? '' };
  }

  guaranteed(): Resources {
    return { limits: { ...CPU, ...this.memory() } };
  }

  bursting(): Resources {
    return { requests: this.memory(), limits: this.memory(44, 80) };
  }

  /** The limit is within three pages of the request. */
  tight(): Resources {
    const bytes = this.#random.whole(16 * MIB, 40 * MIB);
    return {
      requests: { memory: `${bytes}` },
      limits: { memory: `${bytes + this.#random.whole(1, 12_288)}` },
    };
  }

  any(): Resources {
    return this.#random.pick([{}, { requests: this.memory() }, this.bursting(), this.guaranteed()]) ?? {};
  }
}

export function specOf(...resources: readonly Resources[]): PodSpec {
  return { containers: resources.map((own, index) => ({ name: `c${index}`, resources: own })) };
}

const init = (resources: Resources): Container => ({
  name: 'init',
  resources,
  command: ['/bin/busybox', 'true'],
});
const sidecar = (resources: Resources): Container => ({
  name: 'sidecar',
  resources,
  restartPolicy: 'Always',
});

/** The shapes that the rules tell apart. A short run takes only the first ones. */
const SHAPES: Readonly<Record<string, (draw: ResourceDraw) => PodSpec>> = {
  besteffort: () => specOf({}),
  'pod-guaranteed': (draw) => ({
    ...specOf(draw.bursting()),
    resources: twice({ ...CPU, ...draw.memory(84, 100) }),
  }),
  'pod-limit': (draw) => ({
    ...specOf({ requests: draw.memory() }, {}),
    resources: { limits: draw.memory(84, 200) },
  }),
  'sidecar-first': (draw) => ({
    ...specOf(draw.bursting()),
    initContainers: [sidecar(draw.any()), init({ limits: draw.memory(44, 80) })],
  }),
  static: (draw) => specOf(draw.bursting()),
  tight: (draw) => specOf(draw.tight()),
  guaranteed: (draw) => specOf(draw.guaranteed()),
  burstable: (draw) => specOf(draw.bursting()),
  'request-only': (draw) => specOf({ requests: draw.memory() }),
  'limit-only': (draw) => specOf({ limits: draw.memory() }),
  'cpu-only': () => specOf({ requests: CPU }),
  'zero-request': (draw) => specOf({ requests: { memory: '0' }, limits: draw.memory(44, 80) }),
  'huge-limit': (draw) => specOf({ requests: draw.memory(), limits: draw.memory(8000, 900_000) }),
  mixed: (draw) => specOf(draw.any(), draw.any()),
  'sidecar-last': (draw) => ({
    ...specOf(draw.any()),
    initContainers: [init(draw.any()), sidecar(draw.bursting())],
  }),
  'pod-burstable': (draw) => ({
    ...specOf(draw.any()),
    resources: { requests: draw.memory(44, 80), limits: draw.memory(84, 200) },
  }),
  'pod-request': (draw) => ({ ...specOf(draw.any()), resources: { requests: draw.memory(42, 43) } }),
  'pod-cpu': (draw) => ({ ...specOf(draw.any()), resources: { requests: CPU } }),
  'node-critical': (draw) => ({ ...specOf(draw.any()), priorityClassName: 'system-node-critical' }),
  'cluster-critical': (draw) => ({ ...specOf(draw.any()), priorityClassName: 'system-cluster-critical' }),
};

function twice(amounts: Readonly<Record<string, string>>): Resources {
  return { requests: amounts, limits: amounts };
}

/** Pods that take the shapes in turn, with amounts from the seed; a fifth of them have overhead. */
export function seededPods(seed: number, count: number): readonly Workload[] {
  const random = new SimRandom(seed);
  const draw = new ResourceDraw(random);
  const shapes = Array.from({ length: count }, () => Object.entries(SHAPES)).flat();
  return shapes.slice(0, count).map(([shape, make], index) => {
    const isStatic = shape === 'static';
    const overhead = !isStatic && random.chance(0.2) ? { runtimeClassName: 'overhead' } : {};
    return { name: `${shape}-${index}`, spec: { ...make(draw), ...overhead }, isStatic };
  });
}
