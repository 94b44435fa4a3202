import { lstatSync } from 'node:fs';
import { stringify } from 'lossless-json';
import { defineCommand } from '#agent/cli/console/command.ts';
import { ON_NODE_OPTIONS } from '#agent/cli/options.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import { ARCHIVE_LIMITS } from '#agent/observe/captured/archive-tree.ts';
import { knownFieldsOf } from '#agent/observe/summary/summary-fields.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { readDocuments } from '#config/text/document.ts';
import { type LoadedNode, loadNode } from '../shared/load-node.ts';
import { STATS_OPTIONS } from '../shared/options.ts';
import { archiveBytes, writeAtomically } from './archive-file.ts';
import { captureNode } from './capture-node.ts';
import { outputFailure } from './write-failure.ts';

const STANDARD_OUTPUT = '-';

const EXAMPLE_NAME = 'node.tar.gz';

export const captureCommand = defineCommand({
  signature: 'capture <archive>',
  summary: 'Capture this node, without secrets, into a .tar.gz for --root',
  subjects: [],
  positionals: {
    archive: {
      type: 'string',
      demandOption: true,
      describe: 'The archive to write, such as node.tar.gz; - is standard output',
    },
  },
  options: {
    ...ON_NODE_OPTIONS,
    ...STATS_OPTIONS,
    force: { type: 'boolean', default: false, describe: 'Overwrite an existing archive' },
  },
  run: async (args, io) => {
    const { archive, force } = args;
    if (archive === STANDARD_OUTPUT && (io.isTerminal || io.outBytes === undefined))
      throw new Failure(
        EXIT.usage,
        'an archive cannot go to a terminal; redirect it, and with kubectl exec leave out -t',
      );
    await writeCapture({ ...onNodeParams(args), archive, force }, io);
    if (archive !== STANDARD_OUTPUT) io.out(`${archive}\n`);
    return EXIT.ok;
  },
});

interface CaptureParams extends OnNodeParams {
  readonly archive: string;
  /** Replace an existing file. */
  readonly force: boolean;
}

/** `nodeqos capture`: writes the archive, and warns about what is missing from it. Throws Failure. */
async function writeCapture(params: CaptureParams, io: Io): Promise<void> {
  const node = await loadNode(
    params,
    { pods: 'if-known', cgroups: 'required', statistics: 'optional', withFinishedPods: true },
    io,
  );
  const captured = await captureNode(node, params, summaryOf(params, node, io));
  if (!captured.ok) throw new Failure(EXIT.badData, captured.message);
  const { packed, unpackedBytes, contentBytes } = await archiveBytes(captured.value);
  // Catch signals, since being killed now would leave the temporary file behind.
  io.signals?.catch();
  if (params.archive === STANDARD_OUTPUT) io.outBytes?.(packed);
  else if (!writeArchive(params, packed)) {
    if (lstatSync(params.archive, { throwIfNoEntry: false })?.isDirectory() === true)
      throw outputFailure(params.archive, 'EISDIR', EXAMPLE_NAME);
    throw new Failure(EXIT.usage, `${params.archive} already exists; --force replaces it`);
  }
  if (unpackedBytes > ARCHIVE_LIMITS.unpackedBytes || contentBytes > ARCHIVE_LIMITS.contentBytes) {
    io.warn(
      `${params.archive} is too large to be read as it is; unpack it and give the directory with --root`,
    );
  }
  const { failures } = captured.value;
  if (failures.length > 0) {
    const first = failures[0]?.path ?? '';
    io.warn(`${failures.length} files could not be read and are captured as such, the first is ${first}`);
  }
  if (node.pods.length === 0) {
    io.warn('no pods are in this capture; give --pods FILE (kubectl get pods -A -o yaml) to include them');
  }
}

/** A malformed summary is only a warning unless --stats named it, since most of a capture does not need it. */
function summaryOf(params: CaptureParams, { summary, stats }: LoadedNode, io: Io): TextFile | undefined {
  try {
    return reduced(summary);
  } catch (error) {
    const isConfigured = params.stats === undefined && stats.kind !== 'cgroup';
    if (!isConfigured || !(error instanceof Failure)) throw error;
    io.warn(`${error.message}; its statistics are left out`);
    return undefined;
  }
}

/** Reduces a summary to the fields that nodeqos reads. Throws Failure 65 if it cannot be parsed. */
function reduced(summary: TextFile | undefined): TextFile | undefined {
  if (summary === undefined) return undefined;
  const reading = readDocuments(summary);
  if ('diagnostic' in reading) throw new Failure(EXIT.badData, formatDiagnostic(reading.diagnostic));
  const known = knownFieldsOf(reading.documents[0]?.value ?? null);
  return { file: summary.file, text: `${stringify(known, undefined, 2) ?? ''}\n` };
}

function writeArchive({ archive, force }: CaptureParams, bytes: Uint8Array): boolean {
  try {
    return writeAtomically(archive, bytes, force);
  } catch (error) {
    throw outputFailure(archive, codeOf(error) ?? 'EIO', EXAMPLE_NAME);
  }
}
