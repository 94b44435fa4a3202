// Loads the settings of the agents in rendered manifests, using the same argument parser and file reader as the agent.

import { posix } from 'node:path';
import { parseArguments } from '#agent/cli/parser.ts';
import { type RunArguments, runCommand, runParams } from '#agent/cli/run.ts';
import { Failure } from '#agent/exit.ts';
import { withProfileOption } from '#agent/inputs/configuration.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import {
  type ConfigurationTexts,
  NODEQOS_FILE,
  nodeqosDropIns,
} from '#agent/observe/files/configuration-files.ts';
import type { InputTree } from '#agent/observe/files/input-file.ts';
import type { Diagnostic, TextFile } from '#config/diagnostic.ts';
import { unwrappedConfiguration } from '#config/kubelet/wrappers.ts';
import type { ConfigurationSummary } from '#config/summary.ts';
import {
  agentsIn,
  isAtOrBelow,
  type ManifestAgent,
  manifestObjectName,
  type VolumeMount,
} from './manifests.rules.ts';
import { hasKind, readManifestStream } from './stream.ts';

/** The configuration that the agents of one DaemonSet would load, and the mistakes in the DaemonSet itself. */
export interface DaemonSetSettings extends Pick<ManifestAgent, 'namespace' | 'name'> {
  readonly texts: ConfigurationTexts;
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
}

export type Manifests = { readonly agents: readonly ManifestAgent[] } | { readonly diagnostic: Diagnostic };

/** Returns undefined unless the text consists of manifests that include a DaemonSet. */
export function readManifests(input: TextFile): Manifests | undefined {
  if (!hasKind(input.text, 'DaemonSet')) return undefined;
  const reading = readManifestStream(input);
  if ('diagnostic' in reading) return reading;
  const agents = agentsIn(input.file, reading.documents);
  if (agents === undefined || agents.length > 0) return agents && { agents };
  // The DaemonSets may only accompany a KubeletConfiguration, which is then checked instead.
  if (unwrappedConfiguration(input) !== undefined) return undefined;
  const message =
    'none of its DaemonSets has a container or an image named nodeqos; give the manifests that deploy nodeqos';
  return { diagnostic: { file: input.file, path: '', message } };
}

/** Warns about an agent that has to keep memory free with too little CPU. */
export function cpuWarnings(
  agent: ManifestAgent,
  summary: ConfigurationSummary | undefined,
): readonly Diagnostic[] {
  const keepsMemoryFree = summary?.mode === 'enforce' && summary.keepFree !== null;
  return keepsMemoryFree && agent.cpuShortage !== undefined
    ? [agent.at(['resources'], agent.cpuShortage)]
    : [];
}

export async function daemonSetSettings(agent: ManifestAgent): Promise<DaemonSetSettings> {
  const { namespace, name } = agent;
  const { params, errors, warnings } = await optionsOf(agent);
  const named = params?.files.nodeqos;
  const path = posix.join('/', named ?? NODEQOS_FILE);
  const mounts = agent.mounts.filter((mount) => holdsSettings(mount, path));
  const files = mountedFiles(mounts);
  const found = { main: files.get(path), ...nodeqosDropIns(treeOf(files), `${path}.d`) };
  const { dropIns, ...rest } = withProfileOption(found, params?.files ?? {});
  const atMount = ({ index }: VolumeMount, message: string): Diagnostic =>
    agent.at(['volumeMounts', index], message);
  const isAllKnown = mounts.every(({ isOpaque, missing }) => !isOpaque && missing.length === 0);
  return {
    namespace,
    name,
    texts: {
      ...rest,
      dropIns: params === undefined ? dropIns : [...dropIns, optionsAsDropIn(agent, params)],
    },
    errors: [
      ...errors,
      ...(named !== undefined && found.main === undefined && isAllKnown
        ? [
            agent.at(
              ['args'],
              `--config names ${named}, but no volume has that file; mount it, or correct the path`,
            ),
          ]
        : []),
      ...mounts.flatMap((mount) =>
        mount.missing.map((what) =>
          atMount(
            mount,
            `${mount.path} needs ${what}, which is not in these manifests; add it, or correct the name`,
          ),
        ),
      ),
    ],
    warnings: [
      ...agent.chartWarnings,
      ...warnings,
      ...mounts
        .filter(({ isOpaque }) => isOpaque)
        .map((mount) =>
          atMount(
            mount,
            `the settings in ${mount.path} are not checked, because they are not in a ConfigMap; run nodeqos check in an agent's pod`,
          ),
        ),
    ],
  };
}

async function optionsOf(
  agent: ManifestAgent,
): Promise<Pick<DaemonSetSettings, 'errors' | 'warnings'> & { readonly params?: RunParams }> {
  const { words, env, undefinedVariables } = agent;
  if (words === undefined) {
    const message =
      'the options of nodeqos are not checked, because another program starts it; put them in args';
    return { errors: [], warnings: [agent.at(['command'], message)] };
  }
  const errors = undefinedVariables.map((name) =>
    agent.at(['args'], `$(${name}) is not defined in env; define it, or correct the name`),
  );
  const warnings: Diagnostic[] = [];
  const refused = (message: string): Pick<DaemonSetSettings, 'errors' | 'warnings'> => ({
    errors: [...errors, agent.at(['args'], message)],
    warnings,
  });
  const warn = (message: string): void => {
    warnings.push(agent.at(['args'], message));
  };
  try {
    const invocation = words.includes('run')
      ? await parseArguments(words, [runCommand], { columns: 80, env, out: () => undefined, warn })
      : undefined;
    if (invocation === undefined)
      return refused(
        'these arguments do not start the agent; begin them with run, and leave out --help and --version',
      );
    return { params: runParams(invocation.args as unknown as RunArguments), errors, warnings };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return refused(error.message);
  }
}

/** Turns the options that override settings into a drop-in, so that the report shows the effective values. */
function optionsAsDropIn(agent: ManifestAgent, { mode, policy }: RunParams): TextFile {
  const { throttlingFactor, reservationPolicy, protection } = policy;
  const text = JSON.stringify({ mode, memoryQos: { throttlingFactor, reservationPolicy, protection } });
  return { file: `the options of DaemonSet ${manifestObjectName(agent)}`, text };
}

/** Whether a mount provides this nodeqos.yaml or any of its drop-ins. */
function holdsSettings(mount: VolumeMount, path: string): boolean {
  return isAtOrBelow(path, mount.path) || isAtOrBelow(mount.path, `${path}.d`);
}

function mountedFiles(mounts: readonly VolumeMount[]): ReadonlyMap<string, TextFile> {
  return mounts.reduce<ReadonlyMap<string, TextFile>>(
    (earlier, { path, files }) =>
      new Map([...[...earlier].filter(([file]) => !isAtOrBelow(file, path)), ...files]),
    new Map(),
  );
}

function treeOf(files: ReadonlyMap<string, TextFile>): InputTree {
  return {
    nameOf: (path) => files.get(path)?.file ?? path,
    readFile: (path) => {
      const text = files.get(path)?.text;
      return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
    },
    readDirectory: (directory) => ({
      kind: 'read',
      directories: [],
      files: [...files.keys()]
        .filter((path) => posix.dirname(path) === directory)
        .map((path) => posix.basename(path)),
    }),
  };
}
