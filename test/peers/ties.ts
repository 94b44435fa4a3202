import { type CasePod, type GroupCase, type Manifest, type PodCase, releaseOf } from './case.ts';

/** The case once for each order of the things that the scheduler leaves unordered. Empty if there are none. */
export function reorderings<T extends PodCase | GroupCase>(recorded: T): readonly T[] {
  const cases = ordersOfBudgets(recorded).flatMap((objects) =>
    ordersOfEqualPods(recorded).map((pods) => ({ ...recorded, objects, pods })),
  );
  return cases.length > 1 ? cases : [];
}

/**
 * From 1.37 on, a pod consumes its budgets only up to the first that it exceeds, and the scheduler lists them in random order. The
 * names stay in their places, so that each order is also the order by name.
 */
function ordersOfBudgets(recorded: PodCase | GroupCase): readonly (readonly Manifest[])[] {
  const { objects } = recorded;
  if (releaseOf(recorded) === '1.36') return [objects];
  const budgets = objects.filter(({ kind }) => kind === 'PodDisruptionBudget');
  return permutations(budgets).map((order) =>
    objects.map((object) => ({ ...(order[budgets.indexOf(object)] ?? object), metadata: object.metadata })),
  );
}

/**
 * Before 1.38, the scheduler leaves victims unordered if their priority and start are equal. It compares those of one node for a
 * pod, and those of the whole cluster for a group. Returns the pods once for each order of those, which is fixed by moving their
 * starts milliseconds apart.
 */
function ordersOfEqualPods(recorded: PodCase | GroupCase): readonly (readonly CasePod[])[] {
  const { pods } = recorded;
  if (releaseOf(recorded) === '1.38') return [pods];
  const classes = new Map<string, CasePod[]>();
  for (const pod of pods.filter(({ start }) => start !== undefined)) {
    const key = ['pod' in recorded ? pod.node : '', pod.priority, pod.start].join();
    classes.set(key, [...(classes.get(key) ?? []), pod]);
  }
  let orders = [pods];
  for (const equals of classes.values()) {
    orders = orders.flatMap((all) =>
      permutations(equals).map((order) => all.map((pod) => delayed(pod, order.indexOf(pod)))),
    );
  }
  return orders;
}

function delayed(pod: CasePod, delayMs: number): CasePod {
  return delayMs > 0 ? { ...pod, start: new Date(Date.parse(pod.start ?? '') + delayMs).toISOString() } : pod;
}

function permutations<T>(items: readonly T[]): readonly (readonly T[])[] {
  if (items.length < 2) return [items];
  return items.flatMap((first, index) =>
    permutations(items.toSpliced(index, 1)).map((rest) => [first, ...rest]),
  );
}

/** What the scheduler compares nodes by, after budgets: highest priority, sum, count, and the first start among the highest. */
export function preemptionCost(pods: readonly CasePod[], victimNames: readonly string[]): readonly number[] {
  const victims = pods.filter(({ name }) => victimNames.includes(name));
  const priorities = victims.map(({ priority = 0 }) => priority);
  const highest = Math.max(...priorities);
  const starts = victims.flatMap(({ priority = 0, start }) =>
    priority === highest && start !== undefined ? [Date.parse(start)] : [],
  );
  return [
    highest,
    priorities.reduce((sum, priority) => sum + priority, 0),
    victims.length,
    Math.min(...starts),
  ];
}
