import {
  statusOf,
  type WriteSession,
  withWriteSession,
  writablePaths,
} from '#agent/assembly/limits/write-session.ts';
import { defineCommand } from '#agent/cli/console/command.ts';
import { HIDDEN_OFFLINE_OPTION, ON_NODE_OPTIONS, WHAT_IF_OPTIONS } from '#agent/cli/options.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { applyWrites, type LimitWrite } from '#cgroup/write/apply.ts';
import { ownerField } from '#cgroup/write/journal-record.ts';
import { isMemoryQosOff } from '#config/policy.ts';
import { coverageOf, type LoadedNode, loadNode } from '../shared/load-node.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { type ApplyReport, applyResult, printApplyResult, statusOfResults } from './apply-result.ts';
import { forPlanning, planOfNode } from './load-plan.ts';
import { stallWarnings } from './outlook-text.rules.ts';
import { runPlan } from './plan-command.ts';
import { sessionRefusal } from './refusal.ts';

const NOT_OFFLINE = 'apply writes to a node, so it takes no --offline; use plan --offline';

export const applyCommand = defineCommand({
  signature: 'apply',
  summary: 'Write the plan now, unless --dry-run is given; reset restores the old values',
  subjects: ['memory-qos'],
  positionals: {},
  options: {
    ...ON_NODE_OPTIONS,
    ...HIDDEN_OFFLINE_OPTION,
    ...WHAT_IF_OPTIONS,
    ...OUTPUT_OPTIONS,
    'dry-run': { type: 'boolean', default: false, describe: 'Print the plan, write nothing' },
  },
  run: async (args, io) => {
    if (args.dryRun) {
      return await runPlan({ ...args, check: false, all: true, withoutAgent: true }, io, (node) => {
        const refusal = refusalOf(node);
        if (refusal !== undefined) io.warn(`without --dry-run, apply would fail: ${refusal}`);
      });
    }
    if (args.offline) throw new Failure(EXIT.usage, NOT_OFFLINE);
    const { result, status } = await applyPlan(onNodeParams({ ...args, withoutAgent: true }), io);
    printApplyResult(io, args.output, result, 'apply');
    return status;
  },
});

/** Says why `apply` would refuse to write to this node. Returns undefined if it would not refuse. */
function refusalOf(node: LoadedNode): string | undefined {
  if (node.root === undefined) return NOT_OFFLINE;
  return sessionRefusal(node.root, node.nodeqos.stateDir, { needsLock: true }) ?? coverageOf(node).foreign;
}

/**
 * Writes the plan of a node once. The lock is held from before the tree is read until the last write, so that no other
 * nodeqos writes in between. Throws Failure; 65 for a list of pods that is not this node's.
 */
async function applyPlan(params: OnNodeParams, io: Io): Promise<ApplyReport> {
  const node = await forPlanning(
    await loadNode(params, { pods: 'required', cgroups: 'required' }, io),
    params,
  );
  const { root } = node;
  const paths = writablePaths(root, node.nodeqos.stateDir);
  const { foreign } = coverageOf(node);
  if (foreign !== undefined) {
    reportWarnings(io, node.warnings);
    throw new Failure(EXIT.badData, `nothing was written: ${foreign}`);
  }
  const { plan, stalls, results } = await withWriteSession(
    root,
    paths,
    { command: 'apply', io, limitWriter: node.nodeqos.memoryQos.writer },
    async (session) => {
      const { plan } = planOfNode(node);
      const stalls = stallWarnings(plan);
      // A write that stalls a container blocks while the kernel reclaims, so warn before writing.
      reportWarnings(io, stalls);
      if (stalls.length > 0) io.flushWarnings?.();
      return { plan, stalls, results: await writePlan(plan.entries, root, session) };
    },
  );
  if (isMemoryQosOff(node.policy) && results.length === 0)
    io.warn('Memory QoS is off in this configuration; nodeqos plan says how to turn it on');
  const { keep, missing } = plan.summary;
  const result = applyResult(results, { keep, missing }, [...plan.warnings, ...stalls]);
  return { result, status: statusOfResults(results) };
}

interface PlannedWrite extends LimitWrite {
  readonly entry: PlanEntry;
}

async function writePlan(entries: readonly PlanEntry[], root: NodeRoot, session: WriteSession) {
  const writes = entries.flatMap((entry) => plannedWrite(entry, root));
  const applied = await applyWrites(writes, session);
  if (applied.kind === 'not-journalled') {
    throw new Failure(
      statusOf(applied.code),
      `nothing was written, since the old values cannot be journalled: ${applied.message}`,
    );
  }
  return applied.results.map((result) => ({ ...result, write: result.write.entry }));
}

/** Records the inode right after planning, so that a cgroup that is recreated later is not written to. */
function plannedWrite(entry: PlanEntry, root: NodeRoot): readonly PlannedWrite[] {
  const { cgroup, file, desired, action, isService } = entry;
  if (action !== 'write' || cgroup === null) return [];
  const inode = root.cgroups.inodeOf(cgroup);
  return [{ entry, ...ownerField(entry), cgroup, file, desired, inode, isService }];
}
