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
import { uncheckedText } from '#agent/inputs/own-node.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { type InputRoot, loadRoot } from '#agent/inputs/root.ts';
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
import { isGateOn } from '#config/kubelet/gates.ts';
import type { KubeletReading } from '#config/kubelet/read.ts';
import type { CgroupDriver, KubeletSettings } from '#config/kubelet/settings.ts';
import { type KubeletVersion, rulesMinor } from '#config/kubelet/version.ts';
import { type NodeQosReading, readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings, TaintSettings } from '#config/nodeqos/settings.ts';
import { formatQuantity, type Quantity } from '#config/numbers/quantity.ts';
import {
  evictionThresholds,
  maxPodGracePeriodSeconds,
  memoryQosPolicy,
  pressureTransitionPeriodMs,
} from '#config/policy.ts';
import type { Threshold } from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';
import { withAgentsKubelet } from '../shared/agent-options.ts';
import { withBriefDeadline, withOwnNode } from '../shared/with-own-node.ts';
import { checkInputs } from './inputs.ts';
import { daemonSetSettings, type Manifests } from './manifests.ts';
import { nodeDiagnostics } from './node-diagnostics.ts';
import { type ProfileReport, profileReport } from './profile-report.rules.ts';
import { statePathWarnings } from './state-paths.ts';

export interface ConfigReport {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: 'ConfigReport';
  readonly valid: boolean;
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  /** Says which settings came from a wrapper or from the running kubelet; absent if none did. */
  readonly notes?: readonly string[];
  /** Absent if the version is unknown, in which case the default rules apply. */
  readonly kubeletVersion?: VersionReport;
  readonly effective?: EffectiveConfiguration;
  /** Present with `effective`. */
  readonly profile?: ProfileReport;
  /** null: there is no hard memory threshold. Absent: not checked on a node. */
  readonly memoryRoom?: MemoryHeadroom | null;
  /** Present if a flag sets the kubelet's hard thresholds. */
  readonly hasEvictionHardFlag?: true;
  /** Present for manifests. The errors and warnings above are then those of all DaemonSets, and each has its own effective settings. */
  readonly daemonSets?: readonly DaemonSetReport[];
}

/** What is reported of one configuration. */
export type SettingsReport = Omit<ConfigReport, 'apiVersion' | 'kind' | 'daemonSets'>;

interface DaemonSetReport extends SettingsReport {
  readonly namespace?: string;
  readonly name: string;
  /** Present with `effective`. */
  readonly mode?: NodeQosSettings['mode'];
}

const HEAD = { apiVersion: API_VERSION, kind: 'ConfigReport' } as const;

export type EffectiveConfiguration = Readonly<ReturnType<typeof effective>>;

interface VersionReport {
  readonly rules: string;
  readonly source: KubeletVersion['source'];
  /** The MemoryQoS gate with this release's default applied. The one in `effective` is true unless it is set to false. */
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

/** `nodeqos check`. Throws Failure 66 and 77 for unreadable files, and 69 for a cluster that does not answer. */
export async function checkConfiguration(params: CheckParams, context: LoadContext): Promise<CheckResult> {
  const { location, path } = params;
  const root = location && (await loadRoot(location));
  try {
    const { files, nodeqos, manifests } = checkInputs(path, params.files, root);
    const named = await withClusterNode({ ...params, files }, context);
    if (manifests === undefined) return await checkFiles(named, nodeqos, root, context);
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

/** The agents run on other machines, so this one is not looked at. Only the options can describe their nodes. */
async function checkManifests(
  manifests: Manifests,
  params: NodeParams,
  context: LoadContext,
): Promise<ConfigReport> {
  if ('diagnostic' in manifests) return refusalReport(manifests.diagnostic);
  const daemonSets: DaemonSetReport[] = [];
  // Manifests never include the kubelet's configuration, so assuming its defaults is worth no warning.
  const warn = (message: string): void => {
    if (message !== NO_KUBELET_CONFIGURATION) context.warn(message);
  };
  for (const agent of manifests.agents) {
    const { namespace, name, texts, ...own } = await daemonSetSettings(agent);
    const { report } = await checkFiles(params, texts, undefined, {
      env: context.env,
      signal: context.signal,
      warn,
    });
    const [errors, warnings] = [
      [...own.errors.map(ordered), ...report.errors],
      [...own.warnings.map(ordered), ...report.warnings],
    ];
    const inForce =
      errors.length > 0 ? undefined : readNodeQosConfiguration(texts.main, texts.dropIns).settings;
    const { notes, kubeletVersion, effective: values, profile } = report;
    const shown = inForce && { mode: inForce.mode, effective: values, profile };
    daemonSets.push({
      namespace,
      name,
      valid: errors.length === 0,
      errors,
      warnings,
      notes,
      kubeletVersion,
      ...shown,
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

/** Ignores a host without kubepods: a workstation's memory says nothing about the node that the file is meant for. */
function unlessWorkstation(root: InputRoot | undefined, hasKubepods: boolean): InputRoot | undefined {
  return root?.kind === 'host' && !hasKubepods ? undefined : root;
}

async function checkFiles(
  asked: NodeParams,
  own: ConfigurationTexts,
  root: InputRoot | undefined,
  context: LoadContext,
): Promise<CheckResult> {
  const nodeqosReading = readNodeQosConfiguration(own.main, own.dropIns);
  const nodeqos = withPodsFromApi(nodeqosReading.settings ?? defaultSettings(), root, context.env);
  const params = await withOwnNode(asked, { root, nodeqos: withBriefDeadline(nodeqos) }, context);
  const nodeObject = nodeObjectOf(params.machine, root?.captured);
  const kubelet = effectiveKubelet({ files: params.files, root, nodeqos }, nodeObject, 'strict');
  const { inputs } = kubelet;
  const texts = { kubelet: inputs, nodeqos: own };
  const missingFileDiagnostics = missingFiles({ nodeqos, texts, root }, params).map(
    ({ diagnostic }) => diagnostic,
  );
  if (missingFileDiagnostics.length === 0 && assumesDefaults(kubelet)) context.warn(NO_KUBELET_CONFIGURATION);
  const cgroupRoot = kubelet.settings?.cgroupRoot ?? '/';
  const driver = root && detectDriver(root.cgroups, cgroupRoot);
  const node = unlessWorkstation(withAgentsKubelet(root, nodeqos), driver !== undefined);
  const missing = missingCgroups(kubelet.settings, driver, node);
  const sources = {
    root: node,
    layout: cgroupLayout(driver ?? 'systemd', cgroupRoot),
    machine: machineOf(params.machine, node, nodeObject, root?.captured),
    nodeqos,
    nodeObject,
  };
  const facts = readNodeFacts(sources);
  const ofNode = nodeDiagnostics({ ...sources, texts }, kubelet.settings, params.files, facts);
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
      ],
    ),
    node && readHiddenMemory(node),
    facts,
  );
  return {
    report: {
      ...report,
      kubeletVersion: inputs.version && versionReport(inputs.version, kubelet.settings),
      ...(hasEvictionHardFlag(inputs.flags) && { hasEvictionHardFlag: true }),
    },
    paths: configurationPaths(params, inputs.paths),
  };
}

/** Says if the Node could not be fetched, stands in for the kubelet's files, or contradicts them. */
function nodeCheckWarnings({ nodeCheck }: EffectiveKubelet, { files }: NodeParams): readonly Diagnostic[] {
  const unchecked = files.published instanceof Failure ? uncheckedText(files.published) : undefined;
  return [unchecked, nodeCheck.warning?.message].flatMap((message) =>
    message === undefined ? [] : [{ file: 'KubeletConfiguration', path: '', message }],
  );
}

/** Missing files are errors on the node, but only warnings elsewhere (`isAway`), where they need not exist. */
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
  const gate =
    settings &&
    (settings.memoryQosGateStatedTrue ?? (settings.memoryQosGate && isGateOn({}, 'MemoryQoS', minor)));
  return { rules: `1.${minor}`, source: version.source, memoryQosGate: gate };
}

/** The kubelet creates no reserved cgroup, and does not start if one that it must enforce is missing. */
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

/** A bad Node file is only a warning: it stops `run` from starting, but is not part of the configuration. */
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

/** If nodeqos.yaml is invalid, the kubelet's files are read from their default paths. */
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
  node: NodeFacts = { hasKubelet: true },
): ConfigReport {
  const errors = [...nodeqos.errors, ...kubelet.errors].map(ordered);
  const warnings = [...nodeqos.warnings, ...kubelet.warnings].map(ordered);
  const notes = defined({ notes: kubelet.notes?.length === 0 ? undefined : kubelet.notes });
  if (errors.length > 0 || kubelet.settings === undefined || nodeqos.settings === undefined) {
    return { ...HEAD, valid: false, errors, warnings, ...notes };
  }
  const thresholds = evictionThresholds(kubelet.settings, nodeqos.settings, node);
  const room =
    hidden === undefined ? {} : { memoryRoom: memoryHeadroom(thresholds, hidden, nodeqos.settings.eviction) };
  return {
    ...HEAD,
    valid: true,
    errors,
    warnings,
    ...notes,
    effective: effective(kubelet.settings, nodeqos.settings, thresholds),
    profile: profileReport(kubelet.settings, nodeqos.settings, nodeqos.statedAt),
    ...room,
  };
}

/** Fixes the order of the fields in the output. */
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
