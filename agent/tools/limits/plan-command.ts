import { resolve } from 'node:path';
import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS, WHAT_IF_OPTIONS } from '#agent/cli/options.ts';
import type { NodeArguments } from '#agent/cli/parse-params.ts';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { EXIT, type ExitStatus } from '#agent/exit.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { CLUSTER_OPTIONS, nodeParams, STATS_OPTIONS } from '../shared/options.ts';
import { type OutputFormat, printDocument, printText } from '../shared/print.ts';
import { loadPlan, policyOfApply } from './load-plan.ts';
import { stallWarnings } from './outlook-text.rules.ts';
import { planDiff, planScript } from './plan-changes.ts';
import { planNotes, planVerdict } from './plan-notes.ts';
import { MAX_PODS, nothingToWriteText, planTable } from './plan-table.ts';

/** `nodeqos plan`: every intended cgroup write with its formula. Nothing is written. */
export const planCommand = defineCommand({
  signature: 'plan',
  summary: 'Show the cgroup values that would be written, without writing them',
  subjects: ['memory-qos'],
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...WHAT_IF_OPTIONS,
    stats: {
      ...STATS_OPTIONS.stats,
      describe:
        'Source of pod usage when there is no cgroup tree: PATH or summary:PATH (a saved kubelet /stats/summary) or kubelet:URL',
    },
    output: {
      alias: 'o',
      choices: ['table', 'json', 'yaml', 'diff', 'sh'],
      default: 'table',
      requiresArg: true,
      describe: 'Output format; diff lists what would change, sh is a script that writes it',
    },
    all: { type: 'boolean', default: false, describe: `Show more than ${MAX_PODS} pods in the table` },
    check: { type: 'boolean', default: false, describe: 'Exit 1 if anything would be written' },
  },
  run: runPlan,
});

interface PlanArguments extends NodeArguments {
  readonly output: OutputFormat | 'diff' | 'sh';
  readonly check: boolean;
  readonly all: boolean;
}

/** Also runs `apply --dry-run`, which uses `onLoaded` to add its own warnings about the node. */
export async function runPlan(
  args: PlanArguments,
  io: Io,
  onLoaded?: (node: LoadedNode) => void,
): Promise<ExitStatus> {
  const params = nodeParams({ withoutAgent: args.output === 'sh', ...args });
  const { plan, node } = await loadPlan(params, io, args.check);
  onLoaded?.(node);
  // Drop the warnings about missing UIDs for a table that is computed from manifests alone, since it needs none.
  const needsUids = args.output !== 'table' || (node.root ?? node.summary) !== undefined;
  reportWarnings(
    io,
    plan.warnings.filter(({ code }) => needsUids || code !== 'pod-without-uid'),
  );
  const hasWrites = plan.summary.write > 0;
  const isBrief = args.check && args.output === 'table' && !hasWrites;
  if (isBrief) io.out(nothingToWriteText(plan));
  else printPlan(io, args, plan, mountOnNode(node));
  if (args.output === 'table') {
    const paragraphs = [planNotes(plan, node), isBrief ? [] : planVerdict(plan, params)];
    for (const lines of paragraphs) if (lines.length > 0) printText(io, `\n${lines.join('\n')}\n`);
  } else if (policyOfApply(node, params).memoryThrottlingFactor !== null) {
    reportWarnings(io, stallWarnings(plan));
  }
  return args.check && hasWrites ? EXIT.no : EXIT.ok;
}

function printPlan(io: Io, { output: format, all }: PlanArguments, plan: MemoryQosPlan, mount: string): void {
  if (format === 'diff') io.out(planDiff(plan.entries));
  else if (format === 'sh') io.out(planScript(plan.entries, mount, stallWarnings(plan)));
  else printDocument(io, format, plan, () => planTable(plan, all));
}

/** The path of the cgroup2 mount as seen on the node itself. For a capture, that is the path on the captured node. */
function mountOnNode({ root }: LoadedNode): string {
  return root?.capture?.cgroupRoot ?? resolve(root?.cgroupMountPath ?? '/sys/fs/cgroup');
}
