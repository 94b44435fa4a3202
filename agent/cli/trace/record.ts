import { parseDuration } from '../../../config/numbers/duration.ts';
import { recordTrace } from '../../assembly/commands/record.ts';
import { EXIT, Failure } from '../../exit.ts';
import { counted } from '../../text/human.ts';
import { defineCommand } from '../console/command.ts';
import { ON_NODE_OPTIONS, STATS_OPTIONS } from '../options.ts';
import { ifGiven, onNodeParams, parseAll } from '../parse-params.ts';

/** A node does not change faster than this; sampling more often would only burn CPU. */
const MIN_INTERVAL_MS = 10;

export const recordCommand = defineCommand({
  signature: 'record',
  summary: 'Record a trace of eviction signals and pod usage for replay',
  positionals: {},
  options: {
    ...ON_NODE_OPTIONS,
    ...STATS_OPTIONS,
    out: { type: 'string', demandOption: true, requiresArg: true, describe: 'The trace to write' },
    duration: {
      type: 'string',
      requiresArg: true,
      describe: 'How long to record, such as 10m [default: until interrupted]',
    },
    interval: {
      type: 'string',
      default: '1s',
      requiresArg: true,
      describe: 'Sampling interval, at least 10ms',
    },
    force: { type: 'boolean', default: false, describe: 'Overwrite an existing trace' },
  },
  run: async (args, io) => {
    const { node, ...timing } = parseAll({
      intervalMs: () => sampleIntervalOf(args.interval),
      durationMs: () => ifGiven(args.duration, (text) => durationOf('--duration', text)) ?? Infinity,
      node: () => onNodeParams(args),
    });
    const lines = await recordTrace({ ...node, ...timing, out: args.out, force: args.force }, io);
    io.err(`${args.out}: ${counted(BigInt(lines), 'observation', 'observations')}\n`);
    return EXIT.ok;
  },
});

function sampleIntervalOf(text: string): number {
  const ms = durationOf('--interval', text);
  if (ms < MIN_INTERVAL_MS) throw new Failure(EXIT.usage, `--interval ${text}: give 10ms or more`);
  return ms;
}

/** Milliseconds of an option. Throws Failure 64. */
function durationOf(option: string, text: string): number {
  const duration = parseDuration(text);
  if (!duration.ok) throw new Failure(EXIT.usage, `${option}: ${duration.message}`);
  if (duration.value < 0)
    throw new Failure(EXIT.usage, `${option} ${text}: give a time that is not negative`);
  return duration.value;
}
