/** One of the pods that an eviction loop leaves behind, in a namespace of the node's name. It has about 8 kB, like a real one. */
export function evictedPod(nodeName: string, index: number) {
  const env = Array.from({ length: 100 }, (_, at) => ({
    name: `SETTING_${at}`,
    value: `${index}`.padEnd(42, '.'),
  }));
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      namespace: nodeName,
      name: `evicted-${index}`,
      uid: `eeeeeeee-0000-4000-8000-${String(index).padStart(12, '0')}`,
      labels: { app: 'evicted' },
    },
    spec: {
      nodeName,
      containers: [{ name: 'main', image: 'app', env, resources: { requests: { memory: '64Mi' } } }],
    },
    status: { phase: 'Failed', reason: 'Evicted', message: 'The node was low on resource: memory.' },
  };
}
