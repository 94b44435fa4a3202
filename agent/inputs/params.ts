import { type TextFile } from '#config/diagnostic.ts';
import type { KubeletReadOptions } from '#config/kubelet/read.ts';
import { type CgroupDriver } from '#config/kubelet/settings.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';
import { type NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type WhatIf } from '#config/policy.ts';
import type { Failure } from '../exit.ts';
import { type Io } from '../io.ts';
import type { PublishedKubelet } from '../model/node.ts';
import type { KubeletConfigurationTexts, KubeletFilePaths } from '../observe/files/configuration-files.ts';
import { type RootOptions } from '../observe/node/root.ts';
import { type StatsSource } from './stats-source.ts';

/**
 * A command's parsed and validated parameters for loading a node. cli/parse-params.ts builds them, so no code below cli/ sees an
 * option.
 */
export interface NodeParams {
  /** undefined when offline: the answer is computed from files alone. */
  readonly location: RootOptions | undefined;
  readonly files: ConfigurationFiles;
  readonly machine: MachineOverrides;
  readonly policy: WhatIf;
  readonly pods: PodSelection;
  /** Overrides `stats.source`. */
  readonly stats: StatsSource | undefined;
  /** The cluster from which to fetch the inputs that no option names. If it is set, `location` is undefined. */
  readonly cluster?: ClusterTarget;
}

/** A node that is reached through kubectl. */
export interface ClusterTarget extends ClusterAccess {
  readonly nodeName: string;
}

/** How kubectl reaches a cluster. An undefined kubeconfig or context is left to kubectl. */
export interface ClusterAccess {
  readonly kubeconfig: string | undefined;
  readonly context: string | undefined;
  /** The timeout of each request. The default is long enough for a login. */
  readonly timeoutMs?: number;
}

/** The options by which kubectl chooses that cluster. */
export function kubectlFlags(access: ClusterAccess | undefined): readonly string[] {
  return Object.entries({ kubeconfig: access?.kubeconfig, context: access?.context }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]),
  );
}

/** The parameters of a command that cannot run offline. */
export interface OnNodeParams extends NodeParams {
  readonly location: RootOptions;
}

/** The parameters of `run`. A defined value overrides its setting in nodeqos.yaml, after a reload too. */
export interface RunParams extends OnNodeParams {
  readonly once: boolean;
  readonly mode: NodeQosSettings['mode'] | undefined;
  readonly intervalMs: number | undefined;
  readonly auditLog: string | undefined;
  readonly listen: string | undefined;
  readonly page: string | undefined;
}

/** Paths on this machine that replace the node's own configuration files. */
export interface ConfigurationFiles {
  readonly nodeqos?: string;
  /** Overrides `profile` in nodeqos.yaml. */
  readonly profile?: Profile;
  /** Command-line options in the form of drop-ins for nodeqos.yaml, which are applied last. */
  readonly optionDropIns?: readonly TextFile[];
  readonly kubelet?: string;
  /** A fetched /configz, in place of `kubelet`. */
  readonly kubeletText?: TextFile;
  readonly kubeletDropIns?: string;
  /**
   * Whether `kubelet` and `kubeletDropIns` are the node's own files, mounted by the DaemonSet. The kubelet's flags then apply,
   * and either path may be missing.
   */
  readonly areMounted?: boolean;
  /** The caller is the agent. It waits for missing files that nodeqos.yaml names, and starts despite the kubelet's invalid values. */
  readonly areForAgent?: boolean;
  /** The kubelet release that the files are for, 34 for 1.34; overrides the detected one. */
  readonly kubeletMinor?: number;
  /** The values that the kubelet has published on its Node, or why the Node could not be fetched. Absent if it was not requested. */
  readonly published?: PublishedKubelet | Failure;
  /** The kubelet's files as a running agent has last read them. */
  readonly lastKubeletFiles?: Pick<KubeletConfigurationTexts, 'main' | 'dropIns'> & {
    readonly paths: KubeletFilePaths;
  };
  /** Takes the place of the kubelet's files and flags, which are then not read. */
  readonly keptKubelet?: KubeletConfigurationTexts &
    KubeletReadOptions & { readonly paths: KubeletFilePaths };
}

/** Each field overrides the detected value, and the value that a capture was made with. */
export interface MachineOverrides {
  readonly nodeFile?: string;
  /** A fetched Node, in place of `nodeFile`. */
  readonly nodeText?: TextFile;
  /** Selects one of several Nodes in `nodeFile`. */
  readonly nodeName?: string;
  readonly memoryCapacityBytes?: bigint;
  readonly pageSizeBytes?: number;
  readonly cgroupDriver?: CgroupDriver;
}

export interface PodSelection {
  /** Overrides `pods.source` and has its syntax. Kept verbatim, since messages and captures quote it. */
  readonly source: string | undefined;
  /** Files that are read together with a file `source`. */
  readonly moreFiles?: readonly string[];
  /** A fetched PodList, in place of `source`. */
  readonly text?: TextFile;
  readonly nodeName: string | undefined;
}

/** The parts of Io that loading needs. `warn` is called while loading, so a warning is shown even if a later step fails. */
export type LoadContext = Pick<Io, 'warn' | 'env' | 'signal'> & Partial<Pick<Io, 'err'>>;
