import { type Arguments, defineCommand } from '#agent/cli/console/command.ts';
import { POD_OPTIONS } from '#agent/cli/options.ts';
import { configurationFiles } from '#agent/cli/parse-params.ts';
import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { asAdmittedByRelease } from '#agent/decide/pods/pod-defaults.ts';
import { whyCreationIsRefused } from '#agent/decide/pods/priority.ts';
import { podRules } from '#agent/decide/pods/releases.ts';
import { isReplicaOf, workloadLabel } from '#agent/decide/pods/templates.ts';
import { taintText } from '#agent/decide/taints/taint.ts';
import { tolerationWarnings } from '#agent/decide/taints/toleration-warnings.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { loadConfiguration } from '#agent/inputs/configuration.ts';
import type { ConfigurationFiles, LoadContext } from '#agent/inputs/params.ts';
import { reportWarnings, type Screen } from '#agent/io.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { NodeObject, Taint } from '#agent/model/node.ts';
import { readNodeFile } from '#agent/observe/manifests/node-object.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { podsOnNode } from '#agent/tools/shared/list-pods.ts';
import { CLIENT_CONFIGURATION_OPTIONS, OUTPUT_OPTIONS, singleValue } from '#agent/tools/shared/options.ts';
import { drawTable, paragraph, printDocument } from '#agent/tools/shared/print.ts';
import { API_VERSION } from '#config/api-version.ts';
import { problemClause, problemSentences } from '../problem-text.ts';
import { readSnapshotTexts, snapshotFiles } from '../read/read-snapshot.ts';
import { nodeWarnings } from '../rules/fit/node-fit.ts';
import { affinityWarnings } from '../rules/fit/selectors.ts';
import {
  type AdmissionAnswer,
  allocatableOf,
  kubeletAdmission,
  minorOf,
} from '../rules/kubelet/admission.ts';
import { placementProblems } from '../rules/kubelet/placement-problems.ts';
import { asRemark, type Notice, noticeFields, problemsIn, remarksIn } from '../rules/notice.ts';
import { ONE_REPLICA } from '../rules/preempt/replicas.ts';
import { type TaintMatch, taintMatch } from '../rules/taints/taint-match.ts';
import { matchText } from '../rules/taints/taint-report.ts';

const OPTIONS = {
  pod: {
    type: 'string',
    demandOption: true,
    requiresArg: true,
    coerce: singleValue<string>('pod'),
    describe: 'A file with the pod; its priority comes from PriorityClass objects in the same file',
  },
  node: {
    type: 'string',
    demandOption: true,
    requiresArg: true,
    coerce: singleValue<string>('node'),
    describe: 'A v1 Node: allocatable resources, conditions, taints',
  },
  pods: {
    type: 'string',
    demandOption: true,
    requiresArg: true,
    describe: `The pods that are on the node: ${POD_OPTIONS.pods.describe}`,
  },
  static: {
    type: 'boolean',
    default: false,
    describe: 'Treat the pod as a static pod',
  },
  'node-name': POD_OPTIONS['node-name'],
  ...CLIENT_CONFIGURATION_OPTIONS,
  'kubelet-config': {
    ...CLIENT_CONFIGURATION_OPTIONS['kubelet-config'],
    describe:
      'KubeletConfiguration file, for the gate PerPodPIDLimit or a remote pod source [default for that source: /var/lib/kubelet/config.yaml if present]',
  },
  ...OUTPUT_OPTIONS,
} as const;

type AdmitArguments = Arguments<typeof OPTIONS>;

export const admitCommand = defineCommand({
  signature: 'admit',
  summary: 'Show whether a kubelet would admit a pod, and which pods it would preempt',
  subjects: [],
  positionals: {},
  options: OPTIONS,
  mergesPods: true,
  run: async (args, io) => {
    const report = await simulateAdmission(args, io);
    reportWarnings(io, remarksIn(report.warnings));
    const document = {
      apiVersion: API_VERSION,
      kind: 'Admission',
      ...report,
      ...noticeFields(report.warnings),
    };
    printDocument(io, args.output, document, () => admissionText(report, io));
    return report.admit ? EXIT.ok : EXIT.no;
  },
});

const HEAD = ['POD', 'CLASS', 'PRIORITY'];

/** Prints the decision and its reason, the pods that would be preempted, and the features that are not modelled. */
function admissionText(answer: AdmissionReport, screen: Screen): string {
  const pod = `Pod ${answer.namespace}/${answer.name}`;
  const problems = problemsIn(answer.warnings);
  const verdict = answer.admit
    ? [
        `${pod} would be admitted on node ${answer.node}${problemClause('it', problems)}.`,
        ...problemSentences(problems),
      ]
    : [
        `${pod} would be rejected on node ${answer.node}.`,
        `The kubelet's reason is ${answer.reason ?? ''}. ${answer.message ?? ''}`,
      ];
  const notSimulated =
    answer.notModelled.length === 0
      ? []
      : [`The pod uses features that are not simulated: ${answer.notModelled.join(', ')}`];
  const taints = answer.untolerated.map(
    (match) => `Not tolerated: ${taintText(match.taint)} (${matchText(match)})`,
  );
  return [...verdict, ...taints, ...notSimulated]
    .map((text) => paragraph(text, screen))
    .concat(preempted(answer, screen))
    .join('');
}

function preempted({ preempts }: AdmissionReport, screen: Screen): readonly string[] {
  if (preempts.length === 0) return [];
  const rows = preempts.map(({ namespace, name, qosClass, priority }) => [
    `${namespace}/${name}`,
    qosClass,
    String(priority),
  ]);
  return [
    `\nIt would preempt, ${preempts.length === 1 ? '' : 'each '}within its own grace period:\n`,
    drawTable(HEAD, rows, { right: [2], fit: { column: 0, screen } }),
  ];
}

/** The kubelet's decision, with the pod and the node that it concerns. */
interface AdmissionReport extends AdmissionAnswer {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
  /** The taints that the pod is rejected for; the kubelet's message names none. */
  readonly untolerated: readonly TaintMatch[];
  readonly notModelled: readonly string[];
  readonly warnings: readonly Notice[];
}

/** `nodeqos admit`: whether the node's kubelet would admit the pod. Throws Failure 64, 65, 66, 69 and 77. */
async function simulateAdmission(args: AdmitArguments, context: LoadContext): Promise<AdmissionReport> {
  const files = configurationFiles(args);
  const reported = readNodeFile(args.node, args.nodeName);
  const incoming = incomingPod(args, files.kubeletMinor ?? minorOf(reported));
  const read = await podsOnNode(args.pods, files, reported, context, args.morePods);
  const pod = asAdmittedByRelease(incoming.pod, minorOf(reported));
  const node = asConfigured(reported, pod, files, context);
  const answer = kubeletAdmission(pod, node, read.pods);
  const allocatable = allocatableOf(node);
  const warnings = [
    ...incoming.warnings,
    ...read.warnings
      .filter((one) => one.code !== 'pods-without-node' || one.pod !== podName(pod))
      .map(asRemark),
    ...tolerationWarnings(pod).map(asRemark),
    ...affinityWarnings(pod),
    ...nodeWarnings([{ name: node.name, allocatable }]),
    ...(answer.admit ? placementProblems(pod, node) : []),
  ];
  return {
    namespace: pod.namespace,
    name: pod.name,
    node: node.name,
    ...answer,
    untolerated: answer.reason === 'TaintToleration' ? untolerated(pod, node.taints) : [],
    notModelled: notModelled(pod),
    warnings,
  };
}

/** The node with the release and the feature gate that the options give it. The configuration is read only if the pod needs that gate. */
function asConfigured(
  node: NodeObject,
  pod: SchedulingPod,
  files: ConfigurationFiles,
  context: LoadContext,
): NodeObject {
  const { kubeletMinor = minorOf(node) } = files;
  if (kubeletMinor === undefined) return node;
  const needsGate = podRules(kubeletMinor).hasSwapAndPidLimits && pod.swapAndPidLimits?.has('pids') === true;
  const configured =
    needsGate && (files.kubelet ?? files.kubeletDropIns) !== undefined
      ? loadConfiguration({ ...files, kubeletMinor }, undefined, context).kubelet
      : undefined;
  return {
    ...node,
    kubeletVersion: `v1.${kubeletMinor}`,
    appliesPidLimits: node.appliesPidLimits ?? configured?.appliesPidLimits,
  };
}

function untolerated({ tolerations }: SchedulingPod, taints: readonly Taint[]): readonly TaintMatch[] {
  return taints
    .filter(({ effect }) => effect === 'NoExecute')
    .map((taint) => taintMatch(tolerations, taint))
    .filter(({ tolerated }) => !tolerated);
}

const POD_HINT = 'get the pod with: kubectl get pod NAME -o json';

function incomingPod(
  args: AdmitArguments,
  minor: number | undefined,
): {
  readonly pod: SchedulingPod;
  readonly warnings: readonly Notice[];
} {
  const { snapshot, workloads, customWorkloads, warnings } = readSnapshotTexts(
    snapshotFiles([args.pod]).map((file) => ({ ...file, minor })),
    POD_HINT,
  );
  const templates = workloads.map(({ template }) => template);
  const [custom] = customWorkloads;
  if (custom !== undefined && snapshot.pods.length + templates.length === 0) {
    throw new Failure(
      EXIT.badData,
      `${args.pod}: the pods of ${custom.kind} ${podName(custom)} come from a controller that nodeqos does not model; pass one of its pods, or a Deployment or Job with the same pod template`,
    );
  }
  const pod = onlyPod(args.pod, snapshot.pods, templates);
  if (isFinished(pod)) {
    throw new Failure(
      EXIT.badData,
      `${args.pod}: pod ${podName(pod)} has already finished; choose a pod that is waiting for admission`,
    );
  }
  if (pod.refusal !== undefined) throw new Failure(EXIT.badData, pod.refusal);
  const refusal = args.static ? undefined : whyCreationIsRefused(pod);
  if (refusal !== undefined) throw new Failure(EXIT.badData, `${args.pod}: ${refusal}`);
  const isAboutTheNode = ({ code }: Notice): boolean => code === 'node-not-in-snapshot';
  return {
    pod: args.static ? { ...pod, isStatic: true } : pod,
    warnings: [
      ...(templates.includes(pod) ? [ONE_REPLICA] : []),
      ...warnings.filter((one) => !isAboutTheNode(one)),
    ],
  };
}

/**
 * The single pod in the file. A workload counts as a pod unless one of its replicas is there too. Throws Failure 65 unless there is
 * exactly one.
 */
function onlyPod(
  file: string,
  pods: readonly SchedulingPod[],
  templates: readonly SchedulingPod[],
): SchedulingPod {
  const workloads = templates.filter((template) => !pods.some((pod) => isReplicaOf(pod, template)));
  const [only, second] = [...workloads, ...pods];
  if (only !== undefined && second === undefined) return only;
  const names = [...workloads.map(workloadLabel), ...pods.map((pod) => `Pod ${podName(pod)}`)];
  const remedy =
    only === undefined
      ? 'check its apiVersion and kind'
      : `save the one that you mean to a file of its own (${truncatedList(names)})`;
  throw new Failure(
    EXIT.badData,
    `${file}: the file contains ${names.length} pods, but admit needs exactly one; ${remedy}`,
  );
}

/** Features of the pod that the kubelet would check, but `admit` does not simulate. */
function notModelled(pod: SchedulingPod): readonly string[] {
  return [
    ...((pod.volumeClaims ?? pod.inlineStorage) === undefined ? [] : ['volumes']),
    ...(pod.resourceClaims === undefined ? [] : ['resource claims']),
    ...['podNetwork', 'hostCgroupNamespace'].filter((feature) => pod.nodeFeatures?.includes(feature)),
  ];
}
