import { unthrottleRemedy } from '#agent/decide/memory-qos/likely-writer.ts';
import { type CgroupLayout, cgroupLayout } from '#cgroup/tree/layout.ts';
import { about, type Warning, warning } from '#cgroup/warning.ts';
import type { BothSettings, ImpossibleAmount } from '#config/eviction/capacity.ts';
import { isMemoryQosOn, usesItsFactor } from '#config/kubelet/memory-qos.ts';
import { settingsOnNode } from '#config/nodeqos/profile.ts';
import { type MemoryQosPolicy, memoryQosPolicy, type WhatIf } from '#config/policy.ts';
import type { MemoryQosSetup } from '../model/agent-state.ts';
import type { NodeObject } from '../model/node.ts';
import { readMovedDirectories } from '../observe/node/disk.ts';
import type { Machine } from '../observe/node/machine.ts';
import type { Configuration } from './configuration.ts';
import { kubeletEvidenceOf } from './kubelet-evidence.ts';
import {
  driverOf,
  machineOf,
  nodeObjectOf,
  smallCapacityWarnings,
  systemWarnings,
  withKubeletsCapacity,
} from './machine.ts';
import type { NodeParams } from './params.ts';
import { type PodSetup, podOrigin } from './pods.ts';
import type { InputRoot } from './root.ts';
import { type StatsSource, statsSource } from './stats-source.ts';

/** A node's configuration and machine, and where its pods and statistics come from. */
export interface NodeSetup extends PodSetup {
  readonly policy: MemoryQosPolicy;
  readonly nodeObject: NodeObject | undefined;
  /** With the command line's overrides applied. */
  readonly machine: Machine;
  readonly layout: CgroupLayout;
  readonly stats: StatsSource;
  readonly machineWarnings: readonly Warning[];
  readonly driverWarnings: readonly Warning[];
  /**
   * Set by `withoutImpossibleAmounts`. `kubelet` and `nodeqos` then hold the configured settings without the amounts that exceed the
   * node's capacity.
   */
  readonly amounts?: {
    readonly configured: BothSettings;
    readonly impossible: readonly ImpossibleAmount[];
  };
}

/** Marks `root` as defined, which it always is for a node that was loaded from OnNodeParams. */
export type WithRoot<T> = T & { readonly root: InputRoot };

/** The part of `loadNode` that is shared with `run` and `record`, which watch pods instead of listing them. Throws Failure. */
export function loadSetup(
  params: NodeParams,
  root: InputRoot | undefined,
  configurationFor: (node: NodeObject | undefined) => Configuration,
): NodeSetup {
  const nodeObject = nodeObjectOf(params.machine, root?.captured);
  const configuration = configurationFor(nodeObject);
  const { kubelet, withoutKubelet } = configuration;
  const origin = podOrigin(params.pods, root, nodeObject);
  const hasKubelet = kubeletEvidenceOf({ ...configuration, ...origin, nodeObject }) !== undefined;
  const nodeqos = settingsOnNode(configuration.nodeqos, withoutKubelet, hasKubelet);
  const { driver, warnings: driverWarnings } = driverOf(params.machine, root, kubelet);
  const layout = cgroupLayout(driver, kubelet.cgroupRoot);
  const observed = machineOf(params.machine, root, nodeObject, root?.captured);
  const machine = withKubeletsCapacity(observed, { root, layout, kubelet });
  const { flags, paths } = configuration.texts.kubelet;
  const movedDirectories = root && readMovedDirectories(root.files, flags, paths.dropInDir);
  return {
    ...configuration,
    ...origin,
    nodeqos,
    policy: memoryQosPolicy(kubelet, nodeqos, params.policy),
    nodeObject,
    machine: { ...machine, ...hugepageHandling(kubelet), movedDirectories },
    layout,
    stats: statsSource(params.stats, { root, nodeqos }),
    machineWarnings: [
      ...machine.warnings,
      ...systemWarnings(nodeObject),
      ...smallCapacityWarnings(params.machine.memoryCapacityBytes),
    ],
    driverWarnings,
  };
}

export function memoryQosSetupOf({ nodeqos, policy }: NodeSetup): MemoryQosSetup {
  return {
    enabled: nodeqos.memoryQos.enabled,
    reservationPolicy: policy.memoryReservationPolicy,
    throttlingFactor: policy.memoryThrottlingFactor,
    protection: policy.protection,
    ...(policy.scheme.kubeletSetsSums && { kubeletSetsSums: true }),
  };
}

/**
 * Warns about parts of the profile `protect` that the command or its options turn off. Parts that nodeqos.yaml turns off are
 * reported elsewhere, with their line.
 */
export function profileWarnings({ kubelet, nodeqos, policy }: NodeSetup, whatIf: WhatIf): readonly Warning[] {
  if (nodeqos.profile !== 'protect') return [];
  const isUnthrottled =
    policy.memoryThrottlingFactor === null &&
    memoryQosPolicy(kubelet, nodeqos).memoryThrottlingFactor !== null;
  const throttling =
    'profile protect leaves memory.high to nodeqos run: without the agent, a throttled container could hang';
  const protection =
    "--protection kubelet: the protect profile does not enable protection with the kubelet's layout, because that layout can get a pod OOM-killed; leave the option out";
  return [
    ...(isUnthrottled ? [warning('throttling-needs-agent', throttling)] : []),
    ...(whatIf.protection === 'kubelet' ? [warning('half-profile', protection)] : []),
  ].map((one) => about('memory-qos', one));
}

/**
 * Warns if the throttling factor may differ from the node's real one. `protect` has no factor of its own, so this also warns when
 * it uses the kubelet's.
 */
export function factorWarnings({ kubelet, nodeqos, policy }: NodeSetup, whatIf: WhatIf): readonly Warning[] {
  const { memoryThrottlingFactor: factor } = policy;
  if ((whatIf.throttlingFactor ?? nodeqos.memoryQos.throttlingFactor) !== undefined) return [];
  if (usesItsFactor(kubelet)) {
    const message = `profile protect throttles containers with a factor of ${factor}, as the kubelet does; to stop that, ${unthrottleRemedy(kubelet)}`;
    return nodeqos.profile === 'protect' && factor !== null
      ? [warning('throttling-from-kubelet', message)]
      : [];
  }
  // `settingWarnings` covers a factor that is known to be set. Under `safe` with the gate off, it does not matter whether one is.
  const isIrrelevant = policy.protection === 'safe' && !isMemoryQosOn(kubelet);
  if (kubelet.memoryThrottlingFactorMayBeDefault !== true || isIrrelevant) return [];
  const message = unknownFactorText(factor, isMemoryQosOn(kubelet));
  return [warning('throttling-not-known', message)];
}

/** `mayBeOn`: the gate is not set and the release is unknown, so the kubelet may be one that has no default factor. */
function unknownFactorText(factor: number | null, mayBeOn: boolean): string {
  const plan =
    factor === null
      ? 'no memory.high is planned, since /configz shows a memoryThrottlingFactor of 0.9 even if none is set'
      : 'memory.high is planned with the memoryThrottlingFactor of 0.9 that /configz shows even if none is set';
  if (mayBeOn)
    return `${plan}; only kubelets before 1.37 do that, so give the release with --kubelet-version`;
  return factor === null
    ? `${plan}; if the kubelet's file does set it, the agent on the node throttles with it`
    : `${plan}; this kubelet throttles nothing, and the agent on the node does so only if the kubelet's file sets the factor`;
}

const HUGEPAGE_AWARE_SINCE_MINOR = 37;

function hugepageHandling({
  isHugepageGateExplicitlyOff: isHugepageGateExplicitlyOff,
  version,
}: Configuration['kubelet']): Pick<
  NodeSetup['machine'],
  'hugepagesCountAsAvailable' | 'kubeletIgnoresHugepages'
> {
  if (isHugepageGateExplicitlyOff === true) return { hugepagesCountAsAvailable: true };
  return version !== undefined && version.minor < HUGEPAGE_AWARE_SINCE_MINOR
    ? { kubeletIgnoresHugepages: true }
    : {};
}
