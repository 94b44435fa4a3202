import { configurationPaths } from '#agent/inputs/configuration.ts';
import { podPaths } from '#agent/inputs/pods.ts';
import { isNative } from '#agent/native/native.ts';
import { readConfinement } from '#agent/observe/agent/confinement.ts';
import { isKeptPipe } from '#agent/observe/files/input-file.ts';
import { cgroupWake } from '#agent/observe/wake/cgroup-events.ts';
import { pressureWake } from '#agent/observe/wake/psi.ts';
import { filesWake, watchReplacedMounts } from '#agent/observe/wake/reload.ts';
import type { WakeSource } from '#agent/ports.ts';
import type { Daemon } from './daemon.ts';

/** Only the files named at startup are watched. Changes to files that a reload adds need a SIGHUP. */
export function watchedPaths({
  env,
  inputs: { node, taints },
}: Daemon): Readonly<Record<'configuration' | 'pods' | 'taints', readonly string[]>> {
  const configuration = configurationPaths(env.params, node.texts.kubelet.paths).filter(
    (path) => !isKeptPipe(path),
  );
  return { configuration, pods: podPaths(node), taints: taints.paths };
}

/** Starts everything that can trigger an early tick: memory pressure, created and removed cgroups, changed files, SIGHUP, a changed Node. */
export async function startWakeSources(daemon: Daemon, hangups: WakeSource | undefined): Promise<void> {
  const { agent, reporter, reload, mitigations } = daemon;
  const { root, native, wakeup } = daemon.env;
  const { node } = daemon.inputs;
  const { signal } = daemon.stopping;
  const requestReload = (): void => {
    reload.request();
    wakeup.wake();
  };
  const failed = (message: string): void => void reporter.reportFailure('native', message);
  const { configuration, pods, taints } = watchedPaths(daemon);
  filesWake('configuration', configuration, failed).start(requestReload, signal);
  filesWake('pods', pods, failed).start(wakeup.wakeSoon, signal);
  filesWake('taints', taints, failed).start(wakeup.wake, signal);
  const stale = (message: string | undefined): void => void reporter.reportFailure('stale-mount', message);
  watchReplacedMounts([...configuration, ...pods, ...taints], stale, signal);
  hangups?.start(requestReload, signal);
  // A kubelet that publishes other amounts has restarted, perhaps with other flags.
  void daemon.nodeWatch.follow(() => daemon.inputs, requestReload, signal);

  const onChurn = (): void => {
    agent.noteCgroupChurn();
    wakeup.wakeSoon();
  };
  const onThrottled = (): void => {
    mitigations.relief.noteThrottling();
  };
  const inotify = isNative(native) ? native : undefined;
  const cgroups =
    root.cgroupMountPath === undefined
      ? undefined
      : cgroupWake(root.cgroupMountPath, node.layout, { onChurn, onThrottled }, inotify);
  // The pressure of this machine says nothing about a fake node.
  const pressure =
    root.kind === 'host' && !root.isFake
      ? pressureWake(native, '/proc/pressure/memory', readConfinement(root.files))
      : undefined;
  const [ofCgroups, ofPressure] = [cgroups?.start(wakeup.wake, signal), pressure?.start(wakeup.wake, signal)];
  await reporter.reportFailure('native', [ofCgroups, ofPressure].filter(Boolean).join('; ') || undefined);
  daemon.isPressureTriggerArmed = pressure !== undefined && ofPressure === undefined;
}
