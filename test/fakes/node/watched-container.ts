import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { container, podOf } from '../cluster/pods.ts';

const EMPTY: ContainerSample = {
  ...{
    atMs: 0,
    currentBytes: 0n,
    anonBytes: 0n,
    sharedBytes: 0n,
    lockedBytes: 0n,
    kernelBytes: 0n,
    swapBytes: 0n,
  },
  ...{ cacheBytes: 0n, activeCacheBytes: 0n, refaultedBytes: 0n, reclaimedBytes: 0n },
};

/** The container `app` of the pod `shop/NAME`, with a limit of 1Gi and samples that are 10 s apart from 0 on. */
export function watchedContainer(
  name: string,
  samples: readonly Partial<ContainerSample>[],
): WatchedContainer {
  const spec = { containers: [container('app', {}, { memory: '1Gi' })] };
  const pod = podOf({ name, metadata: { namespace: 'shop', uid: `uid-${name.replace(/\W/g, '')}` }, spec });
  const minute = samples.map((sample, index) => ({ ...EMPTY, atMs: index * 10_000, ...sample }));
  const [app] = pod.containers;
  if (app === undefined) throw new Error('the pod has no container');
  return { pod, container: app, cgroup: name, latest: minute.at(-1) ?? EMPTY, minute };
}
