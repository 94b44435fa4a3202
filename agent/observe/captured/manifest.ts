import { stringify } from 'lossless-json';
import type { Warning } from '../../../cgroup/warning.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { type Parsed, parsed, refused } from '../../../config/result.ts';
import {
  asInteger,
  asList,
  asRecord,
  asString,
  type PlainRecord,
  type PlainValue,
  valueAt,
} from '../../../config/text/plain-value.ts';
import type { HostFacts } from '../../model/host.ts';
import type { FilesystemStats, NodeFilesystems } from '../../model/node.ts';
import { present } from '../files/present.ts';

/** A file or folder of the captured node that was there and could not be read; the capture answers as the node did. */
export interface CapturedFailure {
  /** Relative to the root, without a leading slash; always as in the archive. */
  readonly path: string;
  /** The system's code: EACCES, EIO, EOPNOTSUPP. */
  readonly code: string;
}

/** Where in the captured root an input lies, and what it was called on the node: messages keep naming it so. */
export interface CapturedInput {
  /** Relative to the root, without a leading slash. */
  readonly path: string;
  readonly name: string;
}

/** What was given on the command line of `capture` or found by it, so that nothing has to be given again. */
export interface CapturedInputs {
  readonly kubeletConfig?: CapturedInput;
  readonly kubeletDropIns: readonly CapturedInput[];
  readonly nodeqosConfig?: CapturedInput;
  readonly nodeqosDropIns: readonly CapturedInput[];
  readonly pods?: CapturedInput;
  /** What reading the pods had to say; the captured ones are clean and say nothing. */
  readonly podWarnings: readonly Warning[];
  readonly node?: CapturedInput;
  readonly statsSummary?: CapturedInput;
  readonly nodeName?: string;
  /** `--memory-capacity`, where it was given. */
  readonly memoryCapacityBytes?: bigint;
  /** `--cgroup-driver`, where it was given and not `auto`. */
  readonly cgroupDriver?: 'systemd' | 'cgroupfs';
}

/**
 * `nodeqos-capture.json`, at the top of an archive or of its unpacked folder: what the files of a captured node do not say
 * themselves. There is no time in it, so that an unchanged node gives the same archive again.
 */
export interface CaptureManifest {
  /** What the root was called on the node: `/`, or the folder of a fake node. Names in messages start with it. */
  readonly root: string;
  /** What the cgroup2 mount was called on the node. In the archive it is always at `sys/fs/cgroup`. */
  readonly cgroupRoot: string;
  /** Where the node's own /proc/mounts has that mount. */
  readonly cgroupMountPoint: string;
  readonly pageSizeBytes: number;
  readonly inputs: CapturedInputs;
  /** Absent where the disks of the node were not observed. */
  readonly filesystems?: NodeFilesystems;
  /** Facts for people; absent where the captured node was not a machine itself. */
  readonly host?: HostFacts;
  readonly failures: readonly CapturedFailure[];
}

/** The manifest's name at the top of a captured root. */
export const MANIFEST_FILE = 'nodeqos-capture.json';

/** Where the cgroup2 mount lies in a captured root. */
export const CAPTURED_CGROUPS = 'sys/fs/cgroup';

const KIND = 'NodeCapture';

/** The manifest as JSON, with its keys in a fixed order. */
export function formatManifest(manifest: CaptureManifest): string {
  const { inputs, filesystems } = manifest;
  const document = {
    apiVersion: API_VERSION,
    kind: KIND,
    root: manifest.root,
    cgroupRoot: manifest.cgroupRoot,
    cgroupMountPoint: manifest.cgroupMountPoint,
    pageSizeBytes: manifest.pageSizeBytes,
    inputs: {
      kubeletConfig: inputs.kubeletConfig,
      kubeletDropIns: inputs.kubeletDropIns,
      nodeqosConfig: inputs.nodeqosConfig,
      nodeqosDropIns: inputs.nodeqosDropIns,
      pods: inputs.pods,
      podWarnings: inputs.podWarnings,
      node: inputs.node,
      statsSummary: inputs.statsSummary,
      nodeName: inputs.nodeName,
      memoryCapacityBytes: inputs.memoryCapacityBytes,
      cgroupDriver: inputs.cgroupDriver,
    },
    filesystems: filesystems === undefined ? undefined : Object.fromEntries(filesystems),
    host: manifest.host,
    failures: manifest.failures,
  };
  return `${stringify(document, undefined, 2) ?? ''}\n`;
}

/** Reads a manifest. Refused with the end of a sentence: another version, a path that leads out, a field of another type. */
export function readManifest(value: PlainValue): Parsed<CaptureManifest> {
  const document = asRecord(value);
  if (valueAt(document, 'apiVersion') !== API_VERSION || valueAt(document, 'kind') !== KIND) {
    return refused(`is not a ${KIND} of ${API_VERSION}; it was written by another version`);
  }
  const place = readPlace(document);
  if (place === undefined) {
    return refused('does not name the root that was captured');
  }
  const pageSize = asInteger(valueAt(document, 'pageSizeBytes')) ?? 0n;
  if (pageSize < 1024n || pageSize > 2n ** 30n || (pageSize & (pageSize - 1n)) !== 0n) {
    return refused('has a pageSizeBytes that is not a power of two of at least 1024');
  }
  const failures = listOf(valueAt(document, 'failures'), readFailure);
  const inputs = readInputs(asRecord(valueAt(document, 'inputs')));
  const filesystems = readFilesystems(valueAt(document, 'filesystems'));
  if (inputs === undefined || failures === undefined || filesystems === undefined) {
    return refused('has inputs, filesystems or failures that cannot be read');
  }
  return parsed({
    ...place,
    pageSizeBytes: Number(pageSize),
    inputs,
    ...(filesystems === 'none' ? {} : { filesystems }),
    ...present('host', readHost(asRecord(valueAt(document, 'host')))),
    failures,
  });
}

function readPlace(
  document: PlainRecord | undefined,
): Pick<CaptureManifest, 'root' | 'cgroupRoot' | 'cgroupMountPoint'> | undefined {
  const root = asString(valueAt(document, 'root'));
  const cgroupRoot = asString(valueAt(document, 'cgroupRoot'));
  const cgroupMountPoint = asString(valueAt(document, 'cgroupMountPoint'));
  return root === undefined || cgroupRoot === undefined || cgroupMountPoint === undefined
    ? undefined
    : { root, cgroupRoot, cgroupMountPoint };
}

function readInputs(record: PlainRecord | undefined): CapturedInputs | undefined {
  const kubeletDropIns = listOf(valueAt(record, 'kubeletDropIns'), readInput);
  const nodeqosDropIns = listOf(valueAt(record, 'nodeqosDropIns'), readInput);
  const podWarnings = listOf(valueAt(record, 'podWarnings'), readWarning);
  if (kubeletDropIns === undefined || nodeqosDropIns === undefined || podWarnings === undefined) {
    return undefined;
  }
  const single = (key: string): CapturedInput | undefined => readInput(valueAt(record, key) ?? null);
  return {
    ...present('kubeletConfig', single('kubeletConfig')),
    kubeletDropIns,
    ...present('nodeqosConfig', single('nodeqosConfig')),
    nodeqosDropIns,
    ...present('pods', single('pods')),
    podWarnings,
    ...present('node', single('node')),
    ...present('statsSummary', single('statsSummary')),
    ...present('nodeName', asString(valueAt(record, 'nodeName'))),
    ...present('memoryCapacityBytes', asInteger(valueAt(record, 'memoryCapacityBytes'))),
    ...present('cgroupDriver', readDriver(valueAt(record, 'cgroupDriver'))),
  };
}

function readDriver(value: PlainValue | undefined): 'systemd' | 'cgroupfs' | undefined {
  return value === 'systemd' || value === 'cgroupfs' ? value : undefined;
}

function readInput(value: PlainValue): CapturedInput | undefined {
  const record = asRecord(value);
  const path = asString(valueAt(record, 'path'));
  const name = asString(valueAt(record, 'name'));
  return path === undefined || name === undefined || !isInside(path) ? undefined : { path, name };
}

function readWarning(value: PlainValue): Warning | undefined {
  const record = asRecord(value);
  const code = asString(valueAt(record, 'code'));
  const message = asString(valueAt(record, 'message'));
  const cgroup = asString(valueAt(record, 'cgroup')) ?? null;
  const pod = asString(valueAt(record, 'pod')) ?? null;
  return code === undefined || message === undefined ? undefined : { code, message, cgroup, pod };
}

function readFailure(value: PlainValue): CapturedFailure | undefined {
  const record = asRecord(value);
  const path = asString(valueAt(record, 'path'));
  const code = asString(valueAt(record, 'code'));
  return path === undefined || code === undefined || !isInside(path) ? undefined : { path, code };
}

function readHost(record: PlainRecord | undefined): HostFacts | undefined {
  if (record === undefined) {
    return undefined;
  }
  const text = (key: string): string | undefined => asString(valueAt(record, key));
  const cpuCount = asInteger(valueAt(record, 'cpuCount'));
  return {
    ...present('operatingSystem', text('operatingSystem')),
    ...present('kernel', text('kernel')),
    ...present('architecture', text('architecture')),
    ...present('virtualisation', text('virtualisation')),
    ...present('cpuCount', cpuCount === undefined ? undefined : Number(cpuCount)),
    ...present('memoryTotalBytes', asInteger(valueAt(record, 'memoryTotalBytes'))),
  };
}

function readFilesystems(value: PlainValue | undefined): NodeFilesystems | 'none' | undefined {
  if (value === undefined) {
    return 'none';
  }
  const filesystems = new Map<string, FilesystemStats>();
  for (const [name, entry] of Object.entries(asRecord(value) ?? {})) {
    const figures = readFigures(asRecord(entry));
    if (figures === undefined) {
      return undefined;
    }
    filesystems.set(name, figures);
  }
  return filesystems;
}

function readFigures(record: PlainRecord | undefined): FilesystemStats | undefined {
  const number = (key: string): bigint | undefined => asInteger(valueAt(record, key));
  const capacityBytes = number('capacityBytes');
  const availableBytes = number('availableBytes');
  const inodes = number('inodes');
  const inodesFree = number('inodesFree');
  return capacityBytes === undefined ||
    availableBytes === undefined ||
    inodes === undefined ||
    inodesFree === undefined
    ? undefined
    : { capacityBytes, availableBytes, inodes, inodesFree };
}

/** Every item read, or undefined where the list is none or one item cannot be read. */
function listOf<T>(
  value: PlainValue | undefined,
  read: (item: PlainValue) => T | undefined,
): readonly T[] | undefined {
  const items: T[] = [];
  for (const item of asList(value) ?? [null]) {
    const one = read(item);
    if (one === undefined) {
      return undefined;
    }
    items.push(one);
  }
  return items;
}

/** A manifest comes from somewhere else: its paths must stay in the captured root. */
function isInside(path: string): boolean {
  return !path.startsWith('/') && !path.includes('\0') && !path.split('/').includes('..');
}
