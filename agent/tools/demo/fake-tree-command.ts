import { join, resolve } from 'node:path';
import { defineCommand } from '#agent/cli/console/command.ts';
import { capacityOf } from '#agent/cli/parse-params.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { podsOfNode } from '#agent/decide/pods/pods-of-node.ts';
import { memoryLimitBytes } from '#agent/decide/pods/resources.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { smallCapacityWarnings } from '#agent/inputs/machine.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import type { Lru } from '#agent/model/node.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { withIdentities } from '#agent/observe/pods/fake-identities.ts';
import { readPods } from '#agent/observe/pods/pod-files.ts';
import { counted, humanBytes } from '#agent/text/human.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import { visible } from '#agent/text/visible.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { Warning } from '#cgroup/warning.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { GIB } from '#config/numbers/bytes.ts';
import { readDocuments } from '#config/text/document.ts';
import { LIMIT_FILES } from './cgroup-files.ts';
import { existingMachine, existingUsage } from './existing-node.ts';
import { containerCgroups } from './fake-cgroups.ts';
import { startFakeKubelet, stopFakeKubelet } from './fake-kubelet.ts';
import {
  type FakeNodeInputs,
  fakeNodeFiles,
  KUBELET_FILE,
  type TargetState,
  targetState,
  writeFakeNode,
} from './fake-node.ts';
import { containerNamed, growUntilEviction } from './grow.ts';
import { readUsage, type UsageByContainer, usageKeyRemedy } from './memory-usage.ts';
import { rereadersOf, rereadUntilStopped } from './reread.ts';
import { SimulatedKernel } from './simulated-kernel.ts';

export const fakeTreeCommand = defineCommand({
  signature: 'fake-tree',
  summary: 'Build a fake node for these pods in a directory, for --root',
  positionals: {},
  options: {
    pods: {
      type: 'string',
      requiresArg: true,
      describe:
        'YAML or JSON files or a directory of them, or dir:PATH (static pods, which are never evicted); required for a new node',
    },
    dir: {
      type: 'string',
      demandOption: true,
      requiresArg: true,
      describe:
        'An empty directory, or a fake node, which keeps its settings, and its usage unless new pods are given',
    },
    replicas: {
      type: 'boolean',
      default: false,
      describe: 'Lay out a workload with several replicas as NAME-0, NAME-1 and so on, instead of one pod',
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
      requiresArg: true,
      describe: "The node's memory as a quantity [default: 16Gi]",
    },
    'kubelet-config': { type: 'string', requiresArg: true, describe: 'KubeletConfiguration to copy in' },
    'kubelet-state': {
      choices: ['running', 'stopped'],
      requiresArg: true,
      describe:
        'Start or stop a pretend kubelet, which evicts nothing [default: as it is; a new node has none]',
    },
    kernel: {
      type: 'string',
      requiresArg: true,
      describe: 'Kernel release to report [default: 6.1.0, or 6.12.0 with the multi-generational LRU]',
    },
    lru: {
      choices: ['classic', 'multi-generational'],
      requiresArg: true,
      describe: "The kernel's LRU [default: as it is; a new node does not tell]",
    },
    full: {
      type: 'boolean',
      describe: 'Fill the free memory with idle page cache; --no-full frees it [default: as it is]',
    },
    reread: {
      type: 'string',
      requiresArg: true,
      describe:
        'Let pods reread page cache until you stop it: POD=CAUSE,... with limit, throttled, within-request or beyond-request',
    },
    grow: {
      type: 'string',
      requiresArg: true,
      describe: 'Let this pod, or NAMESPACE/POD/CONTAINER, leak memory until a running agent evicts a pod',
    },
    'node-name': {
      type: 'string',
      requiresArg: true,
      describe: 'Node to select if the pods are on several nodes',
    },
  },
  run: async ({ memoryCapacity, grow, reread, ...params }, io) => {
    if (grow !== undefined && reread !== undefined)
      throw new Failure(EXIT.usage, '--grow cannot be combined with --reread; give one of them');
    const { pods, dir } = params;
    const memoryCapacityBytes = memoryCapacity === undefined ? undefined : capacityOf(memoryCapacity);
    const node = buildFakeTree({ ...params, memoryCapacityBytes }, io);
    if (pods?.startsWith('dir:') === true)
      io.warn(
        'dir: reads one static pod from each file, and those are never evicted; for ordinary pods, leave out dir:',
      );
    if (grow !== undefined || reread !== undefined) {
      await simulate({ dir, grow, reread }, node, io).catch((error: unknown) => {
        throw writeFailure(dir, error);
      });
      return EXIT.ok;
    }
    // Print the path of the saved pod list, whose IDs match the cgroup names.
    io.out(`${join(dir, PODS_FILE)}\n`);
    const ofNode = params.nodeName === undefined ? '' : ` --node-name ${shellWord(params.nodeName)}`;
    const root = visible(`--root ${shellWord(dir)}${ofNode}`);
    io.err(
      `The fake node is ready${inventedText(node)}. Try: nodeqos plan ${root}, or nodeqos rank ${root}\n`,
    );
    io.err(copiesText(params));
    return EXIT.ok;
  },
});

/** Simulates the kernel for `--grow` or `--reread`. Throws Failure and system errors. */
async function simulate(
  { dir, grow, reread }: { readonly dir: string; readonly grow?: string; readonly reread?: string },
  node: FakeNodeInputs,
  io: Io,
): Promise<void> {
  const kernel = new SimulatedKernel(dir, node);
  const growing = grow === undefined ? undefined : containerNamed(grow, node);
  const rereaders = reread === undefined ? [] : rereadersOf(reread, node, kernel);
  io.flushWarnings?.();
  io.signals?.catch();
  await (growing === undefined
    ? rereadUntilStopped(kernel, rereaders, io, systemClock)
    : growUntilEviction(kernel, growing, io, systemClock));
}

function copiesText({ dir, pods, kubeletConfig }: FakeTreeParams): string {
  const copies = [
    ...(pods === undefined ? [] : [`the pods to ${join(dir, PODS_FILE)}`]),
    ...(kubeletConfig === undefined ? [] : [`${kubeletConfig} to ${join(dir, KUBELET_FILE)}`]),
  ];
  return copies.length === 0
    ? ''
    : `Copied ${visible(copies.join(', and '))}. After you edit an original, run this command again.\n`;
}

function inventedText({ running, layout, usage }: FakeNodeInputs): string {
  const count = [...containerCgroups(running, layout).keys()].filter((key) => !usage.has(key)).length;
  const containers = counted(BigInt(count), 'container', 'containers');
  return count === 0 ? '' : `, with made-up usage for ${containers}; --usage FILE sets the real one`;
}

/** Warns about a usage above the container's limit: no kernel allows that, so results based on it would mislead. */
function overLimitWarnings(pods: readonly Pod[], usage: UsageByContainer): readonly string[] {
  return pods.flatMap((pod) =>
    pod.containers.flatMap((container) => {
      const key = `${podName(pod)}/${container.name}`;
      const [usedBytes, limitBytes] = [usage.get(key)?.currentBytes ?? 0n, memoryLimitBytes(container)];
      return limitBytes === null || usedBytes <= limitBytes
        ? []
        : `${key} uses ${humanBytes(usedBytes)}, and would have been OOM-killed at its limit of ${humanBytes(limitBytes)}; lower its usage, or raise the limit`;
    }),
  );
}

interface FakeTreeParams {
  readonly pods?: string;
  readonly morePods?: readonly string[];
  readonly replicas?: boolean;
  readonly dir: string;
  readonly driver?: 'systemd' | 'cgroupfs';
  readonly usage?: string;
  readonly memoryCapacityBytes?: bigint;
  readonly kubeletConfig?: string;
  readonly kubeletState?: 'running' | 'stopped';
  readonly kernel?: string;
  readonly lru?: Lru;
  readonly full?: boolean;
  readonly nodeName?: string;
}

/** Builds or updates the fake node for `nodeqos fake-tree`, and returns the inputs that it was built from. */
export function buildFakeTree(params: FakeTreeParams, io: Pick<Io, 'warn'>): FakeNodeInputs {
  const directory = resolve(params.dir);
  const state = stateOf(directory, params.dir);
  if (params.pods === undefined && state !== 'fake')
    throw new Failure(EXIT.usage, `${params.dir} is not a fake node yet; give --pods to build one`);
  const source = params.pods ?? join(directory, PODS_FILE);
  const asked = readPods(source, undefined, params.nodeName, params.morePods);
  const read = params.replicas === true ? withReplicas(asked, source) : withReplicasHint(asked);
  reportWarnings(io, [...read.warnings, ...smallCapacityWarnings(params.memoryCapacityBytes)]);
  const pods = withIdentities(read.pods);
  const ofNode = podsOfNode(pods, params.nodeName);
  if (!ofNode.ok) throw new Failure(EXIT.badData, `${source}: ${ofNode.message}`);
  reportWarnings(io, ofNode.value.warnings);
  const running = ofNode.value.pods;
  const kubeletText = kubeletTextOf(params, directory, state);
  const kubelet = settingsOf(kubeletText);
  const machine = machineOf(params, directory, kubelet);
  // Without --pods, the existing pods keep their usage and their cgroup.freeze and cgroup.kill files.
  const staying = params.pods === undefined ? running : [];
  const kept = staying.length > 0 ? [...LIMIT_FILES, 'cgroup.freeze', 'cgroup.kill'] : LIMIT_FILES;
  const explicitUsage = usageOf(params, running, io);
  for (const message of overLimitWarnings(running, explicitUsage)) io.warn(message);
  const usage = new Map([...existingUsage(directory, staying, machine.layout), ...explicitUsage]);
  const inputs = { ...machine, pods, running, kubelet, kubeletText: kubeletText?.text, usage };
  attempt(params.dir, () => {
    writeFakeNode(directory, fakeNodeFiles(inputs), kept);
    if (params.kubeletState === 'running') startFakeKubelet(directory);
    if (params.kubeletState === 'stopped') stopFakeKubelet(directory);
  });
  return inputs;
}

/** Limits `--replicas`. This is far more than a real node runs. */
const MAX_PODS = 5000;

function withReplicas({ pods, replicas = [], warnings }: PodSnapshot, source: string): PodSnapshot {
  if (replicas.reduce((sum, count) => sum + count, 0) > MAX_PODS)
    throw new Failure(
      EXIT.badData,
      `${source}: the replicas add up to more than ${MAX_PODS} pods, which no node runs; lower them, or leave out --replicas`,
    );
  const copies = (pod: Pod, length = 1): readonly Pod[] =>
    length === 1 ? [pod] : Array.from({ length }, (_, index) => ({ ...pod, name: `${pod.name}-${index}` }));
  return {
    pods: pods.flatMap((pod, at) => copies(pod, replicas[at])),
    warnings: warnings.filter(({ code }) => code !== 'one-replica'),
  };
}

function withReplicasHint({ pods, warnings }: PodSnapshot): PodSnapshot {
  const hinted = (one: Warning): Warning =>
    one.code === 'one-replica'
      ? { ...one, message: `${one.message}; add --replicas to lay them all out` }
      : one;
  return { pods, warnings: warnings.map(hinted) };
}

/** Options take precedence over the existing fake node's values, which take precedence over the defaults. */
function machineOf(
  params: FakeTreeParams,
  directory: string,
  kubelet: KubeletSettings,
): Pick<FakeNodeInputs, 'layout' | 'memoryCapacityBytes' | 'kernelRelease' | 'lru' | 'isFull'> {
  const existing = existingMachine(directory, kubelet.cgroupRoot);
  const isNewlyConfigured =
    kubelet.isCgroupDriverExplicit && (params.kubeletConfig ?? params.pods) !== undefined;
  const driver = params.driver ?? (isNewlyConfigured ? kubelet.cgroupDriver : existing.driver);
  return {
    layout: cgroupLayout(driver ?? 'systemd', kubelet.cgroupRoot),
    memoryCapacityBytes: params.memoryCapacityBytes ?? existing.memoryCapacityBytes ?? 16n * GIB,
    kernelRelease: params.kernel ?? kernelFor(params.lru, existing.kernelRelease),
    lru: params.lru,
    isFull: params.full ?? existing.isFull,
  };
}

const DEFAULT_KERNEL = '6.1.0';

/**
 * Picks a newer kernel for the multi-generational LRU. In the default kernel that LRU still honours memory.low, so the agent would
 * keep no memory free.
 */
function kernelFor(lru: Lru | undefined, existing = DEFAULT_KERNEL): string {
  return lru === 'multi-generational' && existing === DEFAULT_KERNEL ? '6.12.0' : existing;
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

/** The file of --kubelet-config, else the existing fake node's KubeletConfiguration. */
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
    const sentence = first === undefined ? 'the KubeletConfiguration is invalid' : formatDiagnostic(first);
    throw new Failure(EXIT.badData, sentence);
  }
  return settings;
}

function usageOf(params: FakeTreeParams, pods: readonly Pod[], io: Pick<Io, 'warn'>): UsageByContainer {
  if (params.usage === undefined) return new Map();
  const input = readInputFile(params.usage);
  const documents = readDocuments(input);
  if ('diagnostic' in documents) throw new Failure(EXIT.badData, formatDiagnostic(documents.diagnostic));
  const usage = readUsage(documents.documents[0]?.value ?? {});
  if (!usage.ok)
    throw new Failure(EXIT.badData, formatDiagnostic({ file: input.file, path: '', message: usage.message }));
  const known = new Set(
    pods.flatMap((pod) => pod.containers.map(({ name }) => `${pod.namespace}/${pod.name}/${name}`)),
  );
  for (const key of [...usage.value.keys()].filter((one) => !known.has(one)))
    io.warn(
      `${input.file}: ${key} is ignored, since no such container is among the pods; ${usageKeyRemedy(key, [...known])}`,
    );
  return new Map([...usage.value].filter(([key]) => known.has(key)));
}

function attempt<T>(name: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw writeFailure(name, error);
  }
}

/** Wraps a system error in a Failure, and returns any other error unchanged. */
function writeFailure(name: string, error: unknown): unknown {
  const code = codeOf(error);
  if (code === undefined) return error;
  return new Failure(
    code === 'EACCES' || code === 'EPERM' || code === 'EROFS' ? EXIT.notPermitted : EXIT.ioError,
    `${name}: the fake node cannot be built there (${code}); give --dir another directory`,
  );
}
