import { existsSync, statSync } from 'node:fs';
import { type Arguments, defineCommand } from '#agent/cli/console/command.ts';
import { optionValue } from '#agent/cli/parse-params.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import { STANDARD_INPUT } from '#agent/observe/files/input-file.ts';
import { readListFile } from '#agent/observe/files/list-file.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { OUTPUT_OPTIONS, singleValue, WHOLE_CLUSTER_OPTIONS } from '#agent/tools/shared/options.ts';
import { printDocument } from '#agent/tools/shared/print.ts';
import { withProgress } from '#agent/tools/shared/progress.ts';
import { API_VERSION } from '#config/api-version.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import {
  readSnapshotTexts,
  type SnapshotFile,
  type SnapshotRead,
  snapshotFiles,
} from '../read/read-snapshot.ts';
import { parsePlacement } from '../rules/group/given-placement.ts';
import { preemptsInVain } from '../rules/group/group-plan.ts';
import { type Notice, noticeFields, remark, remarksIn } from '../rules/notice.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';
import { isSuccess } from '../rules/preempt/preemption-plan.ts';
import { SCHEDULER_RELEASES } from '../rules/releases.ts';
import { manifestParams, type PreemptionParams, simulatePreemption } from './preempt.ts';
import { choicesOf, groupIn, resolveNamespace, workloadsIn } from './preemptor.ts';
import { preemptionText } from './text.ts';

const OPTIONS = {
  ...WHOLE_CLUSTER_OPTIONS,
  snapshot: {
    type: 'string',
    array: true,
    requiresArg: true,
    describe:
      'Files with the output of kubectl get nodes,pods,pdb,priorityclasses -A -o yaml (or json), plus podgroups,compositepodgroups if the cluster has them; may be repeated',
  },
  pod: {
    type: 'string',
    requiresArg: true,
    coerce: singleValue<string | undefined>('pod'),
    describe:
      '[NAMESPACE/]NAME of a pending pod or a workload, or a .yaml or .json file with one or more of them; - is stdin',
  },
  group: {
    type: 'string',
    requiresArg: true,
    coerce: singleValue<string | undefined>('group'),
    describe:
      '[NAMESPACE/]NAME of a PodGroup or CompositePodGroup, or a .yaml or .json file with it and its members; - is stdin',
  },
  namespace: {
    type: 'string',
    alias: 'n',
    requiresArg: true,
    describe: 'Namespace of a NAME, and of the objects in the file that state none [default: default]',
  },
  kubelet: {
    type: 'string',
    requiresArg: true,
    coerce: singleValue<string | undefined>('kubelet'),
    describe: 'Simulate preemption for --pod by the kubelet of this node instead of the scheduler',
  },
  compat: {
    choices: SCHEDULER_RELEASES,
    requiresArg: true,
    describe:
      'Release of the scheduler; 1.36 also stands for older ones [default: 1.38 if a node has it, else 1.37]',
  },
  'scheduler-name': {
    type: 'string',
    requiresArg: true,
    coerce: singleValue<string | undefined>('scheduler-name'),
    describe: 'Name of a custom scheduler that follows the default rules [default: default-scheduler]',
  },
  placement: {
    type: 'string',
    requiresArg: true,
    coerce: singleValue<string | undefined>('placement'),
    describe: 'Nodes for the pods of --group: POD=NODE,POD=NODE [default: those that the scheduler chooses]',
  },
  ...OUTPUT_OPTIONS,
} as const;

type PreemptArguments = Arguments<typeof OPTIONS>;

export const preemptCommand = defineCommand({
  signature: 'preempt',
  summary: 'Show which pods would be preempted for a pod or a pod group, and why',
  positionals: {},
  options: OPTIONS,
  run: runPreempt,
});

/** Prints a PreemptionPlan; the exit status is 1 unless the preemptor gets a node. Throws Failure 64, 65, 66, 69 and 77. */
async function runPreempt(args: PreemptArguments, io: Io): Promise<ExitStatus> {
  rejectConflicts(args);
  const subject = args.pod ?? args.group ?? '';
  const manifest = isManifest(subject)
    ? { ...readListFile(subject), namespace: args.namespace, minor: parseMinor(args.compat ?? '') }
    : undefined;
  const asked = preemptionParams(args, manifest);
  const read = await snapshotOf(args, asked, manifest === undefined ? [] : [manifest], io);
  const isBare = manifest === undefined && !subject.includes('/') && args.namespace === undefined;
  const source = isCluster(args) ? 'the cluster' : (args.snapshot ?? []).join(', ');
  const { params, plan: simulated } = simulatePreemption(
    isBare ? withNamespace(asked, read) : asked,
    read,
    source,
  );
  const plan = { ...simulated, warnings: [...namespaceWarnings(args, asked), ...simulated.warnings] };
  reportWarnings(io, remarksIn(plan.warnings));
  const document = {
    apiVersion: API_VERSION,
    kind: 'PreemptionPlan',
    ...plan,
    ...noticeFields(plan.warnings),
  };
  printDocument(io, args.output, document, () => preemptionText(params, plan, io));
  return isSuccess(plan.outcome) && !preemptsInVain(plan) ? EXIT.ok : EXIT.no;
}

/**
 * Warns if -n has no effect because the file declares its namespaces. Without its own -n, `helm template` writes `namespace:
 * default` into most charts.
 */
function namespaceWarnings({ namespace }: PreemptArguments, params: PreemptionParams): readonly Notice[] {
  const declared = [...new Set(preemptorsOf(params).map((one) => one.namespace))];
  if (namespace === undefined || declared.includes(namespace)) return [];
  const message = `-n ${namespace} has no effect, since the file states the namespace ${truncatedList(declared)}; for a chart, give helm template the same -n`;
  return [remark('namespace-not-used', message)];
}

/**
 * Whether an argument names a file. A pod's name can end in .yaml or .json too, so `namespace/name` means a pod unless that file
 * exists.
 */
function isManifest(text: string): boolean {
  // A shell passes <(helm template) as a path under /dev or /proc.
  if (text === STANDARD_INPUT || /^\/(?:dev|proc)\/./.test(text)) return true;
  return /\.(?:ya?ml|json)$/i.test(text) && (text.split('/').length !== 2 || existsSync(text));
}

function isCluster({ cluster, context, kubeconfig }: PreemptArguments): boolean {
  return cluster || (context ?? kubeconfig) !== undefined;
}

async function snapshotOf(
  args: PreemptArguments,
  params: PreemptionParams,
  manifests: readonly SnapshotFile[],
  io: Io,
): Promise<SnapshotRead> {
  const { snapshot: paths = [], context, kubeconfig, namespace } = args;
  if (!isCluster(args))
    return withProgress(io, 'Reading the snapshot', (show) =>
      readSnapshotTexts([...manifests.map(toApply), ...snapshotFiles(paths, show)]),
    );
  const { clusterSnapshot } = await import('./cluster-snapshot.ts');
  return await clusterSnapshot(
    [...manifests, ...snapshotFiles(paths).map((file) => ({ ...file, namespace }))].map(toApply),
    preemptorsOf(params),
    { context, kubeconfig },
    io,
  );
}

function preemptorsOf(params: PreemptionParams): readonly PodReference[] {
  if (params.kind === 'chart') return params.workloads;
  return [params.kind === 'group' ? params.group : params.pod];
}

function toApply(file: SnapshotFile): SnapshotFile {
  return { ...file, isManifest: true };
}

/** Throws Failure 64 for malformed names, and 65 for a manifest without a pod, or with several for a kubelet. */
function preemptionParams(args: PreemptArguments, manifest: SnapshotFile | undefined): PreemptionParams {
  const release = args.compat;
  const group = groupOf(args, manifest);
  if (group !== undefined) {
    const params = { kind: 'group', group, release, schedulerName: args.schedulerName } as const;
    if (args.placement === undefined) return params;
    return { ...params, placement: optionValue('placement', parsePlacement(args.placement)) };
  }
  const scheduler = { release, schedulerName: args.schedulerName } as const;
  const params: PreemptionParams =
    manifest === undefined
      ? { kind: 'pod', pod: referenceOf('pod', args), ...scheduler }
      : manifestParams(workloadsIn(manifest), scheduler);
  if (args.kubelet === undefined) return params;
  if (params.kind === 'pod') return { kind: 'kubelet', pod: params.pod, node: args.kubelet };
  const names = truncatedList(params.kind === 'chart' ? choicesOf(params.workloads) : []);
  throw new Failure(
    EXIT.badData,
    `${manifest?.file ?? ''}: the file contains ${names}, and a kubelet admits pods one by one; pass it with --snapshot, and choose one of them with --pod`,
  );
}

function groupOf(args: PreemptArguments, manifest: SnapshotFile | undefined): PodReference | undefined {
  if (args.group === undefined) return undefined;
  return manifest === undefined ? referenceOf('group', args) : groupIn(manifest);
}

function withNamespace(
  params: PreemptionParams,
  { snapshot, workloads, customWorkloads }: SnapshotRead,
): PreemptionParams {
  if (params.kind === 'chart') return params;
  const templates = workloads.map(({ template }) => template);
  return params.kind === 'group'
    ? {
        ...params,
        group: resolveNamespace(params.group, [...snapshot.podGroups, ...snapshot.compositePodGroups]),
      }
    : { ...params, pod: resolveNamespace(params.pod, [...snapshot.pods, ...templates, ...customWorkloads]) };
}

function rejectConflicts(args: PreemptArguments): void {
  const { snapshot, pod, group, kubelet, compat, placement, namespace } = args;
  if (snapshot === undefined && !isCluster(args)) {
    throw new Failure(EXIT.usage, 'use --cluster to read the cluster through kubectl, or --snapshot FILE');
  }
  if ((pod === undefined) === (group === undefined)) {
    throw new Failure(EXIT.usage, 'specify the preemptor with either --pod or --group');
  }
  if (kubelet !== undefined && pod === undefined) {
    throw new Failure(EXIT.usage, '--kubelet requires --pod: a kubelet admits pods one by one');
  }
  if (kubelet !== undefined && compat !== undefined) {
    throw new Failure(EXIT.usage, '--compat applies to the scheduler and cannot be combined with --kubelet');
  }
  if (kubelet !== undefined && args.schedulerName !== undefined) {
    throw new Failure(EXIT.usage, '--scheduler-name cannot be combined with --kubelet');
  }
  if (namespace !== undefined && !isDnsSubdomain(namespace)) {
    throw new Failure(EXIT.usage, `--namespace ${namespace}: give the name of one namespace`);
  }
  if (placement !== undefined && group === undefined) {
    throw new Failure(EXIT.usage, '--placement requires --group: a single pod is tried on every node');
  }
}

function referenceOf(option: 'pod' | 'group', args: PreemptArguments): PodReference {
  const text = args[option] ?? '';
  if (text.includes('/') && existsSync(text) && statSync(text).isDirectory() && !/^[^./]+\/[^/]+$/.test(text))
    throw new Failure(
      EXIT.usage,
      `--${option}: ${text} is a directory; give one file, or pipe all of them to --${option} -`,
    );
  const [namespace = '', name = '', ...more] = text.includes('/')
    ? text.split('/')
    : [args.namespace ?? 'default', text];
  if (namespace === '' || name === '' || more.length > 0)
    throw new Failure(EXIT.usage, `--${option}: ${JSON.stringify(text)} is not NAMESPACE/NAME or NAME`);
  if (namespace === (args.namespace ?? namespace)) return { namespace, name };
  throw new Failure(
    EXIT.usage,
    `--${option} ${text} and --namespace name different namespaces; give only one`,
  );
}
