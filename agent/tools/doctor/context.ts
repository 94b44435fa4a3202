import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { type Finding, formatFinding } from '../../../config/finding.ts';
import { readKubeletConfiguration } from '../../../config/kubelet/read.ts';
import type { KubeletSettings } from '../../../config/kubelet/settings.ts';
import { readNodeQosConfiguration } from '../../../config/nodeqos/read.ts';
import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import { Failure } from '../../exit.ts';
import { nodeqosConfigurationTexts } from '../../inputs/configuration.ts';
import { type KubeletInputs, kubeletInputs, readKubeletInputs } from '../../inputs/kubelet-configuration.ts';
import { type ConfigurationFiles } from '../../inputs/params.ts';
import type { InputRoot } from '../../inputs/root.ts';
import { hostPath } from '../../inputs/root.ts';
import type { NodeObject } from '../../model/node.ts';
import type { ConfigurationTexts } from '../../observe/files/configuration-files.ts';
import type { OwnUser } from './probes/access.ts';
import type { ProcessList } from './probes/processes.ts';
import type { ConfigurationFacts } from './rules/facts.ts';

/** What all of the doctor's probes share. */
export interface DoctorContext {
  readonly root: InputRoot;
  readonly configuration: LenientConfiguration;
  readonly layout: CgroupLayout;
  /** undefined unless the root is this machine. */
  readonly processes: ProcessList | undefined;
  readonly user: OwnUser | undefined;
  /** Whether this user bypasses file permissions (CAP_DAC_OVERRIDE). */
  readonly hasDacOverride: boolean;
}

/** Both configurations with the result of reading each; an invalid one is replaced by the defaults. */
export interface LenientConfiguration {
  readonly nodeqos: NodeQosSettings;
  readonly nodeqosFacts: ConfigurationFacts;
  readonly kubelet: KubeletSettings;
  readonly kubeletFacts: ConfigurationFacts;
}

/** Reads both configurations like the other commands, but falls back to the defaults if one is invalid or unreadable. */
export function readConfigurations(
  files: ConfigurationFiles,
  root: InputRoot,
  node: NodeObject | undefined,
): LenientConfiguration {
  const own = lenient(
    () => nodeqosConfigurationTexts(files, root),
    ({ main, dropIns }) => readNodeQosConfiguration(main, dropIns),
    {
      place: root.files.nameOf('etc/nodeqos/nodeqos.yaml'),
      defaults: readNodeQosConfiguration,
    },
  );
  const kubelet = lenient(
    () => kubeletInputs(files, root, own.settings, node),
    (inputs) => readKubeletInputs(inputs, 'lenient'),
    {
      place: hostPath(root, own.settings.kubeletConfiguration.file),
      defaults: readKubeletConfiguration,
    },
  );
  return {
    nodeqos: own.settings,
    nodeqosFacts: own.facts,
    kubelet: kubelet.settings,
    kubeletFacts: kubelet.facts,
  };
}

interface Reading<S> {
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
  readonly settings?: S;
}

type Reader<S> = (main: ConfigurationTexts['main'], dropIns: ConfigurationTexts['dropIns']) => Reading<S>;

function lenient<T extends Pick<KubeletInputs, 'main' | 'dropIns' | 'flags'>, S>(
  texts: () => T,
  read: (texts: T) => Reading<S>,
  { place, defaults }: { readonly place: string; readonly defaults: Reader<S> },
): { readonly settings: S; readonly facts: ConfigurationFacts } {
  let found: T;
  try {
    found = texts();
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { settings: defaultsOf(defaults), facts: { kind: 'unreadable', message: error.message } };
  }
  const { settings, errors, warnings } = read(found);
  const [first] = errors;
  if (settings === undefined || first !== undefined) {
    const message = first === undefined ? `${place} is refused` : formatFinding(first);
    return {
      settings: defaultsOf(defaults),
      facts: { kind: 'refused', message, more: Math.max(0, errors.length - 1) },
    };
  }
  const file = (found.main ?? found.dropIns[0] ?? found.flags)?.file;
  const facts: ConfigurationFacts =
    file === undefined ? { kind: 'absent', place } : { kind: 'valid', file, warnings: warnings.length };
  return { settings, facts };
}

/** An empty configuration is always valid. */
function defaultsOf<S>(read: Reader<S>): S {
  const { settings } = read(undefined, []);
  if (settings === undefined) throw new Error('the defaults are refused');
  return settings;
}
