import { basename } from 'node:path';
import { EXIT, Failure } from '#agent/exit.ts';
import { nodeqosConfigurationTexts, withProfileOption } from '#agent/inputs/configuration.ts';
import type { ConfigurationFiles } from '#agent/inputs/params.ts';
import type { InputRoot } from '#agent/inputs/root.ts';
import {
  type ConfigurationTexts,
  nodeqosDropIns,
  withNodeQosDropIns,
} from '#agent/observe/files/configuration-files.ts';
import { HOST_PATHS, readInputFile, STANDARD_INPUT } from '#agent/observe/files/input-file.ts';
import { likelyWord } from '#agent/text/near-names.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { textAt } from '#config/kubelet/values.ts';
import { unwrappedConfiguration } from '#config/kubelet/wrappers.ts';
import { NODEQOS_SCHEMA } from '#config/nodeqos/schema.ts';
import { readFirstDocument } from '#config/text/document.ts';
import { asRecord } from '#config/text/plain-value.ts';
import { type Manifests, readManifests } from './manifests.ts';

interface CheckInputs {
  /** The files named by the options, with FILE in place of the option that it stands for. */
  readonly files: ConfigurationFiles;
  readonly nodeqos: ConfigurationTexts;
  /** Set if FILE is rendered manifests, whose DaemonSets each have their own settings. */
  readonly manifests?: Manifests;
}

/**
 * Works out what the argument of `check FILE` is: a directory of kubelet drop-ins, a nodeqos.yaml or its drop-ins, manifests, or
 * else a kubelet configuration. The node's nodeqos.yaml is ignored if FILE is given, since it would override what the file says.
 * Throws Failure 64, 66 and 77.
 */
export function checkInputs(
  path: string | undefined,
  files: ConfigurationFiles,
  root: InputRoot | undefined,
): CheckInputs {
  if (path === undefined) return { files, nodeqos: nodeqosConfigurationTexts(files, root) };
  const rejectOption = (option: string, value: string | undefined): void => {
    if (value !== undefined)
      throw new Failure(EXIT.usage, `${path} takes the place of ${option} ${value}; give only one of them`);
  };
  const nodeqos = nodeqosConfigurationTexts(files, undefined);
  if (HOST_PATHS.readDirectory(path).kind === 'read') {
    if (basename(path) === 'nodeqos.yaml.d') {
      rejectOption('--config', files.nodeqos);
      const dropIns = nodeqosDropIns(HOST_PATHS, path.replace(/\/+$/, ''));
      return { files: { ...files, nodeqos: path }, nodeqos: withProfileOption(dropIns, files) };
    }
    rejectOption('--kubelet-config-dir', files.kubeletDropIns);
    return { files: { ...files, kubeletDropIns: path }, nodeqos };
  }
  // Read the file only once, since it may be a pipe.
  const text = readInputFile(path);
  const manifests = emptyPipe(path, text) ?? readManifests(text);
  if (manifests !== undefined) {
    rejectOption('--config', files.nodeqos);
    rejectOption('--profile', files.profile);
    return { files, nodeqos, manifests };
  }
  const role = nodeqosRole(text);
  if (role !== undefined) {
    rejectOption('--config', files.nodeqos);
    return {
      files: { ...files, nodeqos: path },
      nodeqos: withProfileOption(role === 'main' ? withNodeQosDropIns(text) : { dropIns: [text] }, files),
    };
  }
  rejectOption('--kubelet-config', files.kubelet);
  return { files: { ...files, kubeletText: text }, nodeqos };
}

/**
 * Reports an empty pipe as an error, since that is what a failed command such as `helm template` leaves. An empty regular file is
 * treated as a configuration instead.
 */
function emptyPipe(path: string, { file, text }: TextFile): Manifests | undefined {
  const isPipe = path === STANDARD_INPUT || /^\/(?:dev\/stdin$|dev\/fd\/|proc\/self\/fd\/)/.test(path);
  if (!isPipe || text.trim() !== '') return undefined;
  const message = 'is empty; the command that writes it has probably failed, so look for its error above';
  return { diagnostic: { file, path: '', message } };
}

/** Whether the file is a nodeqos.yaml, one of its drop-ins, or neither. Only a drop-in may leave out apiVersion and kind. */
function nodeqosRole(input: TextFile): 'main' | 'drop-in' | undefined {
  const reading = readFirstDocument(input);
  const value = 'diagnostic' in reading ? undefined : reading.document?.value;
  const identity = textAt(value, 'apiVersion') + textAt(value, 'kind');
  if (identity !== '') return /nodeqos/i.test(identity) ? 'main' : undefined;
  if (unwrappedConfiguration(input) !== undefined) return undefined;
  if (basename(input.file).includes('nodeqos.yaml')) return 'main';
  const keys = Object.keys(asRecord(value) ?? {});
  const known = keys.filter(
    (key) => key in NODEQOS_SCHEMA.shape || likelyWord(key, Object.keys(NODEQOS_SCHEMA.shape)) !== undefined,
  );
  const isMostlyKnown = known.length > 0 && known.length * 2 >= keys.length;
  return isMostlyKnown || input.file.includes('nodeqos.yaml.d/') ? 'drop-in' : undefined;
}
