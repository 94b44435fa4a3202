import { existsSync } from 'node:fs';
import { type Finding, formatFinding } from '#config/finding.ts';
import { type KubeletSettings } from '#config/kubelet/settings.ts';
import { profileOption } from '#config/nodeqos/profile.ts';
import { readNodeQosConfiguration, salvagedSettings } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeObject } from '../model/node.ts';
import { DEFAULT_STATE_DIRECTORY } from '../observe/agent/state-directory.ts';
import {
  type ConfigurationTexts,
  type KubeletFilePaths,
  readNodeQosFiles,
} from '../observe/files/configuration-files.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../peers/https.ts';
import { type KubeletInputs, kubeletInputs, readKubeletInputs } from './kubelet-configuration.ts';
import { missingKubeletFiles } from './named-files.ts';
import { type ConfigurationFiles, type LoadContext, type NodeParams } from './params.ts';
import { knowsApi } from './remote-clients.ts';
import { type InputRoot } from './root.ts';

export interface Configuration {
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
  /** Display names of the main files; absent if the default file does not exist. */
  readonly files: { readonly kubelet?: string; readonly nodeqos?: string };
  /** The texts that the settings were parsed from. */
  readonly texts: { readonly kubelet: KubeletInputs; readonly nodeqos: ConfigurationTexts };
}

/**
 * Reads both configurations and logs their warnings. nodeqos.yaml comes first, since it says where the kubelet's is.
 * Throws Failure 65 for one that `check` rejects, 66 and 77 for missing or unreadable files.
 */
export function loadConfiguration(
  files: ConfigurationFiles,
  root: InputRoot | undefined,
  context: LoadContext,
  node?: NodeObject,
): Configuration {
  const nodeqosTexts = nodeqosConfigurationTexts(files, root);
  const nodeqosReading = readNodeQosConfiguration(nodeqosTexts.main, [
    ...nodeqosTexts.dropIns,
    ...(files.optionDropIns ?? []),
  ]);
  const nodeqos = withPodsFromApi(
    validSettings(nodeqosReading.settings, nodeqosReading.errors),
    root,
    context.env,
  );

  const [missing] = missingKubeletFiles({ nodeqos, texts: { nodeqos: nodeqosTexts }, root }, files);
  if (missing !== undefined && files.areAwaited !== true)
    throw new Failure(EXIT.noInput, formatFinding(missing.finding));
  const kubeletTexts = kubeletInputs(files, root, nodeqos, node);
  const kubeletReading = readKubeletInputs(kubeletTexts, 'lenient');
  const kubelet = validSettings(kubeletReading.settings, kubeletReading.errors);

  for (const note of unannounced(kubeletReading.notes ?? [], files)) context.warn(note);
  // The flags of k3s come later, with its Node, and may override whatever its drop-ins lack.
  const awaitsFlags = files.areMounted === true && (kubeletTexts.flags ?? kubeletTexts.main) === undefined;
  for (const finding of [
    ...(nodeqosTexts.skipped ?? []),
    ...nodeqosReading.warnings,
    ...(awaitsFlags ? [] : kubeletReading.warnings),
  ])
    context.warn(formatFinding(finding));
  // Otherwise the Node may stand in, and `withPublishedKubelet` says so.
  const hasStandIn =
    files.areMounted === true || (root?.capture === undefined && nodeqos.pods.source === 'api');
  if (!hasStandIn && missing === undefined) warnWithoutKubelet(kubeletTexts, context);
  return {
    kubelet,
    nodeqos,
    files: { kubelet: kubeletTexts.main?.file, nodeqos: nodeqosTexts.main?.file },
    texts: { kubelet: kubeletTexts, nodeqos: nodeqosTexts },
  };
}

/** A fetched /configz has been announced with its request. */
function unannounced(notes: readonly string[], { kubeletText }: ConfigurationFiles): readonly string[] {
  return notes.filter((note) => kubeletText === undefined || !note.startsWith(`${kubeletText.file}: `));
}

/** Under `protect`, `pods.source: auto` is the API server if one is known, since evictions go there. */
export function withPodsFromApi(
  nodeqos: NodeQosSettings,
  root: InputRoot | undefined,
  env: LoadContext['env'],
): NodeQosSettings {
  const { profile, pods, api } = nodeqos;
  if (profile !== 'protect' || pods.source !== 'auto' || root === undefined || root.capture !== undefined)
    return nodeqos;
  // The cluster that this process runs in says nothing about a fake node, and a pod need not have a token.
  const hasAccount = root.kind === 'host' && !root.isFake && existsSync(`${SERVICE_ACCOUNT_FOLDER}/token`);
  return knowsApi(api, hasAccount ? env : {}) ? { ...nodeqos, pods: { ...pods, source: 'api' } } : nodeqos;
}

/** nodeqos.yaml alone, without its warnings. Throws Failure 65, 66 and 77. */
export function loadNodeqosSettings(files: ConfigurationFiles, root: InputRoot): NodeQosSettings {
  const { main, dropIns } = nodeqosConfigurationTexts(files, root);
  const { settings, errors } = readNodeQosConfiguration(main, dropIns);
  return validSettings(settings, errors);
}

/** The same for `reset`, which a mistake in the file must not prevent. `mistake` is the first one. Throws Failure 66 and 77. */
export function loadSettingsLeniently(
  files: ConfigurationFiles,
  root: InputRoot,
): { readonly settings: NodeQosSettings; readonly mistake?: string; readonly isGuess?: boolean } {
  const { main, dropIns } = nodeqosConfigurationTexts(files, root);
  const { settings, errors } = readNodeQosConfiguration(main, dropIns);
  if (settings !== undefined) return { settings };
  const salvaged = salvagedSettings(main, dropIns);
  return { ...salvaged, mistake: errors.map(formatFinding)[0] ?? 'the configuration is invalid' };
}

/** Where a killed run has left its records, and whether to undo them. */
export type UndoSettings = Pick<NodeQosSettings, 'mode' | 'stateDir'>;

/**
 * Those settings, however broken the configuration is. Only a run in enforce mode leaves records, so that is the mode where the
 * files do not tell.
 */
export function salvagedForUndo(files: ConfigurationFiles, root: InputRoot): UndoSettings {
  try {
    const { settings, isGuess = false } = loadSettingsLeniently(files, root);
    return { mode: isGuess ? 'enforce' : settings.mode, stateDir: settings.stateDir };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { mode: 'enforce', stateDir: DEFAULT_STATE_DIRECTORY };
  }
}

/** The KubeletConfiguration alone, without its warnings. Throws Failure 65, 66 and 77. */
export function loadKubeletSettings(
  files: ConfigurationFiles,
  root: InputRoot,
  nodeqos: NodeQosSettings,
): KubeletSettings {
  const { settings, errors } = readKubeletInputs(kubeletInputs(files, root, nodeqos, undefined), 'lenient');
  return validSettings(settings, errors);
}

function validSettings<T>(settings: T | undefined, errors: readonly Finding[]): T {
  const [first, ...others] = errors;
  if (settings !== undefined && first === undefined) return settings;
  const more = others.length === 0 ? '' : ` (and ${others.length} more; nodeqos check lists them)`;
  throw new Failure(
    EXIT.badData,
    `${first === undefined ? 'the configuration is invalid' : formatFinding(first)}${more}`,
  );
}

export const NO_KUBELET_CONFIGURATION =
  "no KubeletConfiguration was found, so the kubelet's defaults are used; give --kubelet-config FILE";

/** Warns if no kubelet configuration was found. */
export function warnWithoutKubelet({ main, dropIns, flags }: KubeletInputs, context: LoadContext): void {
  if (main === undefined && dropIns.length === 0 && (flags === undefined || flags.config !== undefined)) {
    context.warn(NO_KUBELET_CONFIGURATION);
  }
}

/** The paths on this machine to watch for a change of either configuration, whether they exist or not. */
export function configurationPaths(
  { location, files }: NodeParams,
  { file, dropInDir }: KubeletFilePaths,
): readonly string[] {
  const inRoot = (path: string): string => `${location?.root.replace(/\/+$/, '') ?? ''}${path}`;
  const own = files.nodeqos ?? inRoot('/etc/nodeqos/nodeqos.yaml');
  const dropIns = files.kubeletDropIns ?? (dropInDir === undefined ? undefined : inRoot(dropInDir));
  const main = files.kubelet ?? files.kubeletText?.file ?? (file === undefined ? undefined : inRoot(file));
  return [own, `${own}.d`, main, dropIns].filter((path) => path !== undefined);
}

/** The texts of nodeqos.yaml: the named file, else the captured one, else the root's own. */
export function nodeqosConfigurationTexts(
  files: ConfigurationFiles,
  root: InputRoot | undefined,
): ConfigurationTexts {
  const captured = files.nodeqos === undefined ? root?.captured : undefined;
  return withProfileOption(
    captured === undefined
      ? readNodeQosFiles({ ...defined({ root: root?.files, config: files.nodeqos }) })
      : { ...defined({ main: captured.nodeqosMain }), dropIns: captured.nodeqosDropIns },
    files,
  );
}

/** Adds `--profile`, if it is given. */
export function withProfileOption(
  texts: ConfigurationTexts,
  { profile }: ConfigurationFiles,
): ConfigurationTexts {
  return profile === undefined ? texts : { ...texts, dropIns: [...texts.dropIns, profileOption(profile)] };
}
