import { type UnmarkReport, unmark } from '../assembly/commands/unmark.ts';
import { EXIT } from '../exit.ts';
import { visible } from '../text/visible.ts';
import { defineCommand } from './console/command.ts';
import { printDocument } from './console/print.ts';
import { CONFIGURATION_OPTIONS, OUTPUT_OPTIONS } from './options.ts';
import { configurationFiles } from './question.ts';

export const unmarkCommand = defineCommand({
  signature: 'unmark',
  summary: 'Remove the taints and conditions of nodeqos from every Node',
  positionals: {},
  options: {
    'api-kubeconfig': {
      type: 'string',
      requiresArg: true,
      describe:
        "Credentials that may list and patch Nodes [default: api.kubeconfig, else the pod's service account]",
    },
    config: {
      ...CONFIGURATION_OPTIONS.config,
      describe: 'nodeqos configuration file [default: /etc/nodeqos/nodeqos.yaml if present]',
    },
    profile: CONFIGURATION_OPTIONS.profile,
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => {
    const report = await unmark(configurationFiles(args), args.apiKubeconfig, io);
    printDocument(io, args.output, report, () => unmarkText(report));
    return report.nodes.some(({ error }) => error !== undefined) ? EXIT.unavailable : EXIT.ok;
  },
});

function unmarkText({ nodes }: UnmarkReport): string {
  if (nodes.length === 0) return 'No Node has a taint or condition of nodeqos.\n';
  return nodes.map(({ name, error = 'unmarked' }) => `${visible(`${name}: ${error}`)}\n`).join('');
}
