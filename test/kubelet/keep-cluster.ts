import { once } from 'node:events';
import { dirname, join } from 'node:path';
import { binary } from '../cluster/binaries.ts';
import { ControlPlane } from '../cluster/control-plane.ts';
import { useWholeCluster } from './whole-cluster.ts';

const MEMORY_MIB = 3072;

/** Keeps a cluster of one node running until SIGINT or SIGTERM, to try nodeqos by hand. */
export async function keepCluster(): Promise<void> {
  const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
  const plane = await ControlPlane.startWhole();
  try {
    await useWholeCluster(plane, MEMORY_MIB, async () => {
      console.log(`The node has the images of nodeqos and localhost/busybox:1, and can pull no other. In another shell:

    export KUBECONFIG=${join(plane.folder, 'kubeconfig')} PATH=${dirname(binary('kubectl'))}:$PATH

Stop it with Ctrl-C, or kill ${process.pid}.`);
      await stopped;
    });
  } finally {
    await plane.stop();
  }
}
