import { readdirSync, readFileSync } from 'node:fs';
import type { SchedulerRelease } from '#agent/tools/whatif/rules/releases.ts';

export type Labels = Record<string, string>;
type Fields = Record<string, unknown>;

/** A Kubernetes object. */
export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: Fields & { readonly name: string; readonly namespace?: string };
  readonly spec?: Fields;
  readonly status?: Fields;
}

/** A Node without its boilerplate. It always has the hostname label. */
export interface CaseNode {
  name: string;
  allocatable: Labels;
  labels?: Labels;
  spec?: Fields;
  status?: Fields;
}

/** A Pod without its boilerplate: running if it has a node, else pending. `metadata`, `spec` and `status` override the rest. */
export interface CasePod {
  /** NAMESPACE/NAME */
  name: string;
  node?: string;
  priority?: number;
  /** Of its only container. */
  requests?: Labels;
  labels?: Labels;
  start?: string;
  metadata?: Fields;
  spec?: Fields;
  status?: Fields;
}

/** A small cluster. Its pending pods are listed in order of arrival. */
export interface CaseCluster {
  readonly nodes: readonly CaseNode[];
  readonly pods: readonly CasePod[];
  readonly objects: readonly Manifest[];
}

/** What kube-scheduler did at its first attempt to schedule a pod. */
export interface SchedulerAnswer {
  readonly outcome: string;
  /** Where it bound or nominated the pod; several if repeated runs differed. */
  readonly nodes: readonly string[];
  /** For every node that preemption could free, sorted. */
  readonly victims: Readonly<Record<string, readonly string[]>>;
  /** Of every node that fits. Empty if there was no choice, absent if they were not recorded. */
  readonly scores?: Readonly<Record<string, number>>;
  /** Its own explanation, for the reader of a difference. */
  readonly details?: readonly string[];
}

interface RecordedCluster extends CaseCluster {
  readonly name: string;
  readonly about?: string;
  /** The `--compat` for the programs that answered. Absent means 1.36. */
  readonly release?: SchedulerRelease;
}

export interface PodCase extends RecordedCluster {
  readonly pod: string;
  readonly expected: SchedulerAnswer;
}

/** What kube-scheduler had done for a group when nothing moved any more. Under 1.36, only its first cycle is recorded. */
export interface GroupAnswer {
  /** `not-placed` stands for both `no-candidate` and `not-eligible`. */
  readonly outcome: string;
  readonly victims: readonly string[];
  /** The node of each pending member that was bound. */
  readonly placement?: Readonly<Record<string, string>>;
  /** What happened in each round, for the reader of a difference. */
  readonly details?: readonly string[];
}

export interface GroupCase extends RecordedCluster {
  readonly group: string;
  readonly expected: GroupAnswer;
}

/** One pod on one tainted node. */
export interface TaintCase extends RecordedCluster {
  /** 0 is at once, null is never. */
  readonly evictedAfterSeconds: number | null;
}

/** A manifest that was applied to the cluster. `no-candidate`: one of its pods stayed pending. */
export interface ManifestCase extends RecordedCluster {
  readonly applied: readonly Manifest[];
  readonly expected: { readonly outcome: string; readonly victims: readonly string[] };
}

/** A workload that was applied again. The cluster's version of it is the only one of the `objects`. */
export interface TemplateCase extends RecordedCluster {
  readonly reapplied: Manifest;
  readonly startsRollout: boolean;
}

export type Case = PodCase | GroupCase | TaintCase | ManifestCase | TemplateCase;

export const HOSTNAME = 'kubernetes.io/hostname';

export const FIXTURES = 'test/fixtures/scheduler';

/** The files of recorded cases. The recent ones have their release in their name. */
export function recordings(): Record<'recent' | 'older', readonly string[]> {
  const paths = readdirSync(FIXTURES).map((file) => `${FIXTURES}/${file}`);
  const recent = paths.filter((path) => /-1\.\d+\.jsonl$/.test(path));
  return { recent, older: paths.filter((path) => !recent.includes(path)) };
}

/** Reads a file with one case per line. */
export function readCases(path: string): readonly Case[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Case);
}

export function releaseOf({ release = '1.36' }: Case): SchedulerRelease {
  return release;
}

export function referenceOf(qualifiedName: string): { readonly namespace: string; readonly name: string } {
  const [namespace = '', name = ''] = qualifiedName.split('/');
  return { namespace, name };
}

export function isPending({ node }: CasePod): boolean {
  return node === undefined;
}

/** In a generated case, only the group that is asked about has pending pods. */
export function isPendingMember(pod: CasePod): boolean {
  return isPending(pod) && pod.spec?.['schedulingGroup'] !== undefined;
}

export function nameOf({ metadata }: Manifest): string {
  return `${metadata.namespace ?? ''}/${metadata.name}`;
}

export function nodeManifest({ name, labels, allocatable, spec = {}, status }: CaseNode): Manifest {
  const metadata = { name, labels: { [HOSTNAME]: name, ...labels } };
  return { apiVersion: 'v1', kind: 'Node', metadata, spec, status: { allocatable, ...status } };
}

export function container(name: string, requests: Labels | undefined): Fields {
  return { name, image: 'x', resources: { requests } };
}

export function podManifest(pod: CasePod): Manifest {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      ...referenceOf(pod.name),
      uid: pod.name.replace('/', '-'),
      labels: pod.labels,
      ...pod.metadata,
    },
    spec: {
      nodeName: pod.node,
      priority: pod.priority,
      containers: [container('c', pod.requests)],
      ...pod.spec,
    },
    status: { phase: pod.node === undefined ? 'Pending' : 'Running', startTime: pod.start, ...pod.status },
  };
}

/** The cluster as a List in JSON, one object per line. */
export function snapshotText({ nodes, pods, objects }: CaseCluster): string {
  const items = [...objects, ...nodes.map(nodeManifest), ...pods.map(podManifest)];
  return `{"apiVersion":"v1","kind":"List","items":[\n${items.map((item) => JSON.stringify(item)).join(',\n')}\n]}\n`;
}

/** The objects as the documents of one file. */
export function manifestText(objects: readonly Manifest[]): string {
  return objects.map((object) => JSON.stringify(object)).join('\n---\n');
}

/** The nodes of the highest score, sorted. */
export function bestNodes(scores: Readonly<Record<string, number>>): readonly string[] {
  const best = Math.max(...Object.values(scores));
  return Object.keys(scores)
    .filter((node) => scores[node] === best)
    .sort();
}
