import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS } from '#agent/cli/options.ts';
import { ifGiven, intervalOf, parseAll } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { AGENT_ADDRESS_OPTIONS, nodeParams, STATS_OPTIONS } from '../shared/options.ts';
import { keepRefreshing } from './refresh.ts';
import { jsonLines, statusTables } from './stream.ts';

const MIN_INTERVAL_MS = 100;

export const topCommand = defineCommand({
  signature: 'top',
  summary: 'Watch a node live: its signals, and which pod is evicted next and why',
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...STATS_OPTIONS,
    ...AGENT_ADDRESS_OPTIONS,
    interval: {
      type: 'string',
      default: '1s',
      requiresArg: true,
      describe: 'Refresh interval, 100ms to 1h',
    },
    count: { type: 'string', requiresArg: true, describe: 'Exit after this many refreshes' },
    output: {
      alias: 'o',
      choices: ['table', 'jsonl'],
      requiresArg: true,
      describe: 'Output format; jsonl is one status per refresh [default: table on a terminal, else jsonl]',
    },
  },
  run: async (args, io) => {
    const { params, ...schedule } = parseAll({
      intervalMs: () => intervalOf(args.interval, MIN_INTERVAL_MS),
      count: () => ifGiven(args.count, countOf) ?? Infinity,
      params: () => ({ ...nodeParams(args), listen: args.listen }),
    });
    const format = args.output ?? (io.isTerminal ? 'table' : 'jsonl');
    if (format === 'jsonl' && (args.output ?? args.count) === undefined)
      io.warn(
        'there is no terminal, so this prints JSON until it is stopped; use kubectl exec -it, or nodeqos status',
      );
    if (format === 'table' && io.isTerminal && io.env['TERM'] !== 'dumb') {
      const { showOverviews } = await import('./interactive.ts');
      await showOverviews(params, schedule, io);
    } else {
      const display = format === 'table' ? statusTables(params, io, args.interval) : jsonLines(params, io);
      await keepRefreshing(display, schedule, io);
    }
    return EXIT.ok;
  },
});

function countOf(text: string): number {
  if (/^[1-9][0-9]{0,8}$/.test(text)) return Number(text);
  throw new Failure(EXIT.usage, `--count ${text}: give a whole number from 1`);
}
