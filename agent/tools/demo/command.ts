import { existsSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { type Command, defineCommand } from '../../cli/console/command.ts';
import { foldedIo, wrapText } from '../../cli/console/wrap.ts';
import type { ExitStatus } from '../../exit.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { Io } from '../../io.ts';
import { shellWord } from '../../text/shell-word.ts';
import { visible } from '../../text/visible.ts';
import { DEMO_MEMORY, demoFiles } from './demo-node.ts';

/** Runs one nodeqos command line; `argv` is what follows `nodeqos`. */
export type RunCommand = (argv: readonly string[], io: Io) => Promise<ExitStatus>;

const NO_POSITIONALS = {} as const;
const OPTIONS = {
  dir: {
    type: 'string',
    requiresArg: true,
    describe: 'Keep the fake node in this directory, for top and view',
  },
} as const;

/** `nodeqos demo` narrates a sequence of real commands, which it runs through `runCommand`. */
export function demoCommand(runCommand: RunCommand): Command<typeof OPTIONS, typeof NO_POSITIONALS> {
  return defineCommand({
    signature: 'demo',
    summary: 'Show the profile protect at work on a fake node in a temporary directory',
    positionals: NO_POSITIONALS,
    options: OPTIONS,
    run: ({ dir }, io) => runDemo(runCommand, dir, io),
  });
}

const TMPFS_MAGIC = 0x01021994;

/** Cleans up whatever happens, an interrupt included. */
async function runDemo(runCommand: RunCommand, kept: string | undefined, io: Io): Promise<ExitStatus> {
  io.signals?.catch();
  const folded = foldedIo(io);
  const directory = temporaryDirectory(io);
  const cleanUp = (): void => {
    rmSync(directory, { recursive: true, force: true });
  };
  // If the process exits at once (`| head`), the finally block does not run.
  process.once('exit', cleanUp);
  try {
    for (const [name, text] of demoFiles()) {
      writeFileSync(join(directory, name), text);
    }
    const status = await playScenes({ runCommand, io: folded, directory, kept });
    // Not folded, so that each command can be pasted.
    if (status === EXIT.ok) io.out(`\n${nextSteps(programCommand(io), kept)}`);
    return status;
  } finally {
    cleanUp();
    process.removeListener('exit', cleanUp);
  }
}

interface Stage {
  readonly runCommand: RunCommand;
  readonly io: Io;
  readonly directory: string;
  /** Where the fake node is built if it is to stay. */
  readonly kept: string | undefined;
}

interface Scene {
  readonly title: string;
  readonly intro: string;
  /** The file with what the pods use from this scene on. */
  readonly usage?: string;
  /** The command line, without `--root`. */
  readonly argv: readonly string[];
  /** The parts of its output that are shown. */
  readonly shown: RegExp;
}

const PROTECT = ['--profile', 'protect'];
const THROTTLE = [...PROTECT, '--throttling-factor', '0.9'];
const ONE_TICK = ['run', ...THROTTLE, '--once', '--listen', 'none'];

const SCENES: readonly Scene[] = [
  {
    title: 'Evening: what is at risk?',
    intro: "The catalog's heap has grown close to its limit.",
    usage: 'usage-evening.json',
    argv: ['advise', ...PROTECT],
    shown: /^HIGH .*catalog.*(?:\n .*)*/gm,
  },
  {
    title: 'See what would change',
    intro: 'Requests get protection, and with a factor memory.high throttles early. A plan writes nothing.',
    argv: ['plan', ...THROTTLE],
    shown:
      /^(?: +FILE |shop\/(?:catalog|postgres)| {2}(?:catalog|postgres) |.* at once:|.* would stall:).*/gm,
  },
  {
    title: 'Protect, and hurt nobody',
    intro: 'The database gets its protection. The catalog would stall, so it gets a higher memory.high.',
    argv: [...ONE_TICK, '--enforce'],
    shown: /wrote memory\.(?:low of shop\/postgres-0:|high of shop\/catalog.*: max ->).*/gm,
  },
  {
    title: 'A build fills the page cache',
    intro: 'The kubelet would evict below 400Mi. nodeqos knows that the kernel can reclaim the cache.',
    argv: ['status', ...PROTECT],
    shown: /^(?:Conditions|Memory available|Honest availability).*/gm,
  },
  {
    title: 'Night: memory really runs short',
    intro: 'Batch jobs have outgrown their requests. They go first; pods within theirs are never evicted.',
    usage: 'usage-pressed.json',
    argv: ['rank', ...PROTECT],
    shown: /^(?:EVICT | +[12]\. ).*|^Now that .*(?:\n .*)*/gm,
  },
  {
    title: 'Restore the old values',
    intro: 'A journal knows what every file held before.',
    argv: ['reset'],
    shown: /^\d+ values restored.*/gm,
  },
];

const BEGINNING =
  'One night on a fake node with 8Gi of memory and fifteen pods. Nothing on your machine is touched. ' +
  'These are real commands, with their output cut to the lines that matter.';

/** What to try next. `kept` is the directory of a fake node that stays. */
function nextSteps(program: string, kept: string | undefined): string {
  const node = visible(shellWord(kept ?? 'demo-node'));
  return [
    'To ask a node of your own, from any machine with kubectl (it only reads):',
    `  ${program} advise --from-cluster NODE`,
    '',
    `To look around this one, ${kept === undefined ? 'keep it, then ' : ''}open the terminal view or the web page:`,
    ...(kept === undefined ? [`  ${program} demo --dir ${node} > /dev/null`] : []),
    `  ${program} top --profile protect --root ${node}`,
    `  ${program} view --profile protect ${node}`,
    '',
  ].join('\n');
}

/** How to start this program from a shell. After `npm start` or `npx` it is not on the PATH. */
function programCommand({ env }: Io): string {
  const script = process.argv[1] ?? '';
  const isInstalled = (env['PATH'] ?? '')
    .split(':')
    .some((directory) => !directory.endsWith('node_modules/.bin') && existsSync(join(directory, 'nodeqos')));
  return isInstalled || !basename(script).startsWith('nodeqos')
    ? 'nodeqos'
    : `node ${visible(shellWord(script))}`;
}

/** Each scene is a short introduction and an excerpt from the output of one command. */
async function playScenes(stage: Stage): Promise<ExitStatus> {
  const { io, kept } = stage;
  io.out(`${wrapText(BEGINNING, io.columns)}\n\n$ NODE=${visible(shellWord(nodeOf(stage)))}\n`);
  for (const [index, scene] of SCENES.entries()) {
    // Lets a pending signal be delivered.
    await setImmediate();
    if (io.signal.aborted) {
      io.err(`\nStopped.${kept === undefined ? ' The fake node is gone.' : ''}\n`);
      return EXIT.no;
    }
    io.out(`\n${heading(`${index + 1}. ${scene.title}`, io)}\n${wrapText(scene.intro, io.columns)}\n\n`);
    await play(stage, scene);
  }
  return EXIT.ok;
}

function nodeOf({ kept, directory }: Stage): string {
  return kept ?? join(directory, 'node');
}

async function play(stage: Stage, { usage, argv, shown }: Scene): Promise<void> {
  const path = (name: string): string => join(stage.directory, name);
  if (usage !== undefined) {
    await outputOf(stage, [
      ...['fake-tree', '--dir', nodeOf(stage), '--pods', path('pods.json'), '--memory-capacity', DEMO_MEMORY],
      ...['--kubelet-config', path('kubelet.yaml'), '--usage', path(usage)],
    ]);
  }
  stage.io.out(`$ nodeqos ${argv.join(' ')} --root $NODE\n`);
  const output = await outputOf(stage, [...argv, '--root', nodeOf(stage)]);
  for (const [part] of output.matchAll(shown)) stage.io.out(`${part}\n`);
}

/** All that a command prints. One that fails is a bug in the demo, and ends it. */
async function outputOf({ runCommand, io }: Stage, argv: readonly string[]): Promise<string> {
  let output = '';
  const collect = (text: string): void => {
    output += text;
  };
  const warn = (message: string): void => {
    collect(`warning: ${message}\n`);
  };
  const { columns, env, signal } = io;
  const status = await runCommand(argv, {
    out: collect,
    err: collect,
    warn,
    isTerminal: false,
    columns,
    env,
    signal,
  });
  // A command that was interrupted may end with a status of its own; the story ends at the next scene then.
  if (status === EXIT.ok || signal.aborted) return output;
  io.err(output);
  throw new Failure(status, `the demo ended at "nodeqos ${argv.join(' ')}", which gave status ${status}`);
}

/** Prefers a tmpfs: a fake node is thousands of files that need not reach a disk. */
function temporaryDirectory(io: Io): string {
  for (const parent of ['/dev/shm', io.env['XDG_RUNTIME_DIR']]) {
    if (parent !== undefined && isTmpfs(parent)) {
      const directory = tryMkdtemp(parent);
      if (directory !== undefined) {
        return directory;
      }
    }
  }
  const directory = tryMkdtemp(tmpdir());
  if (directory === undefined) {
    throw new Failure(
      EXIT.ioError,
      `${tmpdir()}: cannot create a directory there; set TMPDIR to a writable directory`,
    );
  }
  return directory;
}

function tryMkdtemp(parent: string): string | undefined {
  try {
    return mkdtempSync(join(parent, 'nodeqos-demo-'));
  } catch {
    // Read-only or not permitted: the next location is tried.
    return undefined;
  }
}

function isTmpfs(parent: string): boolean {
  try {
    return statfsSync(parent).type === TMPFS_MAGIC;
  } catch {
    return false;
  }
}

function heading(title: string, io: Io): string {
  const line = `${title}\n${'-'.repeat(title.length)}`;
  const inColour = io.isTerminal && (io.env['NO_COLOR'] ?? '') === '';
  return inColour ? `\u001b[1m${line}\u001b[0m` : line;
}
