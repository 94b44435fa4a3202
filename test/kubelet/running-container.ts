import { basename } from 'node:path';
import type { KubeletNode } from './kubelet-node.ts';

/** The only container of a pod. Its cgroup is what the kernel says of its process, not what the layout under test derives. */
export class RunningContainer {
  readonly id: string;
  readonly pid: string;
  /** As a path of the machine. */
  readonly cgroup: string;
  readonly #node: KubeletNode;
  #commands = 0;

  /** Undefined while it does not run. */
  static async find(node: KubeletNode, podName: string): Promise<RunningContainer | undefined> {
    const pod = (await node.pods()).find(({ metadata }) => metadata.name === podName);
    const id = basename(pod?.status.containerStatuses?.[0]?.containerID ?? 'none');
    const { status, stdout } = await node.machine.run(`
      pid=$(cat /run/containerd/io.containerd.runtime.v2.task/k8s.io/${id}/init.pid)
      read -r line <"/proc/$pid/cgroup"
      echo "$pid /sys/fs/cgroup\${line#0::}"`);
    const [pid = '', cgroup = ''] = stdout.trim().split(' ');
    return status === 0 ? new RunningContainer(node, { id, pid, cgroup }) : undefined;
  }

  private constructor(
    node: KubeletNode,
    { id, pid, cgroup }: Pick<RunningContainer, 'id' | 'pid' | 'cgroup'>,
  ) {
    this.#node = node;
    this.id = id;
    this.pid = pid;
    this.cgroup = cgroup;
  }

  /** The contents of files that have one line each. */
  async read(files: readonly string[]): Promise<readonly string[]> {
    return (await this.#node.machine.succeed(`cd '${this.cgroup}'; cat ${files.join(' ')}`))
      .trim()
      .split('\n');
  }

  async counter(file: string, key: string): Promise<number> {
    const line = (await this.read([file])).find((one) => one.startsWith(`${key} `));
    return Number(line?.slice(key.length));
  }

  /** Runs a command of busybox through the runtime, and gives its exit status. */
  async exec(command: string): Promise<number> {
    this.#commands += 1;
    const exec = `ctr -n k8s.io task exec --exec-id command-${this.#commands} ${this.id}`;
    return (await this.#node.machine.run(`${exec} /bin/busybox ${command}`)).status;
  }

  async isRunning(): Promise<boolean> {
    return (await this.#node.machine.run(`grep -qx ${this.pid} '${this.cgroup}/cgroup.procs'`)).status === 0;
  }
}
