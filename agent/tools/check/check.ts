import {
  type HiddenMemory,
  type MemoryHeadroom,
  memoryHeadroom,
} from '#agent/decide/node/memory-headroom.ts';
import { Failure } from '#agent/exit.ts';
import { configurationPaths, withPodsFromApi } from '#agent/inputs/configuration.ts';
import {
  assumesDefaults,
  type EffectiveKubelet,
  effectiveKubelet,
  NO_KUBELET_CONFIGURATION,
} from '#agent/inputs/effective-kubelet.ts';
import { machineOf, nodeObjectOf } from '#agent/inputs/machine.ts';
import { missingFiles } from '#agent/inputs/named-files.ts';
import { nodeUncheckedMessage } from '#agent/inputs/own-node.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { lacksClusterAccess } from '#agent/inputs/pod-source.ts';
import { type InputRoot, loadRoot, unlessWorkstation, withSeenKubelet } from '#agent/inputs/root.ts';
import { readNodeFacts } from '#agent/inputs/thresholds.ts';
import { WatchedTaints } from '#agent/inputs/watched-taints.ts';
import type { ConfigurationTexts } from '#agent/observe/files/configuration-files.ts';
import { OversizedInput } from '#agent/observe/files/input-file.ts';
import { readHiddenMemory } from '#agent/observe/node/own-memory.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { detectDriver } from '#cgroup/tree/driver.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { API_VERSION } from '#config/api-version.ts';
import type { Diagnostic } from '#config/diagnostic.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import { hasEvictionHardFlag } from '#config/kubelet/flags.ts';
import { isMemoryQosOn } from '#config/kubelet/memory-qos.ts';
import type { KubeletReading } from '#config/kubelet/read.ts';
import type { CgroupDriver, KubeletSettings } from '#config/kubelet/settings.ts';
import { type KubeletVersion, rulesMinor } from '#config/kubelet/version.ts';
import { settingsOnNode } from '#config/nodeqos/profile.ts';
import { type NodeQosReading, nodeqosDiagnostic, readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings, TaintSettings } from '#config/nodeqos/settings.ts';
import { formatQuantity, type Quantity } from '#config/numbers/quantity.ts';
import {
  evictionThresholds,
  maxPodGracePeriodSeconds,
  memoryQosPolicy,
  pressureTransitionPeriodMs,
  reliefScope,
} from '#config/policy.ts';
import type { Threshold } from '#config/signal.ts';
import type { ConfigurationSummary } from '#config/summary.ts';
import { defined } from '#config/text/defined.ts';
import { withBriefDeadline, withOwnNode } from '../shared/with-own-node.ts';
import { checkInputs } from './inputs.ts';
import { sharedNodeErrors } from './manifests.rules.ts';
import { cpuWarnings, daemonSetSettings, type Manifests } from './manifests.ts';
import { nodeDiagnostics } from './node-diagnostics.ts';
import { kubectlSelectors } from './node-selection.rules.ts';
import { type ProfileReport, profileReport } from './profile-report.rules.ts';
import { statePathWarnings } from './state-paths.ts';
import { expectedSummary, nothingToEnforce } from './summary.rules.ts';

export interface ConfigReport {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: 'ConfigReport';
  /** Absent if the configuration is invalid. */
  readonly summary?: ConfigurationSummary;
  readonly valid: boolean;
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  /** Says which settings were taken from a wrapping object or from the running kubelet. Absent if none were. */
  readonly notes?: readonly string[];
  /** The facts about the node that the summary depends on, and that `check` could not look up; absent if there are none. */
  readonly assumes?: readonly NodeAssumption[];
  /** Absent if the version is unknown, in which case the default rules apply. */
  readonly kubeletVersion?: VersionReport;
  readonly effective?: EffectiveConfiguration;
  /** Present whenever `effective` is. */
  readonly profile?: ProfileReport;
  /**
   * The headroom that the hard memory threshold leaves. null if there is no such threshold, and absent if `check` had no node to
   * read.
   */
  readonly memoryRoom?: MemoryHeadroom | null;
  /** Present if a flag sets the kubelet's hard thresholds. */
  readonly hasEvictionHardFlag?: true;
  /**
   * Present if manifests were checked. `errors` and `warnings` then cover all DaemonSets, and each entry has its own effective
   * settings.
   */
  readonly daemonSets?: readonly DaemonSetReport[];
}

type NodeAssumption = 'kubelet-runs' | 'kubelet-defaults';

/** The part of the report that describes one configuration. */
export type SettingsReport = Omit<ConfigReport, 'apiVersion' | 'kind' | 'daemonSets'>;

export interface DaemonSetReport extends SettingsReport {
  readonly namespace?: string;
  readonly name: string;
  /** Label selectors, of which a node must match one to get an agent. Empty if its labels do not matter. */
  readonly nodeSelectors: readonly string[];
  /** Whether each pod restores the original values before its agent starts. */
  readonly resets: boolean;
  /** Present whenever `effective` is. */
  readonly mode?: NodeQosSettings['mode'];
}

const HEAD = { apiVersion: API_VERSION, kind: 'ConfigReport' } as const;

export type EffectiveConfiguration = Readonly<ReturnType<typeof effective>>;

interface VersionReport {
  readonly rules: string;
  readonly source: KubeletVersion['source'];
  /**
   * The MemoryQoS gate with this release's default applied. In contrast, `effective.memoryQosGate` is true unless the gate is set
   * to false.
   */
  readonly memoryQosGate?: boolean;
}

interface CheckParams extends NodeParams {
  /** The argument of `check FILE`. */
  readonly path: string | undefined;
}

interface CheckResult {
  readonly report: ConfigReport;
  /** The files to watch for a change. */
  readonly paths: readonly string[];
}

interface FilesResult extends CheckResult {
  /** No KubeletConfiguration was found, and none was named. */
  readonly lacksKubeletConfiguration: boolean;
}

/** `nodeqos check`. Throws Failure 66 and 77 for unreadable files, and 69 for a cluster that does not answer. */
export async function checkConfiguration(params: CheckParams, context: LoadContext): Promise<CheckResult> {
  const { location, path } = params;
  const root = location && (await loadRoot(location));
  try {
    const { files, nodeqos, manifests } = checkInputs(path, params.files, root);
    const named = await withClusterNode({ ...params, files }, context);
    if (manifests === undefined) {
      const { lacksKubeletConfiguration, ...result } = await checkFiles(named, nodeqos, root, context);
      if (lacksKubeletConfiguration) context.warn(NO_KUBELET_CONFIGURATION);
      return result;
    }
    const paths = [path, files.kubelet, files.kubeletDropIns].filter((one) => one !== undefined);
    return { report: await checkManifests(manifests, named, context), paths };
  } catch (error) {
    if (!(error instanceof OversizedInput)) throw error;
    return {
      report: refusalReport(error.diagnostic),
      paths: [error.diagnostic.file, ...configurationPaths(params, defaultSettings().kubeletConfiguration)],
    };
  }
}

async function withClusterNode(params: NodeParams, context: LoadContext): Promise<NodeParams> {
  if (params.cluster === undefined) return params;
  const { withNodeAndConfigz } = await import('../shared/from-cluster.ts');
  return await withNodeAndConfigz(params, params.cluster, context);
}

/**
 * Checks each agent DaemonSet. The agents will run on other machines, so this machine is not read, and only the options can
 * describe their nodes.
 */
async function checkManifests(
  manifests: Manifests,
  params: NodeParams,
  context: LoadContext,
): Promise<ConfigReport> {
  if ('diagnostic' in manifests) return refusalReport(manifests.diagnostic);
  const daemonSets: DaemonSetReport[] = [];
  for (const agent of manifests.agents) {
    const { namespace, name, texts, ...own } = await daemonSetSettings(agent);
    // Manifests never include the kubelet's configuration, so its absence gets no warning here.
    const { report } = await checkFiles(params, texts, undefined, context);
    const [errors, warnings] = [
      [...[...own.errors, ...sharedNodeErrors(agent, manifests.agents)].map(ordered), ...report.errors],
      [...[...own.warnings, ...cpuWarnings(agent, report.summary)].map(ordered), ...report.warnings],
    ];
    const { summary, assumes, notes, kubeletVersion, effective: values, profile } = report;
    const isValid = errors.length === 0;
    daemonSets.push({
      namespace,
      name,
      nodeSelectors: kubectlSelectors(agent.nodes),
      resets: agent.resets,
      ...(isValid && { summary, assumes }),
      valid: isValid,
      errors,
      warnings,
      notes,
      kubeletVersion,
      ...(isValid && { mode: summary?.mode, effective: values, profile }),
    });
  }
  return {
    ...HEAD,
    valid: daemonSets.every(({ valid }) => valid),
    errors: daemonSets.flatMap(({ errors }) => errors),
    warnings: daemonSets.flatMap(({ warnings }) => warnings),
    daemonSets,
  };
}

/** The report on an input that cannot be checked at all. */
function refusalReport(diagnostic: Diagnostic): ConfigReport {
  return { ...HEAD, valid: false, errors: [ordered(diagnostic)], warnings: [] };
}

async function checkFiles(
  asked: NodeParams,
  own: ConfigurationTexts,
  root: InputRoot | undefined,
  context: LoadContext,
): Promise<FilesResult> {
  const nodeqosReading = readNodeQosConfiguration(own.main, own.dropIns);
  const nodeqos = withPodsFromApi(nodeqosReading.settings ?? defaultSettings(), root, context.env);
  const params = await withOwnNode(asked, { root, nodeqos: withBriefDeadline(nodeqos) }, context);
  const nodeObject = nodeObjectOf(params.machine, root?.captured);
  const seen = withSeenKubelet(root, nodeqos.stateDir);
  const kubelet = effectiveKubelet({ files: params.files, root: seen, nodeqos }, nodeObject, 'strict');
  const { inputs } = kubelet;
  const texts = { kubelet: inputs, nodeqos: own };
  const missingFileDiagnostics = missingFiles({ nodeqos, texts, root }, params).map(
    ({ diagnostic }) => diagnostic,
  );
  const lacksKubeletConfiguration = missingFileDiagnostics.length === 0 && assumesDefaults(kubelet);
  const cgroupRoot = kubelet.settings?.cgroupRoot ?? '/';
  const driver = root && detectDriver(root.cgroups, cgroupRoot);
  const node = unlessWorkstation(seen, driver !== undefined);
  const missing = missingCgroups(kubelet.settings, driver, node);
  const sources = {
    root: node,
    layout: cgroupLayout(driver ?? 'systemd', cgroupRoot),
    machine: machineOf(params.machine, node, nodeObject, root?.captured),
    nodeqos,
    nodeObject,
  };
  const facts = readNodeFacts(sources);
  const checked = { ...sources, texts, withoutKubelet: nodeqosReading.withoutKubelet };
  const ofNode = nodeDiagnostics(checked, kubelet.settings, params.files, facts);
  const report = configReport(
    {
      ...kubelet,
      errors: [...kubelet.errors, ...ofNode.errors],
      warnings: [...kubelet.warnings, ...nodeCheckWarnings(kubelet, params), ...ofNode.warnings, ...missing],
    },
    withDiagnostics(
      nodeqosReading,
      missingFileDiagnostics,
      node === undefined && params.files.nodeqos !== undefined,
      [
        ...(missingFileDiagnostics.some(({ path }) => path === 'taints.node')
          ? []
          : taintWarnings(nodeqos.taints, root, own)),
        ...(own.skipped ?? []),
        ...statePathWarnings(nodeqos, root, own),
        ...idleAgentWarnings({ kubelet, nodeqos: nodeqosReading }, own, params, facts),
      ],
    ),
    node && readHiddenMemory(node),
    {
      ...facts,
      lacksClusterAccess:
        kubelet.settings && lacksClusterAccess({ root: node, kubelet: kubelet.settings, nodeqos }),
    },
  );
  return {
    report: {
      ...report,
      assumes: report.valid ? assumptions(node ?? nodeObject, lacksKubeletConfiguration) : undefined,
      kubeletVersion: inputs.version && versionReport(inputs.version, kubelet.settings),
      ...(hasEvictionHardFlag(inputs.flags) && { hasEvictionHardFlag: true }),
    },
    paths: configurationPaths(params, inputs.paths),
    lacksKubeletConfiguration,
  };
}

function assumptions(
  node: object | undefined,
  lacksKubeletConfiguration: boolean,
): readonly NodeAssumption[] | undefined {
  if (node !== undefined) return undefined;
  return lacksKubeletConfiguration ? ['kubelet-runs', 'kubelet-defaults'] : ['kubelet-runs'];
}

/**
 * Warns if the settings leave the agent nothing to enforce. Drop-ins that are checked without their nodeqos.yaml get no such
 * warning, since that file may have the missing settings.
 */
function idleAgentWarnings(
  { kubelet, nodeqos }: { readonly kubelet: KubeletReading; readonly nodeqos: NodeQosReading },
  { main, dropIns }: ConfigurationTexts,
  { files }: NodeParams,
  { hasKubelet }: NodeFacts,
): readonly Diagnostic[] {
  const isOnlyDropIns = main === undefined && files.nodeqos !== undefined;
  if (isOnlyDropIns || kubelet.settings === undefined || nodeqos.settings === undefined) return [];
  return nothingToEnforce(kubelet.settings, nodeqos.settings, hasKubelet).map((problem) =>
    nodeqosDiagnostic(problem, main, dropIns),
  );
}

/** Warns if the Node could not be fetched, was used in place of the kubelet's files, or contradicts them. */
function nodeCheckWarnings({ nodeCheck }: EffectiveKubelet, { files }: NodeParams): readonly Diagnostic[] {
  const unchecked = files.published instanceof Failure ? nodeUncheckedMessage(files.published) : undefined;
  return [unchecked, nodeCheck.warning?.message].flatMap((message) =>
    message === undefined ? [] : [{ file: 'KubeletConfiguration', path: '', message }],
  );
}

/**
 * Adds diagnostics to a reading. Missing files are errors on the node, but only warnings on another machine (`isAway`), where they
 * need not exist.
 */
function withDiagnostics(
  reading: NodeQosReading,
  missingFileDiagnostics: readonly Diagnostic[],
  isAway: boolean,
  more: readonly Diagnostic[],
): NodeQosReading {
  const warnings = [...reading.warnings, ...more];
  if (!isAway) return { ...reading, errors: [...reading.errors, ...missingFileDiagnostics], warnings };
  const ifHere = missingFileDiagnostics.map((one) => ({
    ...one,
    message: `${one.message}, if the file is for this machine`,
  }));
  return { ...reading, warnings: [...warnings, ...ifHere] };
}

function versionReport(version: KubeletVersion, settings: KubeletSettings | undefined): VersionReport {
  const minor = rulesMinor(version);
  const gate = settings && isMemoryQosOn(settings);
  return { rules: `1.${minor}`, source: version.source, memoryQosGate: gate };
}

/** Warns about enforced reserved cgroups that do not exist. The kubelet does not create them, and does not start without them. */
function missingCgroups(
  kubelet: KubeletSettings | undefined,
  driver: CgroupDriver | undefined,
  node: NodeRoot | undefined,
): readonly Diagnostic[] {
  if (kubelet === undefined || driver === undefined || node === undefined) return [];
  const { cgroups } = node;
  const layout = cgroupLayout(driver, kubelet.cgroupRoot);
  return (['kube', 'system'] as const).flatMap((owner) => {
    const path = `${owner}ReservedCgroup` as const;
    const cgroup = layout.reservedCgroup(kubelet[path] ?? '');
    const isEnforced = kubelet.enforceNodeAllocatable.some((key) => key.startsWith(owner));
    if (!isEnforced || cgroup === undefined || cgroups.readDirectory(cgroup).kind !== 'missing') return [];
    return [
      {
        file: cgroups.nameOf(cgroup),
        path,
        message:
          'this cgroup does not exist, and the kubelet does not start without it; create it or name another',
      },
    ];
  });
}

/**
 * Checks the Node file of `taints.node`. An invalid file is only a warning: it stops `run` from starting, but is not part of the
 * configuration.
 */
function taintWarnings(
  settings: TaintSettings,
  root: NodeRoot | undefined,
  own: ConfigurationTexts,
): readonly Diagnostic[] {
  const file = own.main?.file ?? own.dropIns.at(-1)?.file;
  if (root === undefined || file === undefined) return [];
  const taints = new WatchedTaints(settings, { root, nodeName: undefined });
  try {
    taints.first(0);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const message = `run will not start with it: ${error.message}`;
    return [{ file, path: 'taints.node', message }];
  }
  return taints.warnings().map(({ message }) => ({ file, path: 'taints.extra', message }));
}

/** The settings to use if nodeqos.yaml is invalid, so that the kubelet's files are read from their default paths. */
function defaultSettings(): NodeQosSettings {
  const { settings } = readNodeQosConfiguration(undefined, []);
  if (settings === undefined) throw new Error('the configuration without any file has errors');
  return settings;
}

/** The document of `check`: the diagnostics of both configurations and, if they are valid, the effective settings. */
export function configReport(
  kubelet: KubeletReading,
  nodeqos: NodeQosReading,
  hidden?: HiddenMemory,
  node: NodeFacts & { readonly lacksClusterAccess?: boolean } = { hasKubelet: true },
): ConfigReport {
  const errors = [...nodeqos.errors, ...kubelet.errors].map(ordered);
  const warnings = [...nodeqos.warnings, ...kubelet.warnings].map(ordered);
  const notes = defined({
    notes: kubelet.notes?.length === 0 ? undefined : kubelet.notes?.map(({ message }) => message),
  });
  if (errors.length > 0 || kubelet.settings === undefined || nodeqos.settings === undefined) {
    return { ...HEAD, valid: false, errors, warnings, ...notes };
  }
  const inForce = settingsOnNode(nodeqos.settings, nodeqos.withoutKubelet, node.hasKubelet);
  const thresholds = evictionThresholds(kubelet.settings, inForce, node);
  const headroomField =
    hidden === undefined ? {} : { memoryRoom: memoryHeadroom(thresholds, hidden, inForce.eviction) };
  return {
    ...HEAD,
    summary: expectedSummary(kubelet.settings, inForce, node.hasKubelet, node.lacksClusterAccess),
    valid: true,
    errors,
    warnings,
    ...notes,
    effective: effective(kubelet.settings, inForce, thresholds),
    profile: profileReport(kubelet.settings, inForce, nodeqos.configuredAt),
    ...headroomField,
  };
}

/** Puts a diagnostic's fields in a fixed order for the output. */
function ordered({ file, line, column, path, message }: Diagnostic): Diagnostic {
  return { file, line, column, path, message };
}

function effective(kubelet: KubeletSettings, nodeqos: NodeQosSettings, thresholds: readonly Threshold[]) {
  const policy = memoryQosPolicy(kubelet, nodeqos);
  return {
    evictionThresholds: thresholds.map(
      ({ signal, type, value, gracePeriodMs, minReclaim, derived, basis }) => ({
        signal,
        type,
        value,
        gracePeriodMs,
        minReclaim,
        derived,
        basis,
      }),
    ),
    evictionPressureTransitionPeriodMs: pressureTransitionPeriodMs(kubelet, nodeqos),
    evictionMaxPodGracePeriodSeconds: maxPodGracePeriodSeconds(kubelet, nodeqos),
    memoryThrottlingFactor: policy.memoryThrottlingFactor,
    relief: reliefScope(nodeqos),
    memoryReservationPolicy: policy.memoryReservationPolicy,
    memoryQosGate: kubelet.memoryQosGate,
    cgroupDriver: kubelet.cgroupDriver,
    cgroupRoot: kubelet.cgroupRoot,
    kubeReserved: quantities(kubelet.kubeReserved),
    systemReserved: quantities(kubelet.systemReserved),
    enforceNodeAllocatable: kubelet.enforceNodeAllocatable,
    staticPodPath: kubelet.staticPodPath,
  };
}

function quantities(amounts: ReadonlyMap<string, Quantity>): Readonly<Record<string, string>> {
  return Object.fromEntries([...amounts].map(([name, amount]) => [name, formatQuantity(amount)]));
}
