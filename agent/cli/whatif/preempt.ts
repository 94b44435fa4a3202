import { API_VERSION } from '../../../config/api-version.ts';
import { type PreemptionQuestion, simulatePreemption } from '../../assembly/commands/preempt.ts';
import { podName } from '../../decide/pods/pod.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import { type Io, reportWarnings, type Screen } from '../../io.ts';
import { visible } from '../../text/visible.ts';
import { parsePlacement } from '../../whatif/group/placement.ts';
import { type GroupPreemptionPlan } from '../../whatif/group/plan-group.ts';
import type { PodReference } from '../../whatif/preempt/pending-pod.ts';
import {
  type PlannedVictim,
  type PreemptionCandidate,
  type PreemptionOutcome,
  type PreemptionPlan,
} from '../../whatif/preempt/preemption-plan.ts';
import { defineCommand } from '../console/command.ts';
import { drawTable, type OutputFormat, printDocument } from '../console/print.ts';
import { singleValue } from '../console/usage.ts';
import { wrapText } from '../console/wrap.ts';
import { OUTPUT_OPTIONS } from '../options.ts';
import { optionValue } from '../question.ts';

interface PreemptArguments {
  readonly snapshot: readonly string[];
  readonly pod?: string | undefined;
  readonly group?: string | undefined;
  readonly kubelet?: string | undefined;
  readonly compat?: string | undefined;
  readonly placement?: string | undefined;
  readonly output: OutputFormat;
}

export const preemptCommand = defineCommand({
  signature: 'preempt',
  summary: 'Show which pods would be preempted for a pod or a pod group, and why',
  positionals: {},
  options: {
    snapshot: {
      type: 'string',
      array: true,
      demandOption: true,
      requiresArg: true,
      describe:
        'Files with the output of kubectl get nodes,pods,pdb,priorityclasses,podgroups -A -o yaml (or json); may be repeated',
    },
    pod: {
      type: 'string',
      requiresArg: true,
      coerce: singleValue<string | undefined>('pod'),
      describe: 'NAMESPACE/NAME of a pending pod',
    },
    group: {
      type: 'string',
      requiresArg: true,
      coerce: singleValue<string | undefined>('group'),
      describe: 'NAMESPACE/NAME of a PodGroup or CompositePodGroup with pending pods',
    },
    kubelet: {
      type: 'string',
      requiresArg: true,
      coerce: singleValue<string | undefined>('kubelet'),
      describe: 'Simulate preemption for --pod by the kubelet of this node instead of the scheduler',
    },
    compat: {
      choices: ['1.37', '1.36'],
      requiresArg: true,
      describe: 'Scheduler version; 1.36 does not honour groups when single pods preempt [default: 1.37]',
    },
    placement: {
      type: 'string',
      requiresArg: true,
      coerce: singleValue<string | undefined>('placement'),
      describe:
        'Nodes for the pods of --group: POD=NODE,POD=NODE [default: first fit in name order of nodes]',
    },
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => Promise.resolve(runPreempt(args, io)),
});

/** Prints a PreemptionPlan; status 1 where there is none. Throws Failure 64, 65, 66 and 77. */
function runPreempt(args: PreemptArguments, io: Io): ExitStatus {
  const question = preemptionQuestion(args);
  const plan = simulatePreemption(question, args.snapshot);
  reportWarnings(io, plan.warnings);
  const document = { apiVersion: API_VERSION, kind: 'PreemptionPlan', ...plan };
  printDocument(io, args.output, document, () => preemptionText(question, plan, io));
  return plan.outcome === 'planned' || plan.outcome === 'not-needed' ? EXIT.ok : EXIT.no;
}

/** Throws Failure 64 for conflicting options and malformed names. */
function preemptionQuestion(args: PreemptArguments): PreemptionQuestion {
  rejectConflicts(args);
  const release = args.compat === '1.36' ? '1.36' : '1.37';
  if (args.group !== undefined) {
    const group = referenceOf('group', args.group);
    if (args.placement === undefined) return { kind: 'group', group, release };
    return {
      kind: 'group',
      group,
      release,
      placement: optionValue('placement', parsePlacement(args.placement)),
    };
  }
  const pod = referenceOf('pod', args.pod ?? '');
  return args.kubelet === undefined
    ? { kind: 'pod', pod, release }
    : { kind: 'kubelet', pod, node: args.kubelet };
}

function rejectConflicts({ pod, group, kubelet, compat, placement }: PreemptArguments): void {
  if ((pod === undefined) === (group === undefined)) {
    throw new Failure(EXIT.usage, 'give either --pod or --group: the preemptor');
  }
  if (kubelet !== undefined && pod === undefined) {
    throw new Failure(EXIT.usage, '--kubelet requires --pod: a kubelet admits pods one by one');
  }
  if (kubelet !== undefined && compat !== undefined) {
    throw new Failure(EXIT.usage, '--compat is about the scheduler and cannot be combined with --kubelet');
  }
  if (placement !== undefined && group === undefined) {
    throw new Failure(EXIT.usage, '--placement requires --group: a single pod is tried on every node');
  }
}

function referenceOf(option: string, text: string): PodReference {
  const [namespace = '', name = '', ...more] = text.split('/');
  if (namespace !== '' && name !== '' && more.length === 0) return { namespace, name };
  throw new Failure(EXIT.usage, `--${option}: ${JSON.stringify(text)} is not NAMESPACE/NAME`);
}

/**
 * The outcome and its reason, the victims, the reprieved pods, the placement of a group, and each node with its cost or
 * why it is infeasible.
 */
function preemptionText(
  question: PreemptionQuestion,
  plan: PreemptionPlan | GroupPreemptionPlan,
  screen: Screen,
): string {
  const line = (text: string): string => `${wrapText(visible(text), screen.columns, 2)}\n`;
  const spared = sparedOf(question, plan);
  const refused = plan.candidates.filter(({ feasible }) => !feasible);
  return [
    line(`${preemptorText(question)} ${VERDICTS[plan.outcome]}: ${plan.reason}.`),
    ...(plan.notModelled.length === 0
      ? []
      : [line(`Not modelled, though it may matter: ${plan.notModelled.join(', ')}`)]),
    section(`Victims, ${orderOf(question)} first:`, VICTIMS, plan.victims.map(victimRow), screen),
    section('Reprieved pods, in the order tried:', SPARED, spared.map(sparedRow), screen),
    section('Placement of the members:', PLACES, placesOf(plan), screen),
    section(
      question.kind === 'group' ? 'Nodes that take members:' : 'Candidate nodes:',
      NODES,
      plan.candidates.filter(({ feasible }) => feasible).map(nodeRow),
      screen,
    ),
    ...(refused.length === 0 ? [] : ['\nNodes that do not help:\n']),
    ...refused.map(({ node, reason }) => line(`  ${node}: ${reason}`)),
  ].join('');
}

const VERDICTS: Readonly<Record<PreemptionOutcome, string>> = {
  'not-needed': 'needs no preemption',
  planned: 'preempts',
  'no-candidate': 'finds no node by preemption',
  'not-eligible': 'may not preempt',
};

interface Columns {
  readonly head: readonly string[];
  /** The numeric columns, which are right-aligned. */
  readonly right: readonly number[];
}

const VICTIMS: Columns = { head: ['POD', 'NODE', 'PRIORITY', 'BUDGET'], right: [2] };
const SPARED: Columns = { head: ['POD', 'NODE', 'PRIORITY', 'WHY'], right: [2] };
const PLACES: Columns = { head: ['POD', 'NODE'], right: [] };
const NODES: Columns = {
  head: ['NODE', 'VICTIMS', 'AGAINST BUDGETS', 'HIGHEST PRIORITY', 'SUM', 'RUN SINCE'],
  right: [1, 2, 3, 4],
};

function section(
  title: string,
  { head, right }: Columns,
  rows: readonly (readonly string[])[],
  screen: Screen,
): string {
  return rows.length === 0
    ? ''
    : `\n${title}\n${drawTable(head, rows, { right, fit: { column: 0, screen } })}`;
}

function preemptorText(question: PreemptionQuestion): string {
  switch (question.kind) {
    case 'pod':
      return `Pod ${podName(question.pod)}`;
    case 'group':
      return `Group ${podName(question.group)}`;
    case 'kubelet':
      return `Pod ${podName(question.pod)} on node ${question.node}`;
  }
}

/** The kubelet orders by priority alone; groups and start times matter only to the scheduler. */
function orderOf({ kind }: PreemptionQuestion): string {
  return kind === 'kubelet' ? 'highest priority' : 'most important';
}

/** The reprieved pods on the nominated node, or on all nodes of a group's plan. */
function sparedOf(
  question: PreemptionQuestion,
  { candidates, nominatedNode }: PreemptionPlan,
): readonly PlannedVictim[] {
  return candidates
    .filter(({ node }) => question.kind === 'group' || node === nominatedNode)
    .flatMap(({ spared }) => spared);
}

function victimRow(victim: PlannedVictim): readonly string[] {
  const { node, priority, violatesPdb } = victim;
  return [podName(victim), node, String(priority), violatesPdb ? 'broken' : '-'];
}

function sparedRow(spared: PlannedVictim): readonly string[] {
  const why = spared.violatesPdb
    ? 'there is room beside it; its budget put it first'
    : 'there is room beside it';
  return [podName(spared), spared.node, String(spared.priority), why];
}

function placesOf(plan: PreemptionPlan | GroupPreemptionPlan): readonly (readonly string[])[] {
  return 'placement' in plan ? plan.placement.map((place) => [podName(place), place.node]) : [];
}

function nodeRow(candidate: PreemptionCandidate): readonly string[] {
  return [
    candidate.node,
    String(candidate.victimCount),
    String(candidate.pdbViolations),
    String(candidate.highestVictimPriority ?? '-'),
    String(candidate.prioritySum),
    candidate.latestStartTime ?? '-',
  ];
}
