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
  summary: 'Explain the QoS class, limits and eviction rank of one pod',
  positionals: {
    pod: { type: 'string', demandOption: true, describe: 'NAMESPACE/NAME' },
  },
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...WHAT_IF_OPTIONS,
    ...STATS_OPTIONS,
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => {
    const explanation = await explainPod(nodeQuestion(args), args.pod, io);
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
