import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS, WHAT_IF_OPTIONS } from '#agent/cli/options.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { reportWarnings } from '#agent/io.ts';
import { visible } from '#agent/text/visible.ts';
import { CLUSTER_OPTIONS, nodeParams, OUTPUT_OPTIONS, STATS_OPTIONS } from '#agent/tools/shared/options.ts';
import { printDocument } from '#agent/tools/shared/print.ts';
import { wrapText } from '#agent/tools/shared/wrap-text.ts';
import { API_VERSION } from '#config/api-version.ts';
import { explainPod } from './explain.ts';
import type { Section } from './rules/explain.ts';

export const explainCommand = defineCommand({
  signature: 'explain <pod>',
  summary: 'Explain what happened to a pod, and its class, limits and rank',
  subjects: ['memory-qos', 'own-eviction'],
  positionals: {
    pod: { type: 'string', demandOption: true, describe: 'NAMESPACE/NAME, or NAME with -n' },
  },
  options: {
    namespace: {
      type: 'string',
      alias: 'n',
      requiresArg: true,
      describe: "The pod's namespace [default: default]",
    },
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
    const pod = fullName(args.pod, args.namespace);
    if (args.evicted || (args.auditLog ?? args.at) !== undefined || args.output === 'html') {
      io.alsoWarnAbout?.('kubelet-eviction');
      const { printEvictionReport } = await import('./explain-eviction.ts');
      await printEvictionReport(pod, args, io);
      return EXIT.ok;
    }
    const isUnqualified = args.namespace === undefined && !args.pod.includes('/');
    const explanation = await explainPod(nodeParams(args), pod, io, isUnqualified ? args.pod : undefined);
    const wasEvicted =
      'phase' in explanation ? explanation.report !== null : explanation.happened.evictions.length > 0;
    if (wasEvicted) io.alsoWarnAbout?.('kubelet-eviction');
    if ('phase' in explanation) {
      const { printHistory } = await import('./explain-eviction.ts');
      printHistory(explanation, args.output, io);
      return EXIT.ok;
    }
    const { sections, warnings, ...facts } = explanation;
    reportWarnings(io, warnings);
    const sentences = sections.flatMap((section) => section.sentences);
    const document = { apiVersion: API_VERSION, kind: 'PodExplanation', ...facts, sentences, warnings };
    printDocument(io, args.output, document, () =>
      sections.map((one) => sectionText(one, io.columns)).join('\n'),
    );
    return EXIT.ok;
  },
});

/** `namespace/name`. With a namespace, `pod/NAME` is what `kubectl get pods -o name` prints. Throws Failure 64. */
function fullName(pod: string, namespace: string | undefined): string {
  if (namespace === undefined) return pod.includes('/') ? pod : `default/${pod}`;
  const name = pod.startsWith(`${namespace}/`)
    ? pod.slice(namespace.length + 1)
    : pod.replace(/^pods?\//, '');
  if (!name.includes('/')) return `${namespace}/${name}`;
  throw new Failure(
    EXIT.usage,
    `${pod} is not in the namespace ${namespace}; leave out -n, or give only the name`,
  );
}

function sectionText({ heading, sentences }: Section, columns: number): string {
  return `${[heading, ...sentences.map((sentence) => wrapText(`  ${visible(sentence)}`, columns, 4))].join('\n')}\n`;
}
