import type { WritablePaths } from '#agent/assembly/limits/write-session.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { type Configuration, loadConfiguration } from '#agent/inputs/configuration.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import type { InputRoot } from '#agent/inputs/root.ts';
import { statsOption } from '#agent/inputs/stats-source.ts';
import type { Io } from '#agent/io.ts';
import type { NodeObject } from '#agent/model/node.ts';
import { isInCgroupFilesystem } from '#cgroup/disk/directories.ts';
import { parseListen } from '#config/nodeqos/listen-address.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';

/** nodeqos.yaml with the command line's overrides applied. */
export function settingsInForce(nodeqos: NodeQosSettings, params: RunParams): NodeQosSettings {
  const { mode = nodeqos.mode, listen = nodeqos.listen, intervalMs = nodeqos.loop.intervalMs } = params;
  return {
    ...nodeqos,
    mode,
    loop: { ...nodeqos.loop, intervalMs, minIntervalMs: Math.min(nodeqos.loop.minIntervalMs, intervalMs) },
    audit: { ...nodeqos.audit, ...defined({ file: params.auditLog }) },
    listen,
    page: { listen: params.page ?? nodeqos.page.listen },
  };
}

/** Disables all writes and evictions, for an agent that has started without the kubelet's files or its pod list and waits for them. */
export function onHold(settings: NodeQosSettings): NodeQosSettings {
  const { memoryQos, eviction, taints } = settings;
  return {
    ...settings,
    mode: 'dry-run',
    memoryQos: { ...memoryQos, enabled: false },
    eviction: { ...eviction, enabled: false },
    taints: { ...taints, evict: false },
  };
}

/** Loads the configuration. An invalid one fails with the status that services use for it (sysexits: EX_CONFIG). */
export function loadRunConfiguration(
  params: RunParams,
  root: InputRoot,
  io: Io,
  node: NodeObject | undefined,
): Configuration {
  const optionDropIns = params.stats === undefined ? [] : [statsOption(params.stats)];
  try {
    return loadConfiguration({ ...params.files, optionDropIns, areForAgent: true }, root, io, node);
  } catch (error) {
    if (error instanceof Failure && error.status === EXIT.badData) {
      throw new Failure(EXIT.badConfiguration, error.message);
    }
    throw error;
  }
}

/** A file or directory that `run` creates, and the setting that names it. */
interface CreatedPath {
  readonly path: string;
  /** Set if the path came from the command line; otherwise it came from `key` in nodeqos.yaml. */
  readonly option?: string;
  readonly key: string;
}

/**
 * Rejects paths inside the cgroup filesystem, where a new directory would be a new cgroup. Throws Failure: 64 for a path
 * from the command line, 78 for one from nodeqos.yaml, whose display name is `file`. Creates nothing.
 */
export function rejectPathsInCgroupfs(
  settings: NodeQosSettings,
  params: RunParams,
  { cgroupMountPath, stateDirectory }: WritablePaths,
  file: string | undefined,
): void {
  for (const { path, option, key } of createdPaths(settings, params, stateDirectory)) {
    if (!isInCgroupFilesystem(path, cgroupMountPath)) continue;
    const why = `is in the cgroup filesystem (mounted at ${cgroupMountPath}), where a new directory is a new cgroup; choose a path outside the mount`;
    if (option !== undefined) throw new Failure(EXIT.usage, `${option} ${path} ${why}`);
    throw new Failure(
      EXIT.badConfiguration,
      `${file === undefined ? '' : `${file}: `}${key}: ${path} ${why}`,
    );
  }
}

function createdPaths(
  { audit, listen, page }: NodeQosSettings,
  params: RunParams,
  stateDirectory: string,
): readonly CreatedPath[] {
  const ownAudit = audit.file === undefined ? 'audit.jsonl' : undefined;
  return [
    { path: stateDirectory, key: 'stateDir' },
    // A file in the state directory may be a symlink to anywhere.
    ...[ownAudit, 'trace.jsonl'].flatMap((name) =>
      name === undefined ? [] : [{ path: `${stateDirectory}/${name}`, key: 'stateDir' }],
    ),
    ...(audit.file === undefined
      ? []
      : [{ path: audit.file, key: 'audit.file', ...named('--audit-log', params.auditLog) }]),
    ...socketPath(listen, { key: 'listen', ...named('--listen', params.listen) }),
    ...socketPath(page.listen, { key: 'page.listen', ...named('--page', params.page) }),
  ];
}

function socketPath(listen: string, origin: Omit<CreatedPath, 'path'>): readonly CreatedPath[] {
  const address = parseListen(listen);
  return address.ok && address.value.kind === 'unix' ? [{ path: address.value.path, ...origin }] : [];
}

function named(option: string, given: string | undefined): { readonly option?: string } {
  return given === undefined ? {} : { option };
}
