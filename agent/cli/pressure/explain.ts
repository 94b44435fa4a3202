import { API_VERSION } from '../../../config/api-version.ts';
import { explainPod } from '../../assembly/commands/explain.ts';
import { EXIT } from '../../exit.ts';
import { reportWarnings } from '../../io.ts';
import { visible } from '../../text/visible.ts';
import { defineCommand } from '../console/command.ts';
import { printDocument } from '../console/print.ts';
import { wrapText } from '../console/wrap.ts';
import { CLUSTER_OPTIONS, NODE_OPTIONS, OUTPUT_OPTIONS, STATS_OPTIONS, WHAT_IF_OPTIONS } from '../options.ts';
import { nodeQuestion } from '../question.ts';

export const explainCommand = defineCommand({
  signature: 'explain <pod>',
  summary: "Explain one pod's class, limits and rank, or its eviction",
  positionals: {
    pod: { type: 'string', demandOption: true, describe: 'NAMESPACE/NAME' },
  },
  options: {
    evicted: {
      type: 'boolean',
      default: false,
      describe: "Report the pod's last eviction for its owner; implied by --audit-log, --at and -o html",
    },
    'audit-log': {
      type: 'string',
      requiresArg: true,
      describe: "Audit log with that eviction; - is stdin [default: the agent's own]",
    },
    at: {
      type: 'string',
      requiresArg: true,
      describe: 'Report the last eviction up to this time (RFC 3339)',
    },
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...WHAT_IF_OPTIONS,
    ...STATS_OPTIONS,
    output: { ...OUTPUT_OPTIONS.output, choices: [...OUTPUT_OPTIONS.output.choices, 'html'] },
  },
  run: async (args, io) => {
    const pod = args.pod.includes('/') ? args.pod : `default/${args.pod}`;
    if (args.evicted || (args.auditLog ?? args.at) !== undefined || args.output === 'html') {
      const { printEvictionReport } = await import('./explain-eviction.ts');
      await printEvictionReport(pod, args, io);
      return EXIT.ok;
    }
    const explanation = await explainPod(nodeQuestion(args), pod, io);
    const { sentences, warnings } = explanation;
    reportWarnings(io, warnings);
    const document = { apiVersion: API_VERSION, kind: 'PodExplanation', ...explanation };
    printDocument(
      io,
      args.output,
      document,
      () => `${sentences.map((sentence) => wrapText(visible(sentence), io.columns, 2)).join('\n')}\n`,
    );
    return EXIT.ok;
  },
});
