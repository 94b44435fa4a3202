import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { loadArguments, type PodPlan } from '#test/bench/race/plans.ts';
import { oomScoreAdj } from '#test/bench/support/guest.ts';
import { counter, MIB, MOUNT, writeCgroup } from '#test/kernel/guest/machine.ts';
import { type TestPod, testPod } from '#test/kernel/guest/pod.ts';
import { makePod, removeCgroup } from '#test/kernel/guest/test-node.ts';
import { THROTTLING_FACTOR } from '../stories.ts';

/** A process of loads.c. */
export class Load {
  readonly child;
  /** Each line that it has printed, with its time. */
  readonly lines = new Map<string, number>();
  /** Resolves when it is ready, or has ended. */
  readonly ready: Promise<unknown>;
  readonly closed: Promise<unknown>;

  constructor(args: readonly (string | number)[]) {
    this.child = spawn('/app/loads', args.map(String), { stdio: ['pipe', 'pipe', 'inherit'] });
    // It may be killed at any time.
    this.child.stdin.on('error', () => undefined);
    const output = createInterface({ input: this.child.stdout });
    output.on('line', (line) => this.lines.set(line, performance.now()));
    this.closed = once(this.child, 'close');
    this.ready = Promise.race([once(output, 'line'), this.closed]);
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  proceed(): void {
    this.child.stdin.write('\n');
  }
}

let podCount = 0;

/** A running pod, with the cgroups, limits and OOM score that a kubelet with Memory QoS would give it. */
export class RacePod {
  readonly plan: PodPlan;
  readonly pod: TestPod;
  readonly load: Load;

  constructor(plan: PodPlan, maySwap: boolean) {
    const { name, requestMib = 0, limitMib } = plan;
    const request = requestMib === 0 ? {} : { request: `${requestMib}Mi` };
    const limit = limitMib === undefined ? {} : { limit: `${limitMib}Mi` };
    podCount += 1;
    this.plan = plan;
    this.pod = testPod({ name, class: plan.class, ...request, ...limit }, 'systemd', podCount);
    const { container } = this.pod;
    makePod(this.pod);
    setLimits(container, plan, maySwap);
    this.load = new Load([
      'pod',
      `${MOUNT}/${container}`,
      oomScoreAdj(plan.class, requestMib),
      ...loadArguments(plan),
    ]);
    // A container ends with its first process.
    this.load.child.once('exit', () => {
      writeCgroup(container, 'cgroup.kill', '1');
    });
  }

  /** For a pod that has ended. */
  get endedBy(): 'kernel' | 'contestant' | 'itself' {
    if (counter(this.pod.container, 'memory.events', 'oom_kill') > 0) return 'kernel';
    const { signalCode } = this.load.child;
    return signalCode === 'SIGTERM' || signalCode === 'SIGKILL' ? 'contestant' : 'itself';
  }

  async remove(): Promise<void> {
    this.load.child.kill('SIGKILL');
    await this.load.closed;
    rmSync(`/data/${this.plan.name}`, { force: true });
    await removeCgroup(this.pod.cgroup);
  }
}

function setLimits(container: string, { requestMib = 0, limitMib }: PodPlan, maySwap: boolean): void {
  writeCgroup(container, 'memory.oom.group', '1');
  if (!maySwap) writeCgroup(container, 'memory.swap.max', '0');
  if (limitMib === undefined) return;
  writeCgroup(container, 'memory.max', String(limitMib * MIB));
  const highMib = requestMib + THROTTLING_FACTOR * (limitMib - requestMib);
  if (limitMib > requestMib) writeCgroup(container, 'memory.high', String(Math.floor(highMib * MIB)));
}
