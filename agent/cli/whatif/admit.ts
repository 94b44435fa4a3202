import type { Warning } from '../../../cgroup/warning.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { isFinished, podName } from '../../decide/pods/pod.ts';
import { unresolvedClassRefusal } from '../../decide/pods/priority.ts';
import { tolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import type { ConfigurationArguments } from '../../inputs/configuration.ts';
import { podsOnNode } from '../../inputs/pods.ts';
import { type Io, reportWarnings, type Screen } from '../../io.ts';
import type { SchedulingPod } from '../../model/cluster.ts';
import { readNodeFile } from '../../observe/cluster/node-object.ts';
import { readSnapshot } from '../../observe/cluster/read-snapshot.ts';
import { visible } from '../../text/visible.ts';
import { nodeWarnings } from '../../whatif/fit/node-fit.ts';
import { affinityWarnings } from '../../whatif/fit/selectors.ts';
import { type AdmissionAnswer, allocatableOf, kubeletAdmission } from '../../whatif/kubelet/admission.ts';
import { defineCommand } from '../console/command.ts';
import { drawTable, type OutputFormat, printDocument } from '../console/print.ts';
import { singleValue } from '../console/usage.ts';
import { wrapText } from '../console/wrap.ts';
import { CONFIGURATION_OPTIONS, OUTPUT_OPTIONS } from '../options.ts';

interface AdmitArguments extends ConfigurationArguments {
  readonly pod: string;
  readonly node: string;
  readonly pods: string;
  readonly static: boolean;
  readonly output: OutputFormat;
}

export const admitCommand = defineCommand({
  signature: 'admit',
  summary: 'Whether the kubelet of a node would let a pod in now, and whom it would end for it',
  positionals: {},
  options: {
    pod: {
      type: 'string',
      demandOption: true,
      requiresArg: true,
      coerce: singleValue<string>('pod'),
      describe: 'A file with the pod; PriorityClass objects beside it give its priority',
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
      coerce: singleValue<string>('pods'),
      describe:
        'The pods that are on the node: PATH or file:PATH (Pod, PodList, List; YAML or JSON), dir:PATH (a manifest folder), kubelet:URL, api, cri:SOCKET',
    },
    static: {
      type: 'boolean',
      default: false,
      describe: 'The pod is a static one: the kubelet reads it from a manifest',
    },
    ...CONFIGURATION_OPTIONS,
    ...OUTPUT_OPTIONS,
  },
  run: runAdmit,
});

/** Prints an Admission; status 1 where the pod is not let in. Throws Failure 64, 65, 66, 69 and 77. */
async function runAdmit(args: AdmitArguments, io: Io): Promise<ExitStatus> {
  const node = readNodeFile(args.node);
  const incoming = incomingPod(args);
  const read = await podsOnNode(args, node, io);
  const { pod } = incoming;
  const answer = kubeletAdmission(pod, node, read.pods);
  const allocatable = allocatableOf(node);
  const warnings = [
    ...incoming.warnings,
    ...read.warnings.filter((one) => one.code !== 'pods-without-node' || one.pod !== podName(pod)),
    ...tolerationWarnings(pod),
    ...affinityWarnings(pod),
    ...nodeWarnings([{ name: node.name, ...(allocatable === undefined ? {} : { allocatable }) }]),
  ];
  reportWarnings(io, warnings);
  const document = {
    apiVersion: API_VERSION,
    kind: 'Admission',
    namespace: pod.namespace,
    name: pod.name,
    node: node.name,
    ...answer,
    notModelled: notModelled(pod),
    warnings,
  };
  printDocument(io, args.output, document, () => admissionText(document, io));
  return answer.admit ? EXIT.ok : EXIT.no;
}

const POD_WANTED = 'a pod is what this prints: kubectl get pod NAME -o json';

function incomingPod(args: AdmitArguments): {
  readonly pod: SchedulingPod;
  readonly warnings: readonly Warning[];
} {
  const { snapshot, warnings } = readSnapshot([args.pod], POD_WANTED);
  const [pod] = snapshot.pods;
  if (pod === undefined || snapshot.pods.length > 1) {
    throw new Failure(
      EXIT.badData,
      `${args.pod}: the file holds ${snapshot.pods.length} pods, and one is wanted; give the one that is meant`,
    );
  }
  if (isFinished(pod)) {
    throw new Failure(
      EXIT.badData,
      `${args.pod}: pod ${podName(pod)} has ended; give one that is still to be let in`,
    );
  }
  const refusal = args.static ? undefined : unresolvedClassRefusal(pod);
  if (refusal !== undefined) throw new Failure(EXIT.badData, `${args.pod}: ${refusal}`);
  const isAboutTheNode = ({ code }: Warning): boolean => code === 'node-not-in-snapshot';
  return {
    pod: args.static ? { ...pod, isStatic: true } : pod,
    warnings: warnings.filter((one) => !isAboutTheNode(one)),
  };
}

/** What the kubelet would look at besides, as far as the pod uses it. */
function notModelled(pod: SchedulingPod): readonly string[] {
  return pod.unmodelledUses.filter((use) => use === 'resource claims' || use === 'volumes');
}

/** An answer with whose and which node's it is. */
interface NamedAnswer extends AdmissionAnswer {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
  readonly notModelled: readonly string[];
}

const HEAD = ['POD', 'CLASS', 'PRIORITY'];

/** The kubelet's answer for people: yes or no and why, whom it would end, and what was not looked at. */
export function admissionText(answer: NamedAnswer, screen: Screen): string {
  const pod = `Pod ${answer.namespace}/${answer.name}`;
  const verdict = answer.admit
    ? `${pod} would be let in on node ${answer.node}.`
    : `${pod} would be refused on node ${answer.node}: ${answer.reason ?? ''}. ${answer.message ?? ''}`;
  const unseen =
    answer.notModelled.length === 0
      ? []
      : [`Not looked at, though the pod uses it: ${answer.notModelled.join(', ')}`];
  return [verdict, ...unseen]
    .map((text) => `${wrapText(visible(text), screen.columns, 2)}\n`)
    .concat(preempted(answer, screen))
    .join('');
}

function preempted({ preempts }: NamedAnswer, screen: Screen): readonly string[] {
  if (preempts.length === 0) return [];
  const rows = preempts.map(({ namespace, name, qosClass, priority }) => [
    `${namespace}/${name}`,
    qosClass,
    String(priority),
  ]);
  return [
    `\nFor it would be ended, ${preempts.length === 1 ? '' : 'each '}within its own grace period:\n`,
    drawTable(HEAD, rows, { right: [2], fit: { column: 0, screen } }),
  ];
}
