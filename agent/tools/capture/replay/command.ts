import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, POD_OPTIONS } from '#agent/cli/options.ts';
import { configurationFiles, type NodeArguments } from '#agent/cli/parse-params.ts';
import type { Compatibility } from '#agent/decide/pods/resources.ts';
import { EXIT, type ExitStatus } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { printText } from '#agent/tools/shared/print.ts';
import { Progress } from '#agent/tools/shared/progress.ts';
import { type ComparisonSummary, isSameTick, NOTHING_COMPARED, withComparedTick } from './compare.rules.ts';
import { type ReplayOutput, replayTrace } from './replay.ts';
import { ComparisonTable, ReplayTable } from './table.ts';

interface ReplayArguments extends NodeArguments {
  readonly trace: string;
  readonly compare?: string;
  readonly compat: Compatibility;
  readonly output: 'table' | 'jsonl';
}

export const replayCommand = defineCommand({
  signature: 'replay <trace>',
  summary: 'Replay a trace under a configuration, or compare two configurations',
  subjects: ['own-eviction', 'kubelet-eviction'],
  positionals: {
    trace: {
      type: 'string',
      demandOption: true,
      describe: 'Observations as JSON lines, as nodeqos record writes them',
    },
  },
  options: {
    ...CONFIGURATION_OPTIONS,
    'kubelet-config': {
      ...CONFIGURATION_OPTIONS['kubelet-config'],
      describe: "KubeletConfiguration file [default: the kubelet's defaults]",
    },
    config: { ...CONFIGURATION_OPTIONS.config, describe: 'nodeqos configuration file [default: none]' },
    compare: {
      type: 'string',
      requiresArg: true,
      describe: 'Another KubeletConfiguration file, without drop-ins: show where the two differ',
    },
    compat: {
      choices: ['nodeqos', 'kubelet'],
      default: 'nodeqos',
      requiresArg: true,
      describe: 'Decide as nodeqos does, or as the kubelet does with its known bugs',
    },
    'node-name': POD_OPTIONS['node-name'],
    output: {
      alias: 'o',
      choices: ['table', 'jsonl'],
      default: 'table',
      requiresArg: true,
      describe: 'Output format: what changes, or a line for every observation',
    },
  },
  run: runReplay,
});

async function runReplay(args: ReplayArguments, io: Io): Promise<ExitStatus> {
  const printer = args.output === 'jsonl' ? linePrinter(io) : tablePrinter(args, io);
  // JSON lines on a terminal already show progress, so they need no progress indicator.
  const showsProgress = args.output === 'table' || !io.isTerminal;
  const progress = new Progress(io, 'Replaying', () => performance.now());
  const flush = (done: number | undefined): void => {
    printer.flush?.();
    if (showsProgress && done !== undefined) progress.show(done);
  };
  try {
    await replayTrace({ ...args, files: configurationFiles(args) }, { add: printer.add, flush }, io);
  } finally {
    progress.clear();
  }
  if (io.readerGone?.aborted !== true) printer.end();
  return EXIT.ok;
}

interface Printer {
  readonly add: ReplayOutput['add'];
  flush?(): void;
  end(): void;
}

/**
 * Prints a line per observation or, when comparing, a line per difference and a summary. Output is buffered, since a write costs
 * more than a decision.
 */
function linePrinter(io: Io): Printer {
  const buffer: string[] = [];
  let summary: ComparisonSummary | undefined;
  const line = (document: object): string => `${jsonText(document, 0)}\n`;
  return {
    add: (a, b) => {
      if (b === undefined) {
        buffer.push(line(a));
        return;
      }
      summary = withComparedTick(summary ?? NOTHING_COMPARED, a, b);
      if (!isSameTick(a, b)) buffer.push(line({ a, b }));
    },
    flush: () => {
      if (buffer.length > 0) io.out(buffer.splice(0).join(''));
    },
    end: () => {
      if (summary !== undefined) io.out(line({ summary }));
    },
  };
}

function tablePrinter(
  { kubeletConfig = "the kubelet's defaults", compare }: ReplayArguments,
  io: Io,
): Printer {
  const single = new ReplayTable();
  const comparison =
    compare === undefined ? undefined : new ComparisonTable({ a: kubeletConfig, b: compare });
  return {
    add: (a, b) => {
      if (b === undefined) single.add(a);
      else comparison?.add(a, b);
    },
    end: () => {
      printText(io, (comparison ?? single).text(io));
    },
  };
}
