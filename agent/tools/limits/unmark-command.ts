import { defineCommand } from '../../cli/console/command.ts';
import { CONFIGURATION_OPTIONS } from '../../cli/options.ts';
import { configurationFiles } from '../../cli/parse-params.ts';
import { EXIT } from '../../exit.ts';
import { loadNodeqosSettings } from '../../inputs/configuration.ts';
import type { ConfigurationFiles } from '../../inputs/params.ts';
import { loadRoot } from '../../inputs/root.ts';
import type { Io } from '../../io.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import { apiClient } from '../../peers/api/api-client.ts';
import { visible } from '../../text/visible.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { printDocument } from '../shared/print.ts';
import { type UnmarkedNode, unmarkNodes } from './unmark.ts';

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

interface UnmarkReport {
  readonly kind: 'UnmarkResult';
  readonly nodes: readonly UnmarkedNode[];
}

/** `nodeqos unmark`, with the agent's credentials unless a kubeconfig is given. Throws Failure 65, 66, 69 and 77. */
async function unmark(
  files: ConfigurationFiles,
  kubeconfig: string | undefined,
  io: Io,
): Promise<UnmarkReport> {
  const { api } = loadNodeqosSettings(files, await loadRoot({ root: '/', cgroupRoot: undefined }));
  const access = kubeconfig === undefined ? api : { ...api, kubeconfig };
  const client = await apiClient({ access, env: io.env, clock: systemClock });
  return { kind: 'UnmarkResult', nodes: await unmarkNodes(client, systemClock, io.signal) };
}
