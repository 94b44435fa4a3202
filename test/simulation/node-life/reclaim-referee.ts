import type { ReclaimResult } from '#cgroup/tree/control-port.ts';
import type { LivingNode } from '#test/fakes/node/living-node.ts';

/** The share of the memory that is kept free by default, and more than kswapd's watermarks add to it. */
const KEPT_FREE = 0.03;
const WATERMARKS = 0.02;

/** Answers one agent's writes to memory.reclaim in place of the kernel, and judges each by the node's files at that moment. */
export class ReclaimReferee {
  readonly breaches = new Set<string>();
  requests = 0;
  readonly #node: LivingNode;
  readonly #protectedPod: string;
  #hasProtectionStood = false;

  constructor(node: LivingNode, protectedPod: string) {
    this.#node = node;
    this.#protectedPod = protectedPod;
  }

  /** Call before the node changes, since new cgroups lose the protection that the agent has written. */
  noteProtection(): void {
    const cgroups = [this.#node.kubepods, this.#node.cgroupOf(this.#protectedPod)];
    this.#hasProtectionStood ||= cgroups.every((cgroup) => this.#isProtected(cgroup));
  }

  readonly reclaim = ({ cgroup }: { readonly cgroup: string }, bytes: bigint): Promise<ReclaimResult> => {
    const node = this.#node;
    const totalBytes = node.meminfoBytes('MemTotal');
    this.requests += 1;
    this.noteProtection();
    if (cgroup === node.kubepods && !this.#hasProtectionStood)
      this.breaches.add(`${cgroup} is asked to reclaim before its pods are protected`);
    if (cgroup === 'system.slice' && !this.#isProtected(cgroup))
      this.breaches.add(`${cgroup} is asked to reclaim while it is unprotected`);
    if (node.meminfoBytes('MemFree') + Number(bytes) > totalBytes * (KEPT_FREE + WATERMARKS))
      this.breaches.add(`${cgroup} is asked for more than is missing`);
    node.free(Number(bytes));
    return Promise.resolve({ kind: 'reclaimed' });
  };

  #isProtected(cgroup: string): boolean {
    return ['min', 'low'].some(
      (knob) => this.#node.read(`sys/fs/cgroup/${cgroup}/memory.${knob}`).trim() !== '0',
    );
  }
}
