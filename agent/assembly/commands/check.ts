import { detectDriver } from '../../../cgroup/tree/layout.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { type Finding } from '../../../config/finding.ts';
import { type KubeletReading, readKubeletConfiguration } from '../../../config/kubelet/read.ts';
import { type KubeletSettings } from '../../../config/kubelet/settings.ts';
import { type NodeQosReading, readNodeQosConfiguration } from '../../../config/nodeqos/read.ts';
import { type NodeQosSettings, type TaintSettings } from '../../../config/nodeqos/settings.ts';
import { formatQuantity, type Quantity } from '../../../config/numbers/quantity.ts';
import {
  evictionThresholds,
  maxPodGracePeriodSeconds,
  memoryQosPolicy,
  pressureTransitionPeriodMs,
} from '../../../config/policy.ts';
import { type Threshold } from '../../../config/signal.ts';
import {
  type HiddenMemory,
  type MemoryHeadroom,
  memoryHeadroom,
} from '../../decide/eviction/thresholds/memory-headroom.ts';
import { Failure } from '../../exit.ts';
import {
  configurationPaths,
  kubeletConfigurationTexts,
  nodeqosConfigurationTexts,
  warnWithoutKubelet,
} from '../../inputs/configuration.ts';
import { kubeletVersionOf } from '../../inputs/kubelet-version.ts';
import { type LoadContext, type OnNodeQuestion } from '../../inputs/question.ts';
import { type InputRoot, loadRoot } from '../../inputs/root.ts';
import { WatchedTaints } from '../../inputs/watched-taints.ts';
import { type ConfigurationTexts } from '../../observe/files/configuration-files.ts';
import { OversizedInput } from '../../observe/files/input-file.ts';
import { readHiddenMemory } from '../../observe/node/own-memory.ts';
import { type NodeRoot } from '../../observe/node/root.ts';

export interface ConfigReport {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: 'ConfigReport';
  readonly valid: boolean;
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
  readonly effective?: EffectiveConfiguration;
  /** null: there is no hard memory threshold. Absent: not checked on a node. */
  readonly memoryRoom?: MemoryHeadroom | null;
}

export interface EffectiveConfiguration {
  readonly evictionThresholds: readonly Omit<Threshold, 'id'>[];
  readonly evictionPressureTransitionPeriodMs: number;
  readonly evictionMaxPodGracePeriodSeconds: number;
  readonly memoryThrottlingFactor: number | null;
  readonly memoryReservationPolicy: string;
  readonly memoryQosGate: boolean;
  readonly cgroupDriver: string;
  readonly cgroupRoot: string;
  readonly kubeReserved: Readonly<Record<string, string>>;
  readonly systemReserved: Readonly<Record<string, string>>;
  readonly enforceNodeAllocatable: readonly string[];
  readonly staticPodPath: string | null;
}

interface CheckResult {
  readonly report: ConfigReport;
  /** The files to watch for a change. */
  readonly paths: readonly string[];
}

/** `nodeqos check`. Throws Failure 66 and 77 for unreadable files. */
export async function checkConfiguration(
  question: OnNodeQuestion,
  context: LoadContext,
): Promise<CheckResult> {
  const root = await loadRoot(question.location);
  try {
    return checkFiles(question, root, context);
  } catch (error) {
    if (!(error instanceof OversizedInput)) throw error;
    const report = configReport({ errors: [error.finding], warnings: [] }, { errors: [], warnings: [] });
    return { report, paths: configurationPaths(question, defaultSettings()) };
  }
}

function checkFiles(question: OnNodeQuestion, root: InputRoot, context: LoadContext): CheckResult {
  const own = nodeqosConfigurationTexts(question.files, root);
  const nodeqosReading = readNodeQosConfiguration(own.main, own.dropIns);
  const nodeqos = nodeqosReading.settings ?? defaultSettings();
  const texts = kubeletConfigurationTexts(question.files, root, nodeqos);
  warnWithoutKubelet(texts, context);
  const kubelet = readKubeletConfiguration(texts.main, texts.dropIns, {
    version: kubeletVersionOf(question.files, undefined),
  });
  // The memory of a workstation on which a file is checked says nothing about the node that it is for.
  const isNode =
    root.kind !== 'host' || detectDriver(root.cgroups, kubelet.settings?.cgroupRoot ?? '/') !== undefined;
  const report = configReport(
    kubelet,
    {
      ...nodeqosReading,
      warnings: [...nodeqosReading.warnings, ...taintWarnings(nodeqos.taints, root, own)],
    },
    isNode ? readHiddenMemory(root) : undefined,
  );
  return { report, paths: configurationPaths(question, nodeqos) };
}

/** A configuration can be valid before its Node file exists, but `run` does not start without it: hence a warning. */
function taintWarnings(settings: TaintSettings, root: NodeRoot, own: ConfigurationTexts): readonly Finding[] {
  const file = own.main?.file ?? own.dropIns.at(-1)?.file;
  if (file === undefined) return [];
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
  if (settings === undefined) {
    throw new Error('the configuration without any file has errors');
  }
  return settings;
}

/** The document of `check`: the findings of both configurations and, if they are valid, the effective settings. */
export function configReport(
  kubelet: KubeletReading,
  nodeqos: NodeQosReading,
  hidden?: HiddenMemory,
): ConfigReport {
  const errors = [...nodeqos.errors, ...kubelet.errors].map(ordered);
  const warnings = [...nodeqos.warnings, ...kubelet.warnings].map(ordered);
  const head = { apiVersion: API_VERSION, kind: 'ConfigReport' } as const;
  if (kubelet.settings === undefined || nodeqos.settings === undefined) {
    return { ...head, valid: false, errors, warnings };
  }
  const thresholds = evictionThresholds(kubelet.settings, nodeqos.settings);
  const room = hidden === undefined ? {} : { memoryRoom: memoryHeadroom(thresholds, hidden) };
  return {
    ...head,
    valid: true,
    errors,
    warnings,
    effective: effective(kubelet.settings, nodeqos.settings),
    ...room,
  };
}

/** Fixes the order of the fields in the output. */
function ordered({ file, line, column, path, message }: Finding): Finding {
  return {
    file,
    ...(line === undefined ? {} : { line }),
    ...(column === undefined ? {} : { column }),
    path,
    message,
  };
}

function effective(kubelet: KubeletSettings, nodeqos: NodeQosSettings): EffectiveConfiguration {
  const policy = memoryQosPolicy(kubelet, nodeqos);
  return {
    evictionThresholds: evictionThresholds(kubelet, nodeqos).map(
      ({ signal, type, value, gracePeriodMs, minReclaim, derived }) => ({
        signal,
        type,
        value,
        gracePeriodMs,
        minReclaim,
        derived,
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
