import { type Arguments, defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, WHAT_IF_OPTIONS } from '#agent/cli/options.ts';
import { onNodeParams, optionValue } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Screen } from '#agent/io.ts';
import type { AdviceReport } from '#agent/tools/advise/rules/advice.ts';
import { adviceText, basisText } from '#agent/tools/advise/text.ts';
import { OUTPUT_OPTIONS, WHOLE_CLUSTER_OPTIONS } from '#agent/tools/shared/options.ts';
import { printDocument } from '#agent/tools/shared/print.ts';
import { Progress } from '#agent/tools/shared/progress.ts';
import { API_VERSION } from '#config/api-version.ts';
import { parseDuration } from '#config/numbers/duration.ts';
import { type FleetParams, readFleet } from './fleet.ts';
import { fleetText, fleetWarnings } from './text.ts';

const OPTIONS = {
  ...WHOLE_CLUSTER_OPTIONS,
  selector: {
    alias: 'l',
    type: 'string',
    requiresArg: true,
    describe: 'Only the nodes that match this label selector',
  },
  timeout: {
    type: 'string',
    default: '30s',
    requiresArg: true,
    describe: 'Time allowed for each request about a node',
  },
  writes: { type: 'boolean', default: false, describe: 'List every value that Memory QoS would write' },
  ...WHAT_IF_OPTIONS,
  'throttling-factor': {
    ...WHAT_IF_OPTIONS['throttling-factor'],
    describe:
      "memoryThrottlingFactor: above 0, at most 1 [default: each node's own; 0.9 if it has no reservation policy either]",
  },
  'reservation-policy': {
    ...WHAT_IF_OPTIONS['reservation-policy'],
    describe:
      "memoryReservationPolicy [default: each node's own; TieredReservation if it has no throttling factor either]",
  },
  'kubelet-config': {
    ...CONFIGURATION_OPTIONS['kubelet-config'],
    describe: "KubeletConfiguration file for all nodes [default: each node's own]",
  },
  config: {
    ...CONFIGURATION_OPTIONS.config,
    describe: "nodeqos configuration file for all nodes [default: each capture's own]",
  },
  ...OUTPUT_OPTIONS,
} as const;

export const fleetCommand = defineCommand({
  signature: 'fleet [captures..]',
  summary: 'Compare many nodes, worst first, with their Memory QoS',
  positionals: {
    captures: { type: 'string', array: true, describe: 'Captured nodes: archives or directories' },
  },
  options: OPTIONS,
  run: async (args, io) => {
    const params = { each: onNodeParams(args), from: sourceOf(args, args.captures) };
    const progress = new Progress(io, 'reading nodes', () => performance.now());
    const { nodes, sizes, status } = await readFleet(params, io, (done) => {
      progress.show(done);
    });
    progress.clear();
    for (const message of fleetWarnings(nodes)) io.warn(message);
    const document = { apiVersion: API_VERSION, kind: 'FleetReport', nodes, ...sizes };
    const view = { showsWrites: args.writes, screen: io, nowMs: Date.now() };
    printDocument(io, args.output, document, () => `${fleetText(nodes, view)}${sizesText(sizes, io)}`);
    if (status !== EXIT.ok) throw new Failure(status, 'no node could be read; the report says why');
    return EXIT.ok;
  },
});

const WORST_WORKLOADS = 3;

function sizesText(sizes: AdviceReport, screen: Screen): string {
  if (sizes.basis.containers + sizes.advice.length === 0) return '';
  const basis = basisText(sizes, "A capture that is made on a node includes its agent's history.", screen);
  return `\nBy workload: ${basis}${adviceText(sizes, { most: WORST_WORKLOADS, rest: '-o json lists them' }, screen)}`;
}

const MAX_TIMEOUT_MS = 3_600_000;

/** Reading a cluster needs an explicit option, so that a file pattern that matches nothing never causes requests. */
function sourceOf(args: Arguments<typeof OPTIONS>, captures: readonly string[] = []): FleetParams['from'] {
  const { cluster, context, kubeconfig, selector, timeout } = args;
  const isCluster = cluster || (context ?? kubeconfig ?? selector) !== undefined;
  const hasCaptures = captures.length > 0;
  if (isCluster === hasCaptures)
    throw new Failure(EXIT.usage, 'give either captures, or --cluster to read the nodes through kubectl');
  if (captures.includes('')) throw new Failure(EXIT.usage, 'the name of a capture is empty; give a path');
  const timeoutMs = optionValue(`timeout ${timeout}`, parseDuration(timeout));
  if (timeoutMs <= 0 || timeoutMs > MAX_TIMEOUT_MS)
    throw new Failure(EXIT.usage, `--timeout ${timeout}: give a duration above 0 and up to 1h, such as 30s`);
  return isCluster ? { cluster: { context, kubeconfig }, selector, timeoutMs } : { captures };
}
