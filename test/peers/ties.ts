import type { CasePod } from './case.ts';

/**
 * The scheduler leaves pods of one node unordered if their priority and start are equal. Returns the pods once for each
 * order of those, which is fixed by moving their starts milliseconds apart. Empty if no pods are equal.
 */
export function ordersOfEqualPods(pods: readonly CasePod[]): readonly (readonly CasePod[])[] {
  const classes = new Map<string, CasePod[]>();
  for (const pod of pods.filter(({ start }) => start !== undefined)) {
    const key = [pod.node, pod.priority, pod.start].join();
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
