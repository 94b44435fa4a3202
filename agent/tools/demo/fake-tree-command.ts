import { join, resolve } from 'node:path';
import { defineCommand } from '#agent/cli/console/command.ts';
import { capacityOf } from '#agent/cli/parse-params.ts';
import { podsOfNode } from '#agent/decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { smallCapacityWarnings } from '#agent/inputs/machine.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import { withIdentities } from '#agent/observe/pods/fake-identities.ts';
import { readPods } from '#agent/observe/pods/pod-files.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import { visible } from '#agent/text/visible.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { formatFinding, type TextFile } from '#config/finding.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { readDocuments } from '#config/text/document.ts';
import {
  type FakeNodeInputs,
  fakeNodeFiles,
  KUBELET_FILE,
  type TargetState,
  targetState,
  writeFakeNode,
} from './fake-node.ts';
import { readUsage, type UsageByContainer } from './memory-usage.ts';

export const fakeTreeCommand = defineCommand({
  signature: 'fake-tree',
  summary: 'Build a fake node for these pods in a directory, for --root',
  positionals: {},
  options: {
    pods: {
      type: 'string',
      demandOption: true,
      requiresArg: true,
      describe:
        'YAML or JSON files or a directory of them, or dir:PATH (static pods, which are never evicted)',
    },
    dir: {
      type: 'string',
      demandOption: true,
      requiresArg: true,
      describe: 'Target directory: empty, or an existing fake node, whose limits are kept',
    },
    driver: {
      choices: ['systemd', 'cgroupfs'],
      requiresArg: true,
      describe: 'Cgroup driver [default: what the KubeletConfiguration states, else systemd]',
    },
    usage: {
      type: 'string',
      requiresArg: true,
      describe: 'File of namespace/pod/container to {current, anon, file, inactiveFile} in quantities',
    },
    'memory-capacity': {
      type: 'string',
      default: '16Gi',
      requiresArg: true,
      describe: "The node's memory as a quantity",
    },
    'kubelet-config': { type: 'string', requiresArg: true, describe: 'KubeletConfiguration to copy in' },
    kernel: { type: 'string', default: '6.1.0', requiresArg: true, describe: 'Kernel release to report' },
    'node-name': {
      type: 'string',
      requiresArg: true,
      describe: 'Node to select if the pods are on several nodes',
    },
  },
  run: ({ pods, morePods, dir, driver, usage, memoryCapacity, kubeletConfig, kernel, nodeName }, io) => {
    const memoryCapacityBytes = capacityOf(memoryCapacity);
    const params = {
      pods,
      morePods,
      dir,
      driver,
      usage,
      memoryCapacityBytes,
      kubeletConfig,
      kernel,
      nodeName,
    };
    buildFakeTree(params, io);
    if (pods.startsWith('dir:'))
      io.warn(
        'dir: reads one static pod from each file, and those are never evicted; for ordinary pods, leave out dir:',
      );
    // The IDs in this file match the cgroup names.
    io.out(`${join(dir, PODS_FILE)}\n`);
    const root = `--root ${visible(shellWord(dir))}`;
    io.err(`The fake node is ready. Try: nodeqos plan ${root}, or nodeqos rank ${root}\n`);
    return Promise.resolve(EXIT.ok);
  },
});

interface FakeTreeParams {
  readonly pods: string;
  readonly morePods?: readonly string[];
  readonly dir: string;
  readonly driver?: 'systemd' | 'cgroupfs';
  readonly usage?: string;
  readonly memoryCapacityBytes: bigint;
  readonly kubeletConfig?: string;
  readonly kernel: string;
  readonly nodeName?: string;
}

/** `nodeqos fake-tree`. Returns what the node was built from. */
export function buildFakeTree(params: FakeTreeParams, io: Pick<Io, 'warn'>): FakeNodeInputs {
  const directory = resolve(params.dir);
  const state = stateOf(directory, params.dir);
  const read = readPods(params.pods, undefined, params.nodeName, params.morePods);
  reportWarnings(io, [...read.warnings, ...smallCapacityWarnings(params.memoryCapacityBytes)]);
  const pods = withIdentities(read.pods);
  const counted = podsOfNode(pods, params.nodeName);
  if (!counted.ok) throw new Failure(EXIT.badData, `${params.pods}: ${counted.message}`);
  reportWarnings(io, counted.value.warnings);
  const kubeletText = kubeletTextOf(params, directory, state);
  const kubelet = settingsOf(kubeletText);
  const driver = params.driver ?? (kubelet.cgroupDriverStated ? kubelet.cgroupDriver : 'systemd');
  const inputs: FakeNodeInputs = {
    pods,
    running: counted.value.pods,
    layout: cgroupLayout(driver, kubelet.cgroupRoot),
    kubelet,
    kubeletText: kubeletText?.text,
    usage: usageOf(params, counted.value.pods),
    memoryCapacityBytes: params.memoryCapacityBytes,
    kernelRelease: params.kernel,
  };
  attempt(params.dir, () => {
    writeFakeNode(directory, fakeNodeFiles(inputs), state);
  });
  return inputs;
}

function stateOf(directory: string, name: string): TargetState {
  const state = attempt(name, () => targetState(directory));
  if (state === 'taken' || directory === '/') {
    throw new Failure(
      EXIT.badData,
      `${name} is not empty and not a fake node; give --dir an empty directory, or one that fake-tree built`,
    );
  }
  return state;
}

/** The named file, else that of the existing fake node. */
function kubeletTextOf(params: FakeTreeParams, directory: string, state: TargetState): TextFile | undefined {
  if (params.kubeletConfig !== undefined) return readInputFile(params.kubeletConfig);
  try {
    return state === 'fake' ? readInputFile(join(directory, KUBELET_FILE)) : undefined;
  } catch (error) {
    if (error instanceof Failure && error.status === EXIT.noInput) return undefined;
    throw error;
  }
}

function settingsOf(text: TextFile | undefined): KubeletSettings {
  const { settings, errors } = readKubeletConfiguration(text, [], { isLenient: true });
  const [first] = errors;
  if (settings === undefined || first !== undefined) {
    const sentence = first === undefined ? 'the KubeletConfiguration is invalid' : formatFinding(first);
    throw new Failure(EXIT.badData, sentence);
  }
  return settings;
}

function usageOf(params: FakeTreeParams, pods: readonly Pod[]): UsageByContainer {
  if (params.usage === undefined) return new Map();
  const input = readInputFile(params.usage);
  const documents = readDocuments(input);
  if ('finding' in documents) throw new Failure(EXIT.badData, formatFinding(documents.finding));
  const usage = readUsage(documents.documents[0]?.value ?? {});
  if (!usage.ok) throw new Failure(EXIT.badData, `${input.file}: ${usage.message}`);
  const known = new Set(
    pods.flatMap((pod) => pod.containers.map(({ name }) => `${pod.namespace}/${pod.name}/${name}`)),
  );
  const unknown = [...usage.value.keys()].find((key) => !known.has(key));
  if (unknown !== undefined) {
    throw new Failure(
      EXIT.badData,
      `${input.file}: ${unknown}: no such container is among the pods; correct the name, or leave out --usage`,
    );
  }
  return usage.value;
}

function attempt<T>(name: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined) throw error;
    throw new Failure(
      code === 'EACCES' || code === 'EPERM' || code === 'EROFS' ? EXIT.notPermitted : EXIT.ioError,
      `${name}: the fake node cannot be built there (${code}); give --dir another directory`,
    );
  }
}
