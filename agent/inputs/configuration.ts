import { type Finding, formatFinding } from '../../config/finding.ts';
import { readKubeletConfiguration } from '../../config/kubelet/read.ts';
import { type KubeletSettings } from '../../config/kubelet/settings.ts';
import { readNodeQosConfiguration } from '../../config/nodeqos/read.ts';
import type { NodeQosSettings } from '../../config/nodeqos/settings.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeObject } from '../model/node.ts';
import {
  type ConfigurationFileOptions,
  type ConfigurationTexts,
  readKubeletFiles,
  readNodeQosFiles,
} from '../observe/files/configuration-files.ts';
import { present } from '../observe/files/present.ts';
import { kubeletVersionOf } from './kubelet-version.ts';
import { type ConfigurationFiles, type LoadContext, type OnNodeQuestion } from './question.ts';
import { type InputRoot } from './root.ts';

export interface Configuration {
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
  /** Display names of the main files; absent if the default file does not exist. */
  readonly files: { readonly kubelet?: string; readonly nodeqos?: string };
  /** The texts that the settings were parsed from. */
  readonly texts: { readonly kubelet: ConfigurationTexts; readonly nodeqos: ConfigurationTexts };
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
  const nodeqosReading = readNodeQosConfiguration(nodeqosTexts.main, nodeqosTexts.dropIns);
  const nodeqos = validSettings(nodeqosReading.settings, nodeqosReading.errors);

  const kubeletTexts = kubeletConfigurationTexts(files, root, nodeqos);
  const kubeletReading = readKubeletConfiguration(kubeletTexts.main, kubeletTexts.dropIns, {
    version: kubeletVersionOf(files, node),
  });
  const kubelet = validSettings(kubeletReading.settings, kubeletReading.errors);

  for (const finding of [...nodeqosReading.warnings, ...kubeletReading.warnings])
    context.warn(formatFinding(finding));
  warnWithoutKubelet(kubeletTexts, context);
  return {
    kubelet,
    nodeqos,
    files: { ...present('kubelet', kubeletTexts.main?.file), ...present('nodeqos', nodeqosTexts.main?.file) },
    texts: { kubelet: kubeletTexts, nodeqos: nodeqosTexts },
  };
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

/** Warns if no kubelet configuration was found. */
export function warnWithoutKubelet({ main, dropIns }: ConfigurationTexts, context: LoadContext): void {
  if (main === undefined && dropIns.length === 0) {
    context.warn(
      "no KubeletConfiguration was found, so the kubelet's defaults are used; give --kubelet-config FILE",
    );
  }
}

/** The paths on this machine to watch for a change of either configuration, whether they exist or not. */
export function configurationPaths(
  { location, files }: OnNodeQuestion,
  nodeqos: NodeQosSettings,
): readonly string[] {
  const inRoot = (path: string): string => `${location.root.replace(/\/+$/, '')}${path}`;
  const { file, dropInDir } = nodeqos.kubeletConfiguration;
  const own = files.nodeqos ?? inRoot('/etc/nodeqos/nodeqos.yaml');
  const dropIns = files.kubeletDropIns ?? (dropInDir === undefined ? undefined : inRoot(dropInDir));
  return [own, `${own}.d`, files.kubelet ?? inRoot(file), ...(dropIns === undefined ? [] : [dropIns])];
}

/** The texts of nodeqos.yaml: the named file, else the captured one, else the root's own. */
export function nodeqosConfigurationTexts(
  files: ConfigurationFiles,
  root: InputRoot | undefined,
): ConfigurationTexts {
  const captured = files.nodeqos === undefined ? root?.captured : undefined;
  if (captured === undefined) return readNodeQosFiles(fileOptions(files, root));
  return { ...present('main', captured.nodeqosMain), dropIns: captured.nodeqosDropIns };
}

/** The texts of the KubeletConfiguration, with the same precedence; nodeqos.yaml says where the root's own are. */
export function kubeletConfigurationTexts(
  files: ConfigurationFiles,
  root: InputRoot | undefined,
  nodeqos: NodeQosSettings,
): ConfigurationTexts {
  if (files.kubeletText !== undefined) {
    const { dropIns } = readKubeletFiles(fileOptions(files, root), nodeqos.kubeletConfiguration);
    return { main: files.kubeletText, dropIns };
  }
  const captured = (files.kubelet ?? files.kubeletDropIns) === undefined ? root?.captured : undefined;
  if (captured === undefined) return readKubeletFiles(fileOptions(files, root), nodeqos.kubeletConfiguration);
  return { ...present('main', captured.kubeletMain), dropIns: captured.kubeletDropIns };
}

function fileOptions(files: ConfigurationFiles, root: InputRoot | undefined): ConfigurationFileOptions {
  return {
    ...present('root', root?.files),
    ...present('kubeletConfig', files.kubelet),
    ...present('kubeletConfigDir', files.kubeletDropIns),
    ...present('config', files.nodeqos),
  };
}
