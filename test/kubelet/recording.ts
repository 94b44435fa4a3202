import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseMinor } from '#config/kubelet/version.ts';
import type { Pod, Summary } from './objects.ts';

const FOLDER = 'test/fixtures/kubelet';

export interface NodeFacts {
  readonly kubeletVersion: string;
  /** Of memory, as the Node's status has them. */
  readonly capacity: string;
  readonly allocatable: string;
  readonly configuration: object;
}

/** A cgroup's path, and the contents of its files by name. */
export interface Cgroup {
  readonly path: string;
  readonly files: Readonly<Record<string, string>>;
}

export interface RecordedPod {
  readonly pod: Pod;
  readonly cgroup: Cgroup;
  /** The running containers by name. Their paths are relative to the pod's, and their files include oom_score_adj. */
  readonly containers: Readonly<Record<string, Cgroup>>;
  /** Of a resized pod, which has one container: the pod's earlier protection and the container's oom_score_adj. */
  readonly beforeResize?: {
    readonly min: string | undefined;
    readonly low?: string;
    readonly oomScoreAdj: string | undefined;
  };
}

/** What a kubelet wrote. */
export interface RecordedValues extends NodeFacts {
  /** kubepods and its two tiers; none if the recording has only some of the node's pods. */
  readonly tiers: readonly Cgroup[];
  readonly pods: readonly RecordedPod[];
}

/** What a kubelet measured and did under a shortage. */
export interface RecordedShortage extends NodeFacts {
  readonly signal: string;
  readonly ranking: readonly string[];
  readonly evicted: string;
  /** The statistics, here and of each pod, are from just before the shortage. */
  readonly stats: Summary['node'];
  readonly pods: readonly { readonly pod: Pod; readonly stats: Summary['pods'][number] | undefined }[];
}

/** What a kubelet measured of its node, and the files that it had for that. */
interface RecordedSignals extends NodeFacts {
  /** By their paths below the node's root. */
  readonly files: Readonly<Record<string, string>>;
  readonly memory: Summary['node']['memory'];
  readonly pods: readonly [];
}

interface Recordings {
  readonly signals: RecordedSignals;
  readonly values: RecordedValues;
  /** Whole nodes of 1.36 whose values are not those of a plan: after a deferred resize, or with the gate turned off. */
  readonly differing: RecordedValues;
  readonly shortages: RecordedShortage;
}

/** With UPDATE=1, stores a fixture: a line for the node, then a line for each pod. Its name has the release, except for 1.34. */
export function record<Kind extends keyof Recordings>(
  kind: Kind,
  name: string,
  recording: Recordings[Kind],
): void {
  if (process.env['UPDATE'] !== '1') return;
  const { pods, ...node } = recording;
  const minor = parseMinor(node.kubeletVersion);
  const file = minor === 34 ? name : `1.${minor}-${name}`;
  mkdirSync(join(FOLDER, kind), { recursive: true });
  writeFileSync(
    join(FOLDER, kind, `${file}.jsonl`),
    [node, ...pods].map((line) => `${JSON.stringify(line)}\n`).join(''),
  );
}

/** The fixtures of a kind, with their names. */
export function recorded<Kind extends keyof Recordings>(
  kind: Kind,
): readonly (readonly [string, Recordings[Kind]])[] {
  return readdirSync(join(FOLDER, kind)).map((file) => {
    const lines = readFileSync(join(FOLDER, kind, file), 'utf8')
      .trimEnd()
      .split('\n');
    const [node, ...pods] = lines.map((line) => JSON.parse(line) as object);
    return [file.replace('.jsonl', ''), { ...node, pods } as unknown as Recordings[Kind]];
  });
}
