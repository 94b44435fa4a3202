/**
 * The field selector for a node's pods. Finished pods are left out by default: they stay until the cluster has 12,500 of them,
 * and an eviction loop can leave them all on one node. A watch that leaves them out reports a pod as deleted when it finishes.
 */
export function podSelector(
  nodeName: string,
  { withFinishedPods = false }: { readonly withFinishedPods?: boolean } = {},
): string {
  const onNode = `spec.nodeName=${nodeName}`;
  return withFinishedPods ? onNode : `${onNode},status.phase!=Succeeded,status.phase!=Failed`;
}
