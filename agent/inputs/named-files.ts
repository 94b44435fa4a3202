// Checks that the files which nodeqos.yaml names exist. Without this, a mistyped path would leave the defaults in force, and an
// enforcing agent would remove the protection that the real file asks for.

import { statSync } from 'node:fs';
import { codeOf } from '#cgroup/disk/system-error.ts';
import type { Diagnostic } from '#config/diagnostic.ts';
import { PLATFORMS } from '#config/kubelet/platforms.ts';
import { nodeqosDiagnostic } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import type { ConfigurationTexts } from '../observe/files/configuration-files.ts';
import { socketPath } from '../observe/node/runtime-socket.ts';
import { parseSourceName } from '../observe/pods/source-name.ts';
import type { ConfigurationFiles, NodeParams } from './params.ts';
import { hostPath, type InputRoot } from './root.ts';

/** A file, directory or socket that a setting names. Paths that nodeqos creates, such as `stateDir`, are not included. */
interface NamedFile {
  readonly key: string;
  /** The path on this machine; undefined if the setting names none, or an option overrides it. */
  readonly path: string | undefined;
  readonly noun: string;
}

export interface MissingFile {
  /** The path on this machine. */
  readonly path: string;
  readonly diagnostic: Diagnostic;
}

/** nodeqos.yaml, and the node that its paths are on. */
interface ConfiguredPaths {
  readonly nodeqos: NodeQosSettings;
  readonly texts: { readonly nodeqos: ConfigurationTexts };
  readonly root: InputRoot | undefined;
}

/** All named files that are missing, for `check` and `doctor` to report. */
export function missingFiles(naming: ConfiguredPaths, params: NodeParams): readonly MissingFile[] {
  return [...awaitedFiles(naming, params), ...missingOf(naming, peerFiles(naming, params))];
}

/**
 * The missing files that the agent waits for: the kubelet's configuration and the pod source. Any other missing file disables
 * only the feature that needs it. A path that the `accepted` settings also name cannot be a typo, and is left out.
 */
export function awaitedFiles(
  naming: ConfiguredPaths,
  params: NodeParams,
  accepted?: ConfiguredPaths,
): readonly MissingFile[] {
  const known = new Set((accepted ? neededFiles(accepted, params) : []).map(({ path }) => path));
  return missingOf(
    naming,
    neededFiles(naming, params).filter(({ path }) => !known.has(path)),
  );
}

function neededFiles(naming: ConfiguredPaths, { files, pods }: NodeParams): readonly NamedFile[] {
  const ofPods = pods.source === undefined ? podFiles(naming.nodeqos.pods.source, naming.root) : [];
  return [...kubeletFiles(naming, files), ...ofPods];
}

/**
 * The missing kubelet files. A command needs to check only these: any other file fails when it is read, but these would silently
 * be replaced by the kubelet's defaults.
 */
export function missingKubeletFiles(
  naming: ConfiguredPaths,
  files: ConfigurationFiles,
): readonly MissingFile[] {
  return missingOf(naming, kubeletFiles(naming, files));
}

/** Whether a path is known not to exist. A path that this user may not access does not count as missing. */
export function isMissing(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined;
  } catch (error) {
    return codeOf(error) === 'ENOTDIR';
  }
}

function missingOf({ root, texts }: ConfiguredPaths, named: readonly NamedFile[]): readonly MissingFile[] {
  // Skip a capture, which stores its inputs at other paths.
  if (root === undefined || root.capture !== undefined) return [];
  const { main, dropIns } = texts.nodeqos;
  return named.flatMap(({ key, path, noun }) => {
    if (path === undefined || !isMissing(path)) return [];
    const problem = { path: key.split('.'), message: `there is no ${noun} ${path}; check the path` };
    return { path, diagnostic: nodeqosDiagnostic(problem, main, dropIns) };
  });
}

/** The kubelet's files that nodeqos.yaml names. The default file is left out, since it need not exist. */
function kubeletFiles({ nodeqos, root }: ConfiguredPaths, files: ConfigurationFiles): readonly NamedFile[] {
  if (files.areMounted === true) return [];
  const { file, dropInDir } = nodeqos.kubeletConfiguration;
  const isRead = (files.kubelet ?? files.kubeletText) === undefined && file !== PLATFORMS.kubeadm.file;
  return [
    inRoot(root, 'kubeletConfiguration.file', isRead ? file : undefined),
    inRoot(root, 'kubeletConfiguration.dropInDir', files.kubeletDropIns ? undefined : dropInDir, 'directory'),
  ];
}

const KUBELET_CREDENTIALS = ['tokenFile', 'caFile', 'clientCertificateFile', 'clientKeyFile'] as const;

function peerFiles({ nodeqos, root }: ConfiguredPaths, params: NodeParams): readonly NamedFile[] {
  const { stats, kubelet, api, runtime, taints } = nodeqos;
  const summary = params.stats === undefined ? /^summary:(.+)$/s.exec(stats.source)?.[1] : undefined;
  const endpoint = runtime.endpoint && socketPath(runtime.endpoint, (path) => hostPath(root, path));
  return [
    inRoot(root, 'stats.source', summary),
    ...KUBELET_CREDENTIALS.map((key) => inRoot(root, `kubelet.${key}`, kubelet[key])),
    inRoot(root, 'api.kubeconfig', api.kubeconfig),
    { key: 'runtime.endpoint', path: endpoint, noun: 'socket' },
    inRoot(root, 'taints.node', taints.evict ? taints.node : undefined),
  ];
}

function podFiles(name: string, root: InputRoot | undefined): readonly NamedFile[] {
  const key = 'pods.source';
  const source = parseSourceName(name);
  if ('path' in source) return [inRoot(root, key, source.path, source.kind === 'dir' ? 'directory' : 'file')];
  if (!('socket' in source)) return [];
  return [{ key, path: socketPath(source.socket), noun: 'socket' }];
}

function inRoot(
  root: InputRoot | undefined,
  key: string,
  path: string | undefined,
  noun = 'file',
): NamedFile {
  return { key, path: path && hostPath(root, path), noun };
}
