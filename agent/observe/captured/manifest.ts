import { stringify } from 'lossless-json';
import type { Warning } from '../../../cgroup/warning.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { type Parsed, parsed, refused } from '../../../config/result.ts';
import { defined } from '../../../config/text/defined.ts';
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
import { type KubeletStartup, readKubeletStartup } from './kubelet-startup.ts';

/** A file or directory that existed but was unreadable; reading it from the capture fails the same way. */
export interface CapturedFailure {
  /** Relative to the root, without a leading slash; always as in the archive. */
  readonly path: string;
  /** The errno name: EACCES, EIO, EOPNOTSUPP. */
  readonly code: string;
}

/** An input's path in the capture, and its original name, which messages keep using. */
export interface CapturedInput {
  /** Relative to the root, without a leading slash. */
  readonly path: string;
  readonly name: string;
}

/** What was given on the command line of `capture` or found by it, so that nothing has to be given again. */
export interface CapturedInputs {
  readonly kubeletConfig?: CapturedInput;
  readonly kubeletDropIns: readonly CapturedInput[];
  readonly kubeletStartup?: KubeletStartup;
  readonly nodeqosConfig?: CapturedInput;
  readonly nodeqosDropIns: readonly CapturedInput[];
  readonly pods?: CapturedInput;
  /** The warnings from reading the pods on the node; the captured copy is clean and produces none. */
  readonly podWarnings: readonly Warning[];
  readonly node?: CapturedInput;
  readonly statsSummary?: CapturedInput;
  readonly nodeName?: string;
  /** `--memory-capacity`, if it was given. */
  readonly memoryCapacityBytes?: bigint;
  /** `--cgroup-driver`, if it was given and not `auto`. */
  readonly cgroupDriver?: 'systemd' | 'cgroupfs';
  /** The path of the stop file; null: there was none. Absent: not known. */
  readonly stopFile?: string | null;
}

/**
 * `nodeqos-capture.json`, at the top of an archive or its unpacked directory: the facts that the captured files do not
 * contain. It has no timestamp, so an unchanged node yields an identical archive.
 */
export interface CaptureManifest {
  /** What the root was called on the node: `/`, or the directory of a fake node. Names in messages start with it. */
  readonly root: string;
  /** What the cgroup2 mount was called on the node. In the archive it is always at `sys/fs/cgroup`. */
  readonly cgroupRoot: string;
  /** Where the node's own /proc/mounts has that mount. */
  readonly cgroupMountPoint: string;
  readonly pageSizeBytes: number;
  readonly inputs: CapturedInputs;
  /** Absent if the disks of the node were not observed. */
  readonly filesystems?: NodeFilesystems;
  /** Informational; absent if the captured node was not a real host. */
  readonly host?: HostFacts;
  readonly failures: readonly CapturedFailure[];
}

/** The manifest's name at the top of a captured root. */
export const MANIFEST_FILE = 'nodeqos-capture.json';

/** Where the agent's history is in a captured root. */
export const CAPTURED_HISTORY = 'nodeqos-capture/history';
/** Where the cgroup2 mount is in a captured root. */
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
      kubeletStartup: inputs.kubeletStartup,
      nodeqosConfig: inputs.nodeqosConfig,
      nodeqosDropIns: inputs.nodeqosDropIns,
      pods: inputs.pods,
      podWarnings: inputs.podWarnings,
      node: inputs.node,
      statsSummary: inputs.statsSummary,
      nodeName: inputs.nodeName,
      memoryCapacityBytes: inputs.memoryCapacityBytes,
      cgroupDriver: inputs.cgroupDriver,
      stopFile: inputs.stopFile,
    },
    filesystems: filesystems === undefined ? undefined : Object.fromEntries(filesystems),
    host: manifest.host,
    failures: manifest.failures,
  };
  return `${stringify(document, undefined, 2) ?? ''}\n`;
}

/** Parses a manifest. Rejects another version, an escaping path or a wrong type, with the end of a message. */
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
    ...defined({ host: readHost(asRecord(valueAt(document, 'host'))) }),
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
    kubeletConfig: single('kubeletConfig'),
    kubeletDropIns,
    kubeletStartup: readKubeletStartup(valueAt(record, 'kubeletStartup')),
    nodeqosConfig: single('nodeqosConfig'),
    nodeqosDropIns,
    ...defined({ pods: single('pods') }),
    podWarnings,
    ...defined({ node: single('node') }),
    statsSummary: single('statsSummary'),
    ...defined({
      nodeName: asString(valueAt(record, 'nodeName')),
      memoryCapacityBytes: asInteger(valueAt(record, 'memoryCapacityBytes')),
    }),
    cgroupDriver: readDriver(valueAt(record, 'cgroupDriver')),
    stopFile: record?.['stopFile'] === null ? null : asString(valueAt(record, 'stopFile')),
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
    operatingSystem: text('operatingSystem'),
    kernel: text('kernel'),
    architecture: text('architecture'),
    virtualisation: text('virtualisation'),
    cpuCount: cpuCount === undefined ? undefined : Number(cpuCount),
    memoryTotalBytes: asInteger(valueAt(record, 'memoryTotalBytes')),
  };
}

function readFilesystems(value: PlainValue | undefined): NodeFilesystems | 'none' | undefined {
  if (value === undefined) {
    return 'none';
  }
  const filesystems = new Map<string, FilesystemStats>();
  for (const [name, entry] of Object.entries(asRecord(value) ?? {})) {
    const stats = readStats(asRecord(entry));
    if (stats === undefined) {
      return undefined;
    }
    filesystems.set(name, stats);
  }
  return filesystems;
}

function readStats(record: PlainRecord | undefined): FilesystemStats | undefined {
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

/** Reads every item; undefined if the value is not a list or any item is invalid. */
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

/** A manifest is untrusted: its paths must stay inside the captured root. */
function isInside(path: string): boolean {
  return !path.startsWith('/') && !path.includes('\0') && !path.split('/').includes('..');
}
