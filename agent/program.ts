import { type AnyCommand, commandName } from './cli/console/command.ts';
import { LateWarnings, printDiagnostic } from './cli/console/late-warnings.ts';
import { warningOnlyAbout } from './cli/console/relevant-warnings.ts';
import { optimiseOnlyHotCode } from './cli/console/short-process.ts';
import type { Invocation } from './cli/parser.ts';
import { EXIT, type ExitStatus, Failure } from './exit.ts';
import type { Io } from './io.ts';
import { VERSION } from './version.ts';

/** Every command, in the order of the reference. Each is imported on demand, so that running one does not load the others. */
const COMMANDS = new Map<string, () => Promise<AnyCommand>>([
  ['doctor', async () => (await import('./tools/doctor/command.ts')).doctorCommand],
  ['check', async () => (await import('./tools/check/command.ts')).checkCommand],
  ['qos', async () => (await import('./tools/limits/qos-command.ts')).qosCommand],
  ['plan', async () => (await import('./tools/limits/plan-command.ts')).planCommand],
  ['apply', async () => (await import('./tools/limits/apply-command.ts')).applyCommand],
  ['reset', async () => (await import('./tools/limits/reset-command.ts')).resetCommand],
  ['unmark', async () => (await import('./tools/limits/unmark-command.ts')).unmarkCommand],
  ['rank', async () => (await import('./tools/inspect/rank/command.ts')).rankCommand],
  ['run', async () => (await import('./cli/run.ts')).runCommand],
  ['status', async () => (await import('./tools/inspect/status/command.ts')).statusCommand],
  ['top', async () => (await import('./tools/top/command.ts')).topCommand],
  ['explain', async () => (await import('./tools/inspect/explain/command.ts')).explainCommand],
  ['advise', async () => (await import('./tools/advise/command.ts')).adviseCommand],
  ['trial', async () => (await import('./tools/trial/command.ts')).trialCommand],
  ['fleet', async () => (await import('./tools/inspect/fleet/command.ts')).fleetCommand],
  ['record', async () => (await import('./tools/capture/record/command.ts')).recordCommand],
  ['replay', async () => (await import('./tools/capture/replay/command.ts')).replayCommand],
  ['view', async () => (await import('./tools/page/command.ts')).viewCommand],
  ['preempt', async () => (await import('./tools/whatif/preempt/command.ts')).preemptCommand],
  ['taints', async () => (await import('./tools/whatif/taints/command.ts')).taintsCommand],
  ['admit', async () => (await import('./tools/whatif/admit/command.ts')).admitCommand],
  ['capture', async () => (await import('./tools/capture/command.ts')).captureCommand],
  ['fake-tree', async () => (await import('./tools/demo/fake-tree-command.ts')).fakeTreeCommand],
  // These two need the other commands, which are passed in to avoid an import cycle.
  ['demo', async () => (await import('./tools/demo/command.ts')).demoCommand(runProgram)],
  ['completion', async () => (await import('./tools/completion/command.ts')).completionCommand(allCommands)],
]);

/** Long-running commands. Their warnings are printed at once, since there is no final answer to print them after. */
const ONGOING: readonly string[] = ['run', 'top', 'record', 'view', 'demo'];
/** Commands that may compute for seconds, and so keep V8's default optimisation. */
const CPU_BOUND: readonly string[] = ['replay', 'preempt', 'fleet', 'advise'];

/**
 * Runs one command line and returns its exit status (exit.ts). A Failure is printed on stderr; any other
 * exception is a bug and exits with 70.
 */
export async function runProgram(argv: readonly string[], io: Io): Promise<ExitStatus> {
  const warnings = new LateWarnings(io);
  try {
    return await dispatch(argv, io, warnings);
  } catch (error) {
    // Outside a terminal, print the warnings first: scripts and log viewers take the last line for the error, while people read from
    // the top.
    if (io.isErrTerminal !== true) warnings.flush();
    if (error instanceof Failure) {
      for (const line of error.details) printDiagnostic(io, line);
      printDiagnostic(io, `nodeqos: ${error.message}`);
      return error.status;
    }
    io.err(`nodeqos: internal error, please report it: ${describeBug(error, io)}\n`);
    return EXIT.bug;
  } finally {
    warnings.flush();
  }
}

async function dispatch(argv: readonly string[], io: Io, warnings: LateWarnings): Promise<ExitStatus> {
  const [first = ''] = argv;
  if (first === 'help') return await dispatch([...argv.slice(1), '--help'], io, warnings);
  if (first === '--version' && argv.length === 1) {
    io.out(`${VERSION}\n`);
    return EXIT.ok;
  }
  const invocation = await parse(argv, io);
  if (invocation === undefined) return EXIT.ok;
  const { command, args } = invocation;
  const isOngoing = ONGOING.includes(commandName(command)) || args['watch'] === true;
  const isShort = !isOngoing && !CPU_BOUND.includes(commandName(command));
  if (isShort && io.signals !== undefined) optimiseOnlyHotCode();
  const ownIo = isOngoing ? io : warnings.bufferingIo();
  const { subjects } = command;
  return await command.run(args as never, subjects === undefined ? ownIo : warningOnlyAbout(subjects, ownIo));
}

/** Parses the command line. This is a separate function so that the parser can be garbage-collected while the command runs. */
async function parse(argv: readonly string[], io: Io): Promise<Invocation | undefined> {
  const { parseArguments } = await import('./cli/parser.ts');
  // Load only the named command. The overview, a mistyped command, and options before the command need all of them.
  const load = COMMANDS.get(argv[0] ?? '');
  return await parseArguments(argv, load === undefined ? await allCommands() : [await load()], io);
}

/** Loads every command. */
export async function allCommands(): Promise<readonly AnyCommand[]> {
  return await Promise.all([...COMMANDS.values()].map((load) => load()));
}

function describeBug(error: unknown, io: Io): string {
  if (!(error instanceof Error)) return String(error);
  return io.env['NODEQOS_DEBUG'] === undefined
    ? `${error.name}: ${error.message} (NODEQOS_DEBUG=1 shows where)`
    : (error.stack ?? error.message);
}
