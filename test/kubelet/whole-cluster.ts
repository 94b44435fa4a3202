import { basename } from 'node:path';
import { type ControlPlane, WHOLE_CLUSTER_NODE } from '../cluster/control-plane.ts';
import { builtImage } from '../package/support/built.ts';
import { KubeletNode, type NodeOptions } from './kubelet-node.ts';

/** Boots the node of a control plane from `startWhole` for `act`. It has the image of nodeqos, and takes pods from the scheduler. */
export async function useWholeCluster<Result>(
  plane: ControlPlane,
  memoryMib: number,
  act: (node: KubeletNode) => Promise<Result>,
  { configuration, ...differences }: Partial<Omit<NodeOptions, 'files'>> = {},
): Promise<Result> {
  const image = builtImage();
  const options = {
    name: WHOLE_CLUSTER_NODE,
    linux: '6.1',
    memoryMib,
    driver: 'systemd',
    runtime: 'runc',
    ...differences,
    configuration: { featureGates: { MemoryQoS: false }, ...configuration },
    files: [image],
  } as const;
  return await KubeletNode.use(plane, options, async (node) => {
    await node.machine.succeed(`ctr -n k8s.io images import /app/${basename(image)}`);
    await node.until('the Node has no taint', async () => (await node.taints()).length === 0);
    return await act(node);
  });
}
