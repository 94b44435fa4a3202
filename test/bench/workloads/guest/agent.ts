import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { ProtectionOutcome } from '#agent/model/rereads.ts';
import { AUDIT_LOG, POD_LIST, takeAuditRecords } from '#test/bench/support/guest.ts';
import { counter, MIB, numberIn, writeCgroup } from '#test/kernel/guest/machine.ts';
import { run, systemctl } from '#test/kernel/systemd/commands.ts';
import type { Measurement } from '../entries.ts';
import { ask, httpGet } from './clients.ts';
import { KUBEPODS } from './node.ts';

const UNIT = 'nodeqos.service';
const SETTINGS = '/etc/nodeqos/nodeqos.yaml';
const REREADS = /^nodeqos_container_memory_reread_bytes_total\{.*pod="([^"]+)".*cause="([^"]+)".*\} (\S+)$/gm;
const PAGE_BYTES = 4096;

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

/**
 * - `starved`: it has no more CPU weight than the pods. `squeezed`: it gets 5% of a busy CPU, as a request of 50m gives it.
 * - `requesting-200m`: it gets a fifth of a busy CPU, as the recommended request gives it.
 * - `frozen`: by SIGSTOP. `stopped`: by `systemctl stop`. `killed`: by SIGKILL, and then stopped.
 * - `dry-run`: by a reload.
 */
export type AgentState =
  | 'running'
  | 'starved'
  | 'squeezed'
  | 'requesting-200m'
  | 'frozen'
  | 'stopped'
  | 'killed'
  | 'dry-run';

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
    writeFileSync(SETTINGS, JSON.stringify({ ...head, pods: { source: `file:${POD_LIST}` }, ...settings }));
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
    if (state === 'squeezed') writeCgroup('nodeqos.slice', 'cpu.weight', '5');
    if (state === 'requesting-200m') writeCgroup('nodeqos.slice', 'cpu.weight', '25');
    if (state === 'frozen') await systemctl('kill', '--signal=STOP', UNIT);
    if (state === 'killed') await systemctl('kill', '--signal=KILL', UNIT);
    // systemd would restart a killed agent.
    if (state === 'stopped' || state === 'killed') await systemctl('stop', UNIT);
    if (state !== 'dry-run') return;
    writeFileSync(SETTINGS, readFileSync(SETTINGS, 'utf8').replace('"enforce"', '"dry-run"'));
    await systemctl('reload', UNIT);
  }

  /** The pages that each pod reread, by cause; undefined if the agent does not answer. */
  async rereadCauses(): Promise<ReadonlyMap<string, Record<string, number>> | undefined> {
    const request = { ...httpGet(9477, '/metrics'), until: null };
    const metrics = await ask(request, 5000).catch(() => undefined);
    if (metrics === undefined) return undefined;
    const pods = new Map<string, Record<string, number>>();
    for (const [, pod = '', cause = '', bytes] of metrics.matchAll(REREADS))
      pods.set(pod, { ...pods.get(pod), [cause]: Number(bytes) / PAGE_BYTES });
    return pods;
  }

  /** Both fields are absent if the agent does not answer. */
  async verdict(): Promise<{ readonly verdict?: string; readonly failureCause?: string }> {
    const answer = await ask({ ...httpGet(9477, '/state'), until: null }, 5000).catch(() => undefined);
    if (answer === undefined) return {};
    const body = answer.slice(answer.indexOf('\r\n\r\n'));
    const { protection } = JSON.parse(body) as { protection?: ProtectionOutcome };
    return { verdict: protection?.state, failureCause: protection?.lastFailure?.cause?.code };
  }

  /** Gives what it did. */
  async stop(): Promise<Measurement['agent']> {
    const seen = {
      cpuMs: Math.round(cpuMs() - this.#startCpuMs),
      restartCpuMs: this.#restartCpuMs,
      kubepodsMinMib: Math.round(numberIn(KUBEPODS, 'memory.min') / MIB),
      kubepodsLowMib: Math.round(numberIn(KUBEPODS, 'memory.low') / MIB),
      systemOomKills: systemOomKills() - this.#startOomKills,
      ...(await this.verdict()),
    };
    await systemctl('stop', UNIT);
    return { ...seen, records: takeAuditRecords() };
  }
}
