import { rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { AUDIT_LOG, POD_LIST, takeAuditRecords } from '#test/bench/support/guest.ts';
import { counter, MIB, numberIn, writeCgroup } from '#test/kernel/guest/machine.ts';
import { run, systemctl } from '#test/kernel/systemd/commands.ts';
import type { Measurement } from '../entries.ts';
import { KUBEPODS } from './node.ts';

const UNIT = 'nodeqos.service';

function cpuMs(): number {
  return counter('nodeqos.slice', 'cpu.stat', 'usage_usec') / 1000;
}

async function shippedCpuWeight(): Promise<string> {
  return (await run('systemctl', 'show', '--value', '-pCPUWeight', 'nodeqos.slice')).stdout.trim();
}

function systemOomKills(): number {
  const kills = (slice: string): number => counter(slice, 'memory.events', 'oom_kill');
  return kills('nodeqos.slice') + kills('system.slice');
}

/** `starved`: it has no more CPU weight than the pods. `stopped` and `killed`: by SIGSTOP and SIGKILL. */
export type AgentState = 'running' | 'starved' | 'stopped' | 'killed';

/** The bundle, run by the shipped unit. */
export class Agent {
  readonly #startCpuMs = cpuMs();
  readonly #startOomKills = systemOomKills();
  #restartCpuMs: number | null = null;

  static async start(settings: object, kubeletSettings: object): Promise<Agent> {
    const kubelet = {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      cgroupDriver: 'cgroupfs',
      featureGates: { MemoryQoS: false },
      ...kubeletSettings,
    };
    const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
    writeFileSync('/var/lib/kubelet/config.yaml', JSON.stringify(kubelet));
    writeFileSync(
      '/etc/nodeqos/nodeqos.yaml',
      JSON.stringify({ ...head, pods: { source: `file:${POD_LIST}` }, ...settings }),
    );
    rmSync(dirname(AUDIT_LOG), { recursive: true, force: true });
    if ((await run('systemctl', 'start', UNIT)).status !== 0)
      throw new Error(
        `nodeqos did not start:\n${(await run('journalctl', '-n8', '-ocat', '-u', UNIT)).stdout}`,
      );
    writeCgroup('nodeqos.slice', 'cpu.weight', await shippedCpuWeight());
    return new Agent();
  }

  async restart(): Promise<void> {
    const beforeMs = cpuMs();
    await systemctl('restart', UNIT);
    this.#restartCpuMs = Math.round(cpuMs() - beforeMs);
  }

  async become(state: AgentState): Promise<void> {
    if (state === 'starved') writeCgroup('nodeqos.slice', 'cpu.weight', '100');
    if (state === 'stopped') await systemctl('kill', '--signal=STOP', UNIT);
    if (state !== 'killed') return;
    await systemctl('kill', '--signal=KILL', UNIT);
    // systemd would restart it.
    await systemctl('stop', UNIT);
  }

  /** Gives what it did. */
  async stop(): Promise<Measurement['agent']> {
    const seen = {
      cpuMs: Math.round(cpuMs() - this.#startCpuMs),
      restartCpuMs: this.#restartCpuMs,
      kubepodsMinMib: Math.round(numberIn(KUBEPODS, 'memory.min') / MIB),
      kubepodsLowMib: Math.round(numberIn(KUBEPODS, 'memory.low') / MIB),
      systemOomKills: systemOomKills() - this.#startOomKills,
    };
    await systemctl('stop', UNIT);
    return { ...seen, records: takeAuditRecords() };
  }
}
