import { isPendingMember } from './case.ts';
import { WANTED } from './generate/draft.ts';
import type { Params } from './generate/families.ts';

/** Drops nodes, pods, budgets and fields of pod specs for as long as the case still shows a difference. */
export async function shrink(
  params: Params,
  differs: (smaller: Params) => Promise<boolean>,
): Promise<Params> {
  let smallest = params;
  for (let index = 0; ; ) {
    const smaller = reductionsOf(smallest)[index];
    if (smaller === undefined) return smallest;
    if (isQuestion(smaller) && (await differs(smaller))) smallest = smaller;
    else index += 1;
  }
}

/** Whether the pod or group that is asked about is still there. */
function isQuestion({ nodes, pods, group }: Params): boolean {
  return nodes.length > 0 && pods.length > 0 && (group === undefined || pods.some(isPendingMember));
}

function reductionsOf(params: Params): readonly Params[] {
  const { nodes, pods, objects } = params;
  const changes = [
    ...nodes
      .map(({ name }, index) => ({
        nodes: nodes.toSpliced(index, 1),
        pods: pods.filter(({ node }) => node !== name),
      }))
      .filter((left) => pods.every((pod) => pod.name !== WANTED || left.pods.includes(pod))),
    ...pods.flatMap(({ name }, index) => (name === WANTED ? [] : [{ pods: pods.toSpliced(index, 1) }])),
    ...objects.flatMap(({ kind }, index) =>
      kind === 'PodDisruptionBudget' ? [{ objects: objects.toSpliced(index, 1) }] : [],
    ),
    ...pods.flatMap((pod, index) =>
      Object.entries(pod.spec ?? {}).map((_, at, fields) => ({
        pods: pods.with(index, { ...pod, spec: Object.fromEntries(fields.toSpliced(at, 1)) }),
      })),
    ),
  ];
  return changes.map((change) => ({ ...params, ...change }));
}
