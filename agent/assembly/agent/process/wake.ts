import { childController } from '#agent/deadline.ts';
import { configurationPaths } from '#agent/inputs/configuration.ts';
import { podPaths } from '#agent/inputs/pods.ts';
import { isNative } from '#agent/native/native.ts';
import { readConfinement } from '#agent/observe/agent/confinement.ts';
import { isKeptPipe } from '#agent/observe/files/input-file.ts';
import { cgroupWake } from '#agent/observe/wake/cgroup-events.ts';
import { pressureWake } from '#agent/observe/wake/psi.ts';
import { filesWake, watchReplacedMounts } from '#agent/observe/wake/reload.ts';
import type { WakeSource } from '#agent/ports.ts';
import type { Daemon } from '../daemon.ts';

/** The files to watch. Only those named at startup are watched; the periodic reading of the node notices changes to any others. */
export function watchedPaths({
  env,
  inputs: { node, taints },
}: Daemon): Readonly<Record<'configuration' | 'pods' | 'taints', readonly string[]>> {
  const configuration = configurationPaths(env.params, node.texts.kubelet.paths).filter(
    (path) => !isKeptPipe(path),
  );
  return { configuration, pods: podPaths(node), taints: taints.paths };
}

/** Starts everything that can trigger an early tick: memory pressure, created and removed cgroups, changed files, SIGHUP. */
export async function startWakeSources(daemon: Daemon, hangups: WakeSource | undefined): Promise<void> {
  const { reporter, reload } = daemon;
  const { root, native, wakeup } = daemon.env;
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

  const ofCgroups = await watchCgroups(daemon);
  // The pressure of this machine says nothing about a fake node.
  const pressure =
    root.kind === 'host' && !root.isFake
      ? pressureWake(native, '/proc/pressure/memory', readConfinement(root.files))
      : undefined;
  const ofPressure = pressure?.start(wakeup.wake, signal);
  await reporter.reportFailure('native', [ofCgroups, ofPressure].filter(Boolean).join('; ') || undefined);
  daemon.isPressureTriggerArmed = pressure !== undefined && ofPressure === undefined;
}

/**
 * Watches kubepods, and moves the watch if a kubelet that starts later puts it elsewhere. Resolves with the first watch's error, if
 * any.
 */
async function watchCgroups(daemon: Daemon): Promise<string | undefined> {
  const { agent, throttles, stopping } = daemon;
  const { root, native, wakeup } = daemon.env;
  const mountPath = root.cgroupMountPath;
  if (mountPath === undefined) return undefined;
  const onChurn = (): void => {
    agent.noteCgroupChurn();
    wakeup.wakeSoon();
  };
  const onThrottled = (): void => {
    throttles.relief.noteThrottling();
  };
  const inotify = isNative(native) ? native : undefined;
  let watched: { readonly kubepods: string; readonly stop: AbortController } | undefined;
  let problem: string | undefined;
  await daemon.onEachLoad(({ node: { layout } }) => {
    if (layout.kubepods === watched?.kubepods) return;
    watched?.stop.abort();
    watched = { kubepods: layout.kubepods, stop: childController(stopping.signal) };
    const source = cgroupWake(mountPath, layout, { onChurn, onThrottled }, inotify);
    problem = source.start(wakeup.wake, watched.stop.signal);
  });
  return problem;
}
