import { parseDuration } from '../../../config/numbers/duration.ts';
import { recordTrace } from '../../assembly/commands/record.ts';
import { EXIT, Failure } from '../../exit.ts';
import { counted } from '../../text/human.ts';
import { defineCommand } from '../console/command.ts';
import { ON_NODE_OPTIONS, STATS_OPTIONS } from '../options.ts';
import { ifGiven, onNodeQuestion, parseAll } from '../question.ts';

/** More often than this nothing on a node changes, and looking is all that would happen. */
const MIN_INTERVAL_MS = 10;

export const recordCommand = defineCommand({
  signature: 'record',
  summary: 'Write down what evictions are decided by, look by look, for replay',
  positionals: {},
  options: {
    ...ON_NODE_OPTIONS,
    ...STATS_OPTIONS,
    out: { type: 'string', demandOption: true, requiresArg: true, describe: 'The trace to write' },
    duration: {
      type: 'string',
      requiresArg: true,
      describe: 'For how long, such as 10m [default: until it is interrupted]',
    },
    interval: {
      type: 'string',
      default: '1s',
      requiresArg: true,
      describe: 'From one look to the next, at least 10ms',
    },
    force: { type: 'boolean', default: false, describe: 'Replace a trace that is already there' },
  },
  run: async (args, io) => {
    const { node, ...timing } = parseAll({
      intervalMs: () => sampleIntervalOf(args.interval),
      durationMs: () => ifGiven(args.duration, (text) => durationOf('--duration', text)) ?? Infinity,
      node: () => onNodeQuestion(args),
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
