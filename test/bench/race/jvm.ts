import { join } from 'node:path';
import { packageFiles } from '#test/kernel/machine/kernels.ts';
import { runTool } from '#test/kernel/machine/run-tool.ts';
import { NOTES, type Workload } from './workloads.ts';

/** The files that the machine needs for it. Debian's package goes as an archive in `folder`, which keeps its absolute links. */
export async function javaFiles(folder: string): Promise<readonly string[]> {
  const archive = join(folder, 'java.tar');
  const files = await packageFiles('bookworm', ['openjdk-17-jre-headless']);
  await runTool('tar', ['-cf', archive, '-C', files, 'usr/lib/jvm', 'etc/java-17-openjdk']);
  return [archive, 'test/bench/workloads/programs/Cache.java'];
}

/** A Java service that is over its request and does not leak. It is ready once its heap has filled, and then keeps making garbage. */
export const JVM: Workload = {
  name: 'jvm',
  class: 'Burstable',
  requestMib: 128,
  kind: 'hold',
  heldMib: 500,
  hostPaths: {
    '/usr/lib/jvm': '/usr/lib/jvm',
    '/etc/java-17-openjdk': '/etc/java-17-openjdk',
    '/lib/x86_64-linux-gnu': '/lib/x86_64-linux-gnu',
    '/lib64': '/lib64',
    '/Cache.java': '/app/Cache.java',
  },
  script: `
    work() { wget -qO /dev/null http://127.0.0.1:8081/work; }
    {
      until work; do sleep 2; done
      for _ in $(seq 120); do work; done
      echo ready >>${NOTES}/$POD
      while work; do sleep 0.3; done
    } &
    exec /usr/lib/jvm/java-17-openjdk-amd64/bin/java -Xmx400m /Cache.java 8081`,
};
