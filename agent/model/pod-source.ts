/** Whether a pod source, as it is written in the configuration, lists the pods of a cluster's node. */
export function isClusterSource(source: string): boolean {
  return source === 'api' || source.startsWith('kubelet:') || source.startsWith('pods-api:');
}
