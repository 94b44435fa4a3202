import { parseDuration } from '../../../config/numbers/duration.ts';
import { type Recorder, recorder } from '../../assembly/commands/record.ts';
import { TraceFileWriter } from '../../capture/trace-file-writer.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import type { InputArguments } from '../../inputs/machine.ts';
import { type Io, interruptibly } from '../../io.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import { type TraceLine, traceLine } from '../../report/trace/trace-line.ts';
import { counted } from '../../text/human.ts';
import { defineCommand } from '../console/command.ts';
import { SEEN_NODE_OPTIONS, STATS_OPTIONS } from '../options.ts';

interface RecordArguments extends Omit<InputArguments, 'offline'> {
  readonly out: string;
  readonly duration?: string | undefined;
  readonly interval: string;
  readonly force: boolean;
}

/** More often than this nothing on a node changes, and looking is all that would happen. */
const SHORTEST_INTERVAL_MS = 10;

export const recordCommand = defineCommand({
  signature: 'record',
  summary: 'Write down what evictions are decided by, look by look, for replay',
  positionals: {},
  options: {
    ...SEEN_NODE_OPTIONS,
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
  run: recordTrace,
});

/** Says how many observations were written. An interruption ends the trace after a whole line, and well. */
async function recordTrace(args: RecordArguments, io: Io): Promise<ExitStatus> {
  const intervalMs = durationOf('--interval', args.interval);
  if (intervalMs < SHORTEST_INTERVAL_MS) {
    throw new Failure(EXIT.usage, `--interval ${args.interval}: give 10ms or more`);
  }
  const durationMs =
    args.duration === undefined ? Number.POSITIVE_INFINITY : durationOf('--duration', args.duration);
  const node = await recorder(args, io, monotonicMs());
  try {
    const lines = await recordInto(args, node, { intervalMs, durationMs, io });
    io.err(`${args.out}: ${counted(BigInt(lines), 'observation', 'observations')}\n`);
    return EXIT.ok;
  } finally {
    node.close();
  }
}

/** Gives how many observations were written. */
async function recordInto({ out, force }: RecordArguments, node: Recorder, pace: Pace): Promise<number> {
  const file = TraceFileWriter.open(out, force);
  try {
    await recordUntil(node, file, pace);
    return file.lines;
  } finally {
    file.close();
  }
}

interface Pace {
  readonly intervalMs: number;
  readonly durationMs: number;
  readonly io: Io;
}

/** Looks at once and then at every full interval; a look that takes longer makes the next ones fall out, not pile up. */
async function recordUntil(
  node: Recorder,
  file: TraceFileWriter,
  { intervalMs, durationMs, io }: Pace,
): Promise<void> {
  const { signal } = io;
  io.signals?.catch();
  const startMs = monotonicMs();
  let before: TraceLine | undefined;
  for (let atMs = startMs; !signal.aborted; atMs = monotonicMs()) {
    const observation = await interruptibly(io, () => node.look(atMs));
    // Before the line is written, so that it is written whole.
    io.signals?.catch();
    if (observation !== undefined) {
      const line = traceLine(observation, before);
      await file.append(line.text);
      before = line;
    }
    const sinceMs = monotonicMs() - startMs;
    const nextMs = (Math.floor(sinceMs / intervalMs) + 1) * intervalMs;
    if (nextMs >= durationMs) return;
    await systemClock.sleep(nextMs - sinceMs, signal);
  }
}

/** Whole milliseconds since the machine started. */
function monotonicMs(): number {
  return Math.floor(systemClock.nowMs());
}

/** Milliseconds of an option. Throws Failure 64. */
function durationOf(option: string, text: string): number {
  const duration = parseDuration(text);
  if (!duration.ok) throw new Failure(EXIT.usage, `${option}: ${duration.message}`);
  if (duration.value < 0)
    throw new Failure(EXIT.usage, `${option} ${text}: give a time that is not negative`);
  return duration.value;
}
