import { stringify } from 'lossless-json';
import * as z from 'zod';
import { AGENT_REPORT } from '#agent/model/agent-report.ts';
import type { NodeFilesystems } from '#agent/model/node.ts';
import { API_VERSION } from '#config/api-version.ts';
import type { KubeletReadOptions } from '#config/kubelet/read.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { integer, lenient, listOf } from '#config/text/json-schemas.ts';
import { isRecord, type PlainRecord, type PlainValue } from '#config/text/plain-value.ts';
/** Where the agent's history is in a captured root. */
export const CAPTURED_HISTORY = 'nodeqos-capture/history';

const KIND = 'NodeCapture';
const text = z.string();

/** Relative to the root. A manifest is untrusted, so its paths must stay inside. */
const path = text.refine(
  (one) => !one.startsWith('/') && !one.includes('\0') && !one.split('/').includes('..'),
);

/** An input's path in the capture, and its original name, which messages keep using. */
const input = z.object({ path, name: text });
export type CapturedInput = z.output<typeof input>;

/** A file or directory that existed but was unreadable; reading it from the capture fails with the same errno name. */
const failure = z.object({ path, code: text });
export type CapturedFailure = z.output<typeof failure>;

/** The facts about the kubelet that a capture stores besides its configuration files. */
export type KubeletStartup = Pick<KubeletReadOptions, 'version' | 'flags' | 'hasDropInDirectory'>;
const kubeletStartup: z.ZodType<KubeletStartup> = z.object({
  version: lenient(
    z.object({ minor: z.number(), source: z.enum(['option', 'process', 'node']).catch('process') }),
  ),
  flags: lenient(
    z.object({
      file: text.catch(''),
      config: lenient(text),
      configDir: lenient(text),
      fields: z.custom<PlainRecord>((value) => isRecord(value as PlainValue)),
    }),
  ),
  hasDropInDirectory: z.boolean().catch(false),
});

/** The inputs that `capture` was given or discovered, so that commands that read the capture need no options. */
const inputs = z.object({
  kubeletConfig: lenient(input),
  kubeletDropIns: listOf(input),
  kubeletStartup: lenient(kubeletStartup),
  nodeqosConfig: lenient(input),
  nodeqosDropIns: listOf(input),
  pods: lenient(input),
  /** The warnings from reading the pods on the node; the captured copy is clean and produces none. */
  podWarnings: listOf(
    z.object({
      code: text,
      message: text,
      cgroup: text.nullable().catch(null),
      pod: text.nullable().catch(null),
    }),
  ),
  node: lenient(input),
  /** The Node's amounts that the kubelet's settings were compared with; null: they were not compared. Absent: not known. */
  nodeMemory: lenient(
    z.object({ capacityBytes: integer, allocatableBytes: integer, hugepagesBytes: integer }).nullable(),
  ),
  statsSummary: lenient(input),
  nodeName: lenient(text),
  /** `--memory-capacity`, if it was given. */
  memoryCapacityBytes: lenient(integer),
  /** `--cgroup-driver`, if it was given and not `auto`. */
  cgroupDriver: lenient(z.enum(['systemd', 'cgroupfs'])),
  /** The path of the stop file; null: there was none. Absent: not known. */
  stopFile: lenient(text.nullable()),
});
export type CapturedInputs = z.output<typeof inputs>;

const MANIFEST = z.object({
  /** The root's path on the node: `/`, or the directory of a fake node. File names in messages start with it. */
  root: text,
  /** The path of the cgroup2 mount on the node. In the archive it is always at `sys/fs/cgroup`. */
  cgroupRoot: text,
  /** Where the node's own /proc/mounts has that mount. */
  cgroupMountPoint: text,
  pageSizeBytes: z
    .int()
    .min(1024)
    .max(2 ** 30)
    .refine((size) => Number.isInteger(Math.log2(size))),
  inputs,
  /** Absent if the disks of the node were not observed. */
  filesystems: z
    .record(
      text,
      z.object({ capacityBytes: integer, availableBytes: integer, inodes: integer, inodesFree: integer }),
    )
    .transform((byRole): NodeFilesystems => new Map(Object.entries(byRole)))
    .optional(),
  /** RFC 3339. Absent if the captured node was not a real host, or if an older release captured it. */
  takenAt: lenient(z.iso.datetime()),
  /** Informational; absent if the captured node was not a real host. */
  host: lenient(
    z.object({
      operatingSystem: lenient(text),
      kernel: lenient(text),
      architecture: lenient(text),
      virtualisation: lenient(text),
      cpuCount: lenient(z.int()),
      memoryTotalBytes: lenient(integer),
    }),
  ),
  /** What the agent said when the capture was taken. Absent if an older release captured the node. */
  agent: lenient(AGENT_REPORT),
  failures: listOf(failure),
});

/**
 * `nodeqos-capture.json`, at the top of an archive or its unpacked directory: the facts that the captured files do not
 * contain. Only a real host or a running agent adds a timestamp, so an unchanged fake node yields an identical archive.
 */
export type CaptureManifest = z.output<typeof MANIFEST>;

/** The manifest as JSON, with its keys in the order of the schema. */
export function formatManifest({ filesystems, ...manifest }: CaptureManifest): string {
  const fields = inOrderOf(MANIFEST, {
    ...manifest,
    inputs: inOrderOf(inputs, manifest.inputs),
    filesystems: filesystems && Object.fromEntries(filesystems),
  });
  return `${stringify({ apiVersion: API_VERSION, kind: KIND, ...fields }, undefined, 2) ?? ''}\n`;
}

function inOrderOf({ shape }: z.ZodObject, fields: Readonly<Record<string, unknown>>): object {
  return Object.fromEntries(Object.keys(shape).map((key) => [key, fields[key]]));
}

/** Parses a manifest. Rejects another version, an escaping path or a wrong type, with a message that follows the file's name. */
export function readManifest(value: PlainValue): Parsed<CaptureManifest> {
  if (!isRecord(value) || value['apiVersion'] !== API_VERSION || value['kind'] !== KIND)
    return refused(`is not a ${KIND} of ${API_VERSION}; it was written by another version`);
  const { data, error } = MANIFEST.safeParse(value);
  if (error === undefined) return parsed(data);
  const field = error.issues[0]?.path[0];
  if (field === 'root' || field === 'cgroupRoot' || field === 'cgroupMountPoint')
    return refused('does not name the root that was captured');
  if (field === 'pageSizeBytes')
    return refused('has a pageSizeBytes that is not a power of two of at least 1024');
  return refused('has inputs, filesystems or failures that cannot be read');
}
