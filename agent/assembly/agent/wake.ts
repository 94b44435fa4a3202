import { configurationPaths } from '../../inputs/configuration.ts';
import { podPaths } from '../../inputs/pod-files.ts';
import type { Mitigations } from '../../mitigation/mitigations.ts';
import { isNative, type Native, type NativeUnavailable } from '../../native/native.ts';
import { readConfinement } from '../../observe/doctor/confinement.ts';
import { cgroupWake } from '../../observe/wake/cgroup-events.ts';
import { pressureWake } from '../../observe/wake/psi.ts';
import { filesWake, hangupWake } from '../../observe/wake/reload.ts';
import { watchReplacedMounts } from '../../observe/wake/replaced-mounts.ts';
import type { WakeSource } from '../../ports.ts';
import type { Agent } from '../../run/agent.ts';
import type { EventReporter } from '../../run/event-reporter.ts';
import type { Reload } from '../../run/reload.ts';
import type { Wakeup } from '../../run/wakeup.ts';
import type { AgentEnvironment, AgentInputs } from './setup.ts';

export interface WakeDependencies {
  readonly agent: Agent;
  readonly native: Native | NativeUnavailable;
  readonly reporter: EventReporter;
  readonly wakeup: Wakeup;
  readonly reload: Reload;
  readonly mitigations: Mitigations;
  readonly signal: AbortSignal;
}

/**
 * Starts everything that can trigger an early tick: memory pressure, created and removed cgroups, changed files, SIGHUP.
 * Returns whether the PSI trigger is armed.
 */
export async function startWakeSources(
  { params, root }: AgentEnvironment,
  { node, taints }: AgentInputs,
  { agent, native, reporter, wakeup, reload, mitigations, signal }: WakeDependencies,
): Promise<boolean> {
  const wake = (): void => {
    wakeup.wake();
  };
  const wakeSoon = (): void => {
    wakeup.wakeSoon();
  };
  const onChurn = (): void => {
    agent.noteCgroupChurn();
    wakeup.wakeSoon();
  };
  const onThrottled = (): void => {
    mitigations.relief.noteThrottling();
  };
  const requestReload = (): void => {
    reload.request();
    wakeup.wake();
  };
  const failed = (sentence: string): void => {
    void reporter.trouble('native', sentence);
  };
  // Only the files named at startup are watched. Changes to files that a reload adds need a SIGHUP.
  filesWake('configuration', configurationPaths(params, node.texts.kubelet.paths), failed).start(
    requestReload,
    signal,
  );
  filesWake('pods', podPaths(node), failed).start(wakeSoon, signal);
  filesWake('taints', taints.paths, failed).start(wake, signal);
  watchReplacedMounts(
    [...configurationPaths(params, node.texts.kubelet.paths), ...podPaths(node), ...taints.paths],
    (sentence) => void reporter.trouble('stale-mount', sentence),
    signal,
  );
  hangupWake.start(requestReload, signal);
  const problems: string[] = [];
  const start = (source: WakeSource): boolean => {
    const problem = source.start(wake, signal);
    if (problem !== undefined) problems.push(problem);
    return problem === undefined;
  };
  if (root.cgroupMountPath !== undefined)
    start(
      cgroupWake(
        root.cgroupMountPath,
        node.layout,
        { onChurn, onThrottled },
        isNative(native) ? native : undefined,
      ),
    );
  // The pressure of this machine says nothing about a fake node.
  const isArmed =
    root.kind === 'host' &&
    !root.isFake &&
    start(pressureWake(native, '/proc/pressure/memory', readConfinement(root.files)));
  await reporter.trouble('native', problems.length === 0 ? undefined : problems.join('; '));
  return isArmed;
}
