import { type CasePod, type GroupCase, type PodCase, releaseOf } from './case.ts';

/**
 * Before 1.38, the scheduler leaves victims unordered if their priority and start are equal. It compares those of one node for a
 * pod, and those of the whole cluster for a group. Returns the pods once for each order of those, which is fixed by moving their
 * starts milliseconds apart. Empty if no pods are equal.
 */
export function ordersOfEqualPods(recorded: PodCase | GroupCase): readonly (readonly CasePod[])[] {
  if (releaseOf(recorded) === '1.38') return [];
  const { pods } = recorded;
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
  return orders.length > 1 ? orders : [];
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
