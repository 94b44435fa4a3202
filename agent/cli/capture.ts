import { stringify } from 'lossless-json';
import { reservedCgroups } from '../../cgroup/memory-qos/allocatable.ts';
import { cgroupLayout } from '../../cgroup/tree/layout.ts';
import { formatFinding, type TextFile } from '../../config/finding.ts';
import { readDocuments } from '../../config/text/document.ts';
import { archiveBytes, writeAtomically } from '../capture/archive-file.ts';
import type { CaptureSource } from '../capture/capture-node.ts';
import { captureNode } from '../capture/capture-node.ts';
import { withoutSecretLabels, withoutUrlSecrets } from '../capture/secret-fields.ts';
import type { ExitStatus } from '../exit.ts';
import { EXIT, Failure } from '../exit.ts';
import { kubeletConfigurationTexts, nodeqosConfigurationTexts } from '../inputs/configuration.ts';
import type { LoadedNode } from '../inputs/load-node.ts';
import { loadNode } from '../inputs/load-node.ts';
import type { InputArguments } from '../inputs/machine.ts';
import { capacityOf } from '../inputs/machine.ts';
import { statsSource } from '../inputs/stats-source.ts';
import type { Io } from '../io.ts';
import { ARCHIVE_LIMITS } from '../observe/captured/archive-tree.ts';
import { type CapturedTexts, capturedTexts } from '../observe/captured/captured-inputs.ts';
import { readInputFile } from '../observe/files/input-file.ts';
import { present } from '../observe/files/present.ts';
import { filesystemsOf } from '../observe/node/disk.ts';
import { hostFactsOf } from '../observe/node/host.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import { knownFieldsOf } from '../observe/summary/summary-shape.ts';
import { defineCommand } from './console/command.ts';
import { SEEN_NODE_OPTIONS, STATS_OPTIONS } from './options.ts';

interface CaptureArguments extends Omit<InputArguments, 'offline'> {
  readonly archive: string;
  readonly force: boolean;
}

export const captureCommand = defineCommand({
  signature: 'capture <archive>',
  summary: 'Write what a plan needs from this node, and nothing secret, into a .tar.gz for --root',
  positionals: {
    archive: { type: 'string', demandOption: true, describe: 'The archive to write, such as node.tar.gz' },
  },
  options: {
    ...SEEN_NODE_OPTIONS,
    ...STATS_OPTIONS,
    force: { type: 'boolean', default: false, describe: 'Replace an archive that is already there' },
  },
  run: writeCapture,
});

/** Prints the archive's path. */
async function writeCapture(args: CaptureArguments, io: Io): Promise<ExitStatus> {
  const inputs = await loadNode({ ...args, offline: false }, io, {
    pods: 'if-known',
    cgroups: 'required',
    statistics: 'if-told',
  });
  const { root } = inputs;
  if (root === undefined) {
    throw new Failure(EXIT.usage, 'capture looks at a node, so it needs a root');
  }
  const captured = captureNode(await sourceOf(args, inputs, root, io));
  if (!captured.ok) {
    throw new Failure(EXIT.badData, captured.message);
  }
  const { packed, unpackedBytes, contentBytes } = await archiveBytes(captured.value);
  // Dying now would leave the temporary file behind.
  io.signals?.catch();
  if (!attemptToWrite(args, packed)) {
    throw new Failure(EXIT.usage, `${args.archive} is already there; --force replaces it`);
  }
  if (unpackedBytes > ARCHIVE_LIMITS.unpackedBytes || contentBytes > ARCHIVE_LIMITS.contentBytes) {
    io.warn(`${args.archive} is too large to be read as it is; unpack it and give the folder with --root`);
  }
  const { failures } = captured.value;
  if (failures.length > 0) {
    const first = failures[0]?.path ?? '';
    io.warn(`${failures.length} files could not be read and are captured as such, the first is ${first}`);
  }
  if (inputs.pods.length === 0) {
    io.warn('no pods are in this capture; give --pods FILE (kubectl get pods -o yaml) to have them in');
  }
  io.out(`${args.archive}\n`);
  return EXIT.ok;
}

async function sourceOf(
  args: CaptureArguments,
  inputs: LoadedNode,
  root: NodeRoot,
  io: Io,
): Promise<CaptureSource> {
  const { kubelet } = inputs;
  const layouts = [cgroupLayout('systemd', kubelet.cgroupRoot), cgroupLayout('cgroupfs', kubelet.cgroupRoot)];
  const earlier = capturedTexts(root);
  return {
    root,
    layouts,
    reserved: layouts.flatMap((layout) => reservedCgroups(kubelet, layout)).map(({ cgroup }) => cgroup),
    pageSizeBytes: inputs.machine.pageSizeBytes,
    filesystems: filesystemsOf(root),
    host: await hostFactsOf(root),
    kubelet: kubeletConfigurationTexts(args, root, inputs.nodeqos),
    nodeqos: nodeqosConfigurationTexts(args, root),
    ...podsAndNode(args, inputs, earlier),
    ...present('statsSummary', summaryOf(args, inputs, io) ?? reduced(earlier?.statsSummary)),
    ...whatWasGiven(args, earlier),
  };
}

/** Pods and Node under the names that they were given by, now or when a root that is a capture itself was captured. */
function podsAndNode(
  args: CaptureArguments,
  inputs: LoadedNode,
  earlier: CapturedTexts | undefined,
): Pick<CaptureSource, 'pods' | 'node'> {
  const { nodeObject, podsRead } = inputs;
  const podsName = args.pods ?? earlier?.pods?.file ?? inputs.nodeqos.pods.source;
  const nodeName = args.node ?? earlier?.node?.file ?? 'node';
  return {
    ...present(
      'pods',
      podsRead && {
        name: withoutUrlSecrets(podsName),
        ...podsRead,
        pods: podsRead.pods.map((pod) => withoutSecretLabels(pod, inputs.nodeqos.eviction.protected.labels)),
      },
    ),
    ...present('node', nodeObject && { name: nodeName, node: nodeObject }),
  };
}

/** One that only the configuration names may be missing: most of what is captured needs none. */
function summaryOf(args: CaptureArguments, inputs: LoadedNode, io: Io): TextFile | undefined {
  try {
    const source = statsSource(args.stats, inputs);
    return reduced(source.kind === 'summary' ? readInputFile(source.path) : inputs.summary);
  } catch (error) {
    if (args.stats !== undefined || !(error instanceof Failure)) throw error;
    io.warn(`${error.message}; it is left out of the capture`);
    return undefined;
  }
}

/** A summary written anew from the fields that are read. Throws Failure 65 for one that cannot be parsed. */
function reduced(summary: TextFile | undefined): TextFile | undefined {
  if (summary === undefined) return undefined;
  const reading = readDocuments(summary);
  if ('finding' in reading) throw new Failure(EXIT.badData, formatFinding(reading.finding));
  const known = knownFieldsOf(reading.documents[0]?.value ?? null);
  return { file: summary.file, text: `${stringify(known, undefined, 2) ?? ''}\n` };
}

function whatWasGiven(
  args: CaptureArguments,
  earlier: CapturedTexts | undefined,
): Pick<CaptureSource, 'nodeName' | 'memoryCapacityBytes' | 'cgroupDriver'> {
  const capacity =
    args.memoryCapacity === undefined ? earlier?.memoryCapacityBytes : capacityOf(args.memoryCapacity);
  return {
    ...present('nodeName', args.nodeName ?? earlier?.nodeName),
    ...present('memoryCapacityBytes', capacity),
    ...present('cgroupDriver', args.cgroupDriver === 'auto' ? earlier?.cgroupDriver : args.cgroupDriver),
  };
}

function attemptToWrite(args: CaptureArguments, bytes: Uint8Array): boolean {
  try {
    return writeAtomically(args.archive, bytes, args.force);
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'EIO';
    switch (code) {
      case 'ENOENT':
      case 'ENOTDIR':
        throw new Failure(
          EXIT.noInput,
          `${args.archive}: the folder to write it in is not there; make it first`,
        );
      case 'EACCES':
      case 'EPERM':
      case 'EROFS':
        throw new Failure(EXIT.notPermitted, `${args.archive} may not be written by this user (${code})`);
      case 'EISDIR':
        throw new Failure(EXIT.usage, `${args.archive} is a folder; name a file such as node.tar.gz`);
      default:
        throw new Failure(EXIT.ioError, `${args.archive} cannot be written (${code})`);
    }
  }
}
