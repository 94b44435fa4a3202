import { API_VERSION } from '../../../config/api-version.ts';
import { type AdmissionReport, simulateAdmission } from '../../assembly/commands/admit.ts';
import { taintText } from '../../decide/taints/taint.ts';
import { matchText } from '../../decide/taints/taint-report.ts';
import { EXIT } from '../../exit.ts';
import { reportWarnings, type Screen } from '../../io.ts';
import { visible } from '../../text/visible.ts';
import { defineCommand } from '../console/command.ts';
import { drawTable, printDocument } from '../console/print.ts';
import { singleValue } from '../console/usage.ts';
import { wrapText } from '../console/wrap.ts';
import { CLIENT_CONFIGURATION_OPTIONS, OUTPUT_OPTIONS, POD_OPTIONS } from '../options.ts';
import { configurationFiles } from '../question.ts';

export const admitCommand = defineCommand({
  signature: 'admit',
  summary: 'Show whether a kubelet would admit a pod, and which pods it would preempt',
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
        'The pods that are on the node: PATH or file:PATH (Pod, PodList, List; YAML or JSON; - is stdin), dir:PATH (a manifest directory), kubelet:URL, api, pods-api:SOCKET, cri:SOCKET',
    },
    static: {
      type: 'boolean',
      default: false,
      describe: 'Treat the pod as a static pod',
    },
    'node-name': POD_OPTIONS['node-name'],
    ...CLIENT_CONFIGURATION_OPTIONS,
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => {
    const question = {
      podFile: args.pod,
      isStatic: args.static,
      nodeFile: args.node,
      nodeName: args.nodeName,
      podSource: args.pods,
      files: configurationFiles(args),
    };
    const report = await simulateAdmission(question, io);
    reportWarnings(io, report.warnings);
    const document = { apiVersion: API_VERSION, kind: 'Admission', ...report };
    printDocument(io, args.output, document, () => admissionText(report, io));
    return report.admit ? EXIT.ok : EXIT.no;
  },
});

const HEAD = ['POD', 'CLASS', 'PRIORITY'];

/** The decision and its reason, the pods that would be preempted, and what is not modelled. */
function admissionText(answer: AdmissionReport, screen: Screen): string {
  const pod = `Pod ${answer.namespace}/${answer.name}`;
  const verdict = answer.admit
    ? `${pod} would be admitted on node ${answer.node}.`
    : `${pod} would be rejected on node ${answer.node}: ${answer.reason ?? ''}. ${answer.message ?? ''}`;
  const unseen =
    answer.notModelled.length === 0
      ? []
      : [`Not modelled, though the pod uses it: ${answer.notModelled.join(', ')}`];
  const taints = answer.untolerated.map(
    (match) => `Not tolerated: ${taintText(match.taint)} (${matchText(match)})`,
  );
  return [verdict, ...taints, ...unseen]
    .map((text) => `${wrapText(visible(text), screen.columns, 2)}\n`)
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
