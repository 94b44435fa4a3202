import { existsSync } from 'node:fs';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import type { KubeletNote } from '#config/kubelet/read.ts';
import { type KubeletSettings } from '#config/kubelet/settings.ts';
import { type DefaultsWithoutKubelet, profileOption } from '#config/nodeqos/profile.ts';
import { readNodeQosConfiguration, settingsForUndo } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeObject } from '../model/node.ts';
import {
  type ConfigurationTexts,
  type KubeletFilePaths,
  readNodeQosFiles,
} from '../observe/files/configuration-files.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../peers/https.ts';
import {
  assumesDefaults,
  effectiveKubelet,
  NO_KUBELET_CONFIGURATION,
  type NodeCheck,
} from './effective-kubelet.ts';
import type { KubeletInputs } from './kubelet-inputs.ts';
import { memoizeLast } from './memoize.ts';
import { missingKubeletFiles } from './named-files.ts';
import { type ConfigurationFiles, type LoadContext, type NodeParams } from './params.ts';
import { knowsApi } from './remote-clients.ts';
import { type InputRoot } from './root.ts';
import { commonSubjectOf, subjectOf } from './setting-subjects.ts';

export interface Configuration {
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
  readonly withoutKubelet?: DefaultsWithoutKubelet;
  readonly nodeCheck: NodeCheck;
  /** Display names of the main files; absent if the default file does not exist. */
  readonly files: { readonly kubelet?: string; readonly nodeqos?: string };
  /** The texts that the settings were parsed from. */
  readonly texts: { readonly kubelet: KubeletInputs; readonly nodeqos: ConfigurationTexts };
}

/** nodeqos.yaml, which says where the kubelet's configuration and the API server are. */
export interface OwnConfiguration {
  readonly nodeqos: NodeQosSettings;
  readonly withoutKubelet?: DefaultsWithoutKubelet;
  readonly texts: ConfigurationTexts;
  readonly warnings: readonly Diagnostic[];
}

const parseOwnConfiguration = memoizeLast(readNodeQosConfiguration);

/** Throws Failure 65 for a configuration that `check` rejects, 66 and 77 for missing or unreadable files. */
export function loadOwnConfiguration(
  files: ConfigurationFiles,
  root: InputRoot | undefined,
  { env }: Pick<LoadContext, 'env'>,
): OwnConfiguration {
  const texts = nodeqosConfigurationTexts(files, root);
  const { settings, withoutKubelet, errors, warnings } = parseOwnConfiguration(texts.main, [
    ...texts.dropIns,
    ...(files.optionDropIns ?? []),
  ]);
  const nodeqos = withPodsFromApi(validSettings(settings, errors), root, env);
  return { nodeqos, withoutKubelet, texts, warnings: [...(texts.skipped ?? []), ...warnings] };
}

/** Reads both configurations and logs their warnings. Throws Failure like `loadOwnConfiguration`. */
export function loadConfiguration(
  files: ConfigurationFiles,
  root: InputRoot | undefined,
  context: LoadContext,
  node?: NodeObject,
  { nodeqos, withoutKubelet, texts, warnings }: OwnConfiguration = loadOwnConfiguration(files, root, context),
): Configuration {
  const [missing] = missingKubeletFiles({ nodeqos, texts: { nodeqos: texts }, root }, files);
  if (missing !== undefined && files.areForAgent !== true)
    throw new Failure(EXIT.noInput, formatDiagnostic(missing.diagnostic));
  const effective = effectiveKubelet({ files, root, nodeqos }, node, 'lenient');
  const kubelet = validSettings(effective.settings, effective.errors);

  const configured = { root, nodeqos, nodeObject: node };
  for (const { message, fields = [] } of unannounced(effective.notes ?? [], files))
    context.warn(message, commonSubjectOf(fields, configured));
  for (const diagnostic of [...warnings, ...effective.warnings])
    context.warn(formatDiagnostic(diagnostic), subjectOf(diagnostic.path, configured));
  if (missing === undefined && assumesDefaults(effective)) context.warn(NO_KUBELET_CONFIGURATION);
  const { inputs, nodeCheck } = effective;
  return {
    kubelet,
    nodeqos,
    withoutKubelet,
    nodeCheck,
    files: { kubelet: inputs.main?.file, nodeqos: texts.main?.file },
    texts: { kubelet: inputs, nodeqos: texts },
  };
}

/** Drops the notes about a fetched /configz, whose source was already printed when it was requested. */
function unannounced(
  notes: readonly KubeletNote[],
  { kubeletText }: ConfigurationFiles,
): readonly KubeletNote[] {
  return notes.filter((note) => kubeletText === undefined || note.isAboutWrapper !== true);
}

/** Under `protect`, resolves `pods.source: auto` to `api` if an API server is known, since evictions go through that server. */
export function withPodsFromApi(
  nodeqos: NodeQosSettings,
  root: InputRoot | undefined,
  env: LoadContext['env'],
): NodeQosSettings {
  const { profile, pods, api } = nodeqos;
  if (profile !== 'protect' || pods.source !== 'auto' || root === undefined || root.capture !== undefined)
    return nodeqos;
  // Use the in-cluster account only on a real host, and only if the pod has a token. A fake node is not part of the surrounding
  // cluster.
  const hasAccount = root.kind === 'host' && !root.isFake && existsSync(`${SERVICE_ACCOUNT_FOLDER}/token`);
  return knowsApi(api, hasAccount ? env : {}) ? { ...nodeqos, pods: { ...pods, source: 'api' } } : nodeqos;
}

/** nodeqos.yaml alone, without its warnings. Throws Failure 65, 66 and 77. */
export function loadNodeqosSettings(files: ConfigurationFiles, root: InputRoot): NodeQosSettings {
  const { main, dropIns } = nodeqosConfigurationTexts(files, root);
  const { settings, errors } = readNodeQosConfiguration(main, dropIns);
  return validSettings(settings, errors);
}

/**
 * Reads nodeqos.yaml for `reset`, which must work even if the file is invalid. `manifestError` is the file's first error. Throws
 * Failure 66 and 77.
 */
export function loadSettingsLeniently(
  files: ConfigurationFiles,
  root: InputRoot,
): { readonly settings: NodeQosSettings; readonly manifestError?: string; readonly isGuess?: boolean } {
  const { main, dropIns } = nodeqosConfigurationTexts(files, root);
  const { settings, errors } = readNodeQosConfiguration(main, dropIns);
  if (settings !== undefined) return { settings };
  const salvaged = settingsForUndo(main, dropIns);
  return { ...salvaged, manifestError: errors.map(formatDiagnostic)[0] ?? 'the configuration is invalid' };
}

/** The settings for `reset --after-stop`, which must work even if nodeqos.yaml is missing or unreadable. */
export function settingsAfterStop(
  files: ConfigurationFiles,
  root: InputRoot,
): { readonly settings: NodeQosSettings; readonly isValid: boolean; readonly isGuess: boolean } {
  try {
    const { settings, manifestError, isGuess = false } = loadSettingsLeniently(files, root);
    return { settings, isValid: manifestError === undefined, isGuess };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { settings: settingsForUndo(undefined, []).settings, isValid: false, isGuess: true };
  }
}

/** The settings that say where a killed run has left its records, and whether to undo them. */
export type UndoSettings = Pick<NodeQosSettings, 'mode' | 'stateDir'>;

/**
 * Reads the UndoSettings, however broken the configuration is. If the files do not give the mode, `enforce` is assumed, since
 * only that mode leaves records.
 */
export function loadUndoSettings(files: ConfigurationFiles, root: InputRoot): UndoSettings {
  const { settings, isGuess } = settingsAfterStop(files, root);
  return { mode: isGuess ? 'enforce' : settings.mode, stateDir: settings.stateDir };
}

/** The KubeletConfiguration alone, without its warnings. Throws Failure 65, 66 and 77. */
export function loadKubeletSettings(
  files: ConfigurationFiles,
  root: InputRoot,
  nodeqos: NodeQosSettings,
): KubeletSettings {
  const { settings, errors } = effectiveKubelet({ files, root, nodeqos }, undefined, 'lenient');
  return validSettings(settings, errors);
}

function validSettings<T>(settings: T | undefined, errors: readonly Diagnostic[]): T {
  const [first, ...others] = errors;
  if (settings !== undefined && first === undefined) return settings;
  const more = others.length === 0 ? '' : ` (and ${others.length} more; nodeqos check lists them)`;
  throw new Failure(
    EXIT.badData,
    `${first === undefined ? 'the configuration is invalid' : formatDiagnostic(first)}${more}`,
  );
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
