// Computes the kubelet's effective settings, for the agent and every command: its files, drop-ins and flags, completed and corrected
// by the values that it publishes on its Node.
import { isDeepStrictEqual } from 'node:util';
import { detectDriver } from '#cgroup/tree/driver.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { Diagnostic } from '#config/diagnostic.ts';
import { fieldOfFlag } from '#config/kubelet/flags.ts';
import { platformOf } from '#config/kubelet/platforms.ts';
import type { KubeletReading } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import {
  type NodeSettingsMismatch,
  nodeSettingsDisagreement,
  publishedKubeletOf,
  type UnallocatableMemory,
  withHigherThreshold,
  withImpliedAmounts,
} from '../decide/node/implied-kubelet.ts';
import { Failure } from '../exit.ts';
import type { NodeObject, PublishedKubelet, PublishedMemory } from '../model/node.ts';
import { humanBytes } from '../text/human.ts';
import { kubeletEvidenceOf } from './kubelet-evidence.ts';
import {
  type KubeletInputs,
  type KubeletSources,
  kubeletInputs,
  namesKubeletFile,
  readKubeletInputs,
  unreadFiles,
} from './kubelet-inputs.ts';
import type { InputRoot } from './root.ts';

/**
 * The code of the warning that the kubelet's real settings may differ from those that nodeqos read. The agent reports it as a
 * failure.
 */
export const KUBELET_DIFFERS = 'kubelet-differs';

export const NO_KUBELET_CONFIGURATION =
  "no KubeletConfiguration was found, so the kubelet's defaults are used; give --kubelet-config FILE";

/** The result of comparing the kubelet's settings with its Node. */
export interface NodeCheck {
  /** The amounts that the settings were compared with; absent if there was no comparison. */
  readonly memory?: PublishedMemory;
  /** Set if nodeqos cannot read the kubelet's files, or if the Node contradicts them. */
  readonly warning?: Warning;
}

export interface EffectiveKubelet extends KubeletReading {
  readonly inputs: KubeletInputs;
  readonly nodeCheck: NodeCheck;
}

/**
 * Reads the kubelet's effective settings. `strict` checks whether the kubelet would start, and `lenient` only whether nodeqos can
 * work with its settings. `node` comes from `--node`, a capture or kubectl, and replaces the Node from the API server. Throws
 * Failure 66 and 77.
 */
export function effectiveKubelet(
  sources: KubeletSources,
  node: NodeObject | undefined,
  mode: 'strict' | 'lenient',
): EffectiveKubelet {
  const { inputs, reading: usual } = readWithUsableFlags(sources, publishedFor(sources, node), mode);
  const mustContinue = usual.errors.length > 0 && hasNoFallback(sources, inputs);
  const read = mustContinue ? readKubeletInputs({ ...inputs, mustContinue }, mode) : usual;
  const reading = withUndetectedRelease(read, sources);
  const { settings } = reading;
  const unread = unreadFiles(inputs);
  // The Node shows only the sum of reservations and threshold. Splitting it needs the memory.max of kubepods, or the kubelet's
  // flags.
  const canCompare = sources.root !== undefined || inputs.flags !== undefined;
  const memory = canCompare ? memoryToCompare(sources, node) : undefined;
  const podsLimitBytes = settings && readPodsLimit(sources.root, settings);
  const differs = settings && memory && nodeSettingsDisagreement(settings, memory, podsLimitBytes);
  const nodeCheck = { memory, warning: warningOf(sources, inputs, memory, differs) };
  if (settings === undefined || differs === undefined) return { ...reading, inputs, nodeCheck };
  const correct = hasFiles(inputs) || unread === undefined ? withHigherThreshold : withImpliedAmounts;
  const corrected = correct(settings, differs);
  const isOutdated = ({ path }: Diagnostic): boolean => corrected !== settings && path === 'evictionHard';
  const warnings = reading.warnings.filter((diagnostic) => !isOutdated(diagnostic));
  return { ...reading, settings: corrected, warnings, inputs, nodeCheck };
}

/** Marks the settings of a node that has a kubelet, if nothing shows its release. */
function withUndetectedRelease(reading: KubeletReading, sources: KubeletSources): KubeletReading {
  const { settings } = reading;
  const hasKubelet = sources.root !== undefined && kubeletEvidenceOf(sources) !== undefined;
  return settings !== undefined && settings.version === undefined && hasKubelet
    ? { ...reading, settings: { ...settings, isReleaseUndetected: true } }
    : reading;
}

/** Whether the kubelet's defaults are used because no configuration was found, and `nodeCheck` has no warning that already says so. */
export function assumesDefaults({ inputs, nodeCheck }: EffectiveKubelet): boolean {
  const { flags } = inputs;
  return !hasFiles(inputs) && (flags === undefined || flags.config !== undefined) && !nodeCheck.warning;
}

/**
 * Whether these are the first files that an agent reads, or those that it already runs with. Any others are an edit, which the
 * kubelet has probably not read, so the agent is better off with its earlier settings.
 */
function hasNoFallback({ files }: KubeletSources, { main, dropIns }: KubeletInputs): boolean {
  const { areForAgent = false, lastKubeletFiles: last } = files;
  if (last === undefined || !hasFiles(last)) return areForAgent;
  return areForAgent && isDeepStrictEqual([main, dropIns], [last.main, last.dropIns]);
}

function publishedFor({ files }: KubeletSources, node: NodeObject | undefined): PublishedKubelet | undefined {
  if (node !== undefined) return publishedKubeletOf(node);
  return files.published instanceof Failure ? undefined : files.published;
}

/**
 * The Node's memory amounts to compare the settings with. Files that an option names may be a what-if, so they are compared only
 * with a Node that was fetched for that purpose.
 */
function memoryToCompare(sources: KubeletSources, node: NodeObject | undefined): PublishedMemory | undefined {
  const { files, root } = sources;
  const isWhatIf =
    namesKubeletFile(files) || (files.kubeletDropIns !== undefined && files.areMounted !== true);
  if (isWhatIf) return publishedFor(sources, undefined)?.memory;
  const { captured } = root ?? {};
  // A capture records whether its Node was compared, unless it is from an earlier release.
  const isRecorded = captured?.nodeMemory !== undefined && (node === undefined || node.isCaptured === true);
  return isRecorded ? (captured.nodeMemory ?? undefined) : publishedFor(sources, node)?.memory;
}

/**
 * Reads the settings, and drops each invalid flag in the Node's k3s or RKE2 annotation with a warning, so that the other flags
 * still apply.
 */
function readWithUsableFlags(
  sources: KubeletSources,
  published: PublishedKubelet | undefined,
  mode: 'strict' | 'lenient',
): { readonly inputs: KubeletInputs; readonly reading: KubeletReading } {
  const inputs = kubeletInputs(sources, published);
  const reading = readKubeletInputs(inputs, mode);
  const rancher = published?.rancher;
  const nameOf = (flag: string): string => flag.replace(/=.*/s, '');
  const flagAt = ({ file, path }: Diagnostic): string | undefined =>
    file === inputs.flags?.file
      ? rancher?.kubeletArguments
          .map(nameOf)
          .find((name) => fieldOfFlag(name)?.name === /^\w+/.exec(path)?.[0])
      : undefined;
  const error = reading.errors.find((one) => flagAt(one) !== undefined);
  if (published === undefined || rancher === undefined || error === undefined) return { inputs, reading };
  const unreadable = flagAt(error);
  const kubeletArguments = rancher.kubeletArguments.filter((flag) => nameOf(flag) !== unreadable);
  const rest = readWithUsableFlags(
    sources,
    { ...published, rancher: { ...rancher, kubeletArguments } },
    mode,
  );
  const message = `${error.message}; nodeqos leaves out the flag ${unreadable ?? ''}, and uses the others`;
  return {
    ...rest,
    reading: { ...rest.reading, warnings: [{ ...error, message }, ...rest.reading.warnings] },
  };
}

function hasFiles({ main, dropIns }: Pick<KubeletInputs, 'main' | 'dropIns'>): boolean {
  return main !== undefined || dropIns.length > 0;
}

function readPodsLimit(
  root: InputRoot | undefined,
  { cgroupRoot, cgroupDriver }: KubeletSettings,
): bigint | undefined {
  if (root === undefined) return undefined;
  const { kubepods } = cgroupLayout(detectDriver(root.cgroups, cgroupRoot) ?? cgroupDriver, cgroupRoot);
  return parseCounter(textOf(root.cgroups, `${kubepods}/memory.max`));
}

function warningOf(
  { files: { areMounted = false, published } }: KubeletSources,
  inputs: KubeletInputs,
  memory: PublishedMemory | undefined,
  differs: NodeSettingsMismatch | undefined,
): Warning | undefined {
  const unread = unreadFiles(inputs);
  if (unread !== undefined && areMounted) {
    const instead = memory ? 'its memory threshold is taken from the Node' : 'its defaults are assumed';
    const message = `the kubelet's ${unread.path ?? 'configuration'} is not mounted in this pod, so ${instead}; set the chart's value ${valueFor(unread)}`;
    return warning(KUBELET_DIFFERS, message);
  }
  if (unread !== undefined && !hasFiles(inputs)) {
    const message = `no KubeletConfiguration is read, so the settings are inferred from the Node${differs === undefined ? ", which agrees with the kubelet's defaults and flags" : `: ${amounts(differs.implied)}`}`;
    if (memory !== undefined) return warning('kubelet-from-node', message);
    return published && warning('kubelet-defaults', NO_KUBELET_CONFIGURATION);
  }
  if (differs === undefined) return undefined;
  const remedy = areMounted ? "check the chart's value platform" : 'check that these are its files';
  return warning(
    KUBELET_DIFFERS,
    `the kubelet's configuration has ${amounts(differs.configured)}, but its Node implies ${amounts(differs.implied)}, so the higher threshold counts; restart the kubelet if its files have changed, or ${remedy}`,
  );
}

function valueFor({ path, isDirectory }: NonNullable<ReturnType<typeof unreadFiles>>): string {
  if (path === undefined) return 'platform, to other if none fits';
  const platform = platformOf(path);
  if (platform !== undefined) return `platform=${platform}`;
  return `${isDirectory ? 'kubeletConfigDir' : 'kubeletConfig'}=${path}, or platform=other`;
}

function amounts({ reservedBytes, thresholdBytes }: UnallocatableMemory): string {
  const reserved = reservedBytes === 0n ? 'no memory' : humanBytes(reservedBytes);
  const threshold =
    thresholdBytes === 0n ? 'no hard threshold' : `a hard threshold of ${humanBytes(thresholdBytes)}`;
  return `${reserved} reserved and ${threshold}`;
}
