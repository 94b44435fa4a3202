import { API_VERSION } from '../../../config/api-version.ts';
import { type PreemptionParams, simulatePreemption } from '../../assembly/commands/preempt.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import { type Io, reportWarnings } from '../../io.ts';
import { parsePlacement } from '../../whatif/group/given-placement.ts';
import type { PodReference } from '../../whatif/preempt/pending-pod.ts';
import { defineCommand } from '../console/command.ts';
import { type OutputFormat, printDocument } from '../console/print.ts';
import { withProgress } from '../console/progress.ts';
import { singleValue } from '../console/usage.ts';
import { OUTPUT_OPTIONS } from '../options.ts';
import { optionValue } from '../parse-params.ts';
import { preemptionText } from './preempt-text.ts';

interface PreemptArguments {
  readonly snapshot: readonly string[];
  readonly pod?: string;
  readonly group?: string;
  readonly kubelet?: string;
  readonly compat?: string;
  readonly placement?: string;
  readonly 'scheduler-name'?: string;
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
      choices: ['1.38', '1.37', '1.36'],
      requiresArg: true,
      describe:
        'Scheduler version; 1.36 (or older) does not honour groups when single pods preempt, 1.38 honours a budget with an empty selector [default: 1.38 if a node has it, else 1.37]',
    },
    'scheduler-name': {
      type: 'string',
      requiresArg: true,
      coerce: singleValue<string | undefined>('scheduler-name'),
      describe:
        'The scheduler of the pods, if it has another name but the default rules [default: default-scheduler]',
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
  const params = preemptionParams(args);
  const plan = withProgress(io, 'Reading the snapshot', (show) =>
    simulatePreemption(params, args.snapshot, show, args.compat),
  );
  reportWarnings(io, plan.warnings);
  const document = { apiVersion: API_VERSION, kind: 'PreemptionPlan', ...plan };
  printDocument(io, args.output, document, () => preemptionText(params, plan, io));
  return plan.outcome === 'planned' || plan.outcome === 'not-needed' ? EXIT.ok : EXIT.no;
}

/** Throws Failure 64 for conflicting options and malformed names. */
function preemptionParams(args: PreemptArguments): PreemptionParams {
  rejectConflicts(args);
  if (args['scheduler-name'] !== undefined && args.kubelet !== undefined) {
    throw new Failure(EXIT.usage, '--scheduler-name cannot be combined with --kubelet');
  }
  const release = args.compat === '1.36' ? '1.36' : '1.37';
  if (args.group !== undefined) {
    const group = referenceOf('group', args.group);
    const params = { kind: 'group', group, release, schedulerName: args['scheduler-name'] } as const;
    if (args.placement === undefined) return params;
    return { ...params, placement: optionValue('placement', parsePlacement(args.placement)) };
  }
  const pod = referenceOf('pod', args.pod ?? '');
  return args.kubelet === undefined
    ? { kind: 'pod', pod, release, schedulerName: args['scheduler-name'] }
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
