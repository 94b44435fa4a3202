import { mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { ExitStatus } from '../exit.ts';
import { EXIT, Failure } from '../exit.ts';
import { DEMO_MEMORY, demoFiles } from '../fake/demo-node.ts';
import type { Io } from '../io.ts';
import { type Command, defineCommand } from './console/command.ts';
import { foldedIo, wrapText } from './console/wrap.ts';

/** Runs one nodeqos command line; `argv` is what follows `nodeqos`. */
export type RunCommand = (argv: readonly string[], io: Io) => Promise<ExitStatus>;

const NO_OPTIONS = {} as const;

/** `nodeqos demo` narrates a sequence of real commands, which it runs through `runCommand`. */
export function demoCommand(runCommand: RunCommand): Command<typeof NO_OPTIONS, typeof NO_OPTIONS> {
  return defineCommand({
    signature: 'demo',
    summary: 'Show the profile protect at work on a fake node in a temporary directory',
    positionals: NO_OPTIONS,
    options: NO_OPTIONS,
    run: (_args, io) => runDemo(runCommand, io),
  });
}

const LOG_TIME = /^\d{4}-\S+Z /;
const TMPFS_MAGIC = 0x01021994;

/** Cleans up whatever happens, an interrupt included. */
async function runDemo(runCommand: RunCommand, io: Io): Promise<ExitStatus> {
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
    return await playScenes({ runCommand, io: folded, directory });
  } finally {
    cleanUp();
    process.removeListener('exit', cleanUp);
  }
}

interface Stage {
  readonly runCommand: RunCommand;
  readonly io: Io;
  readonly directory: string;
}

interface Scene {
  readonly title: string;
  readonly intro: string;
  /** The file with what the pods use from this scene on. */
  readonly usage?: string;
  /** The command line, without `--root`. */
  readonly argv: readonly string[];
  /** The lines of its output that are shown. */
  readonly shown: RegExp;
}

const PROTECT = ['--profile', 'protect'];
const ONE_TICK = ['run', ...PROTECT, '--once', '--listen', 'none'];

const SCENES: readonly Scene[] = [
  {
    title: 'See it beforehand',
    intro:
      'The profile protects what a pod requests with memory.min or memory.low, and sets a memory.high below its limit. ' +
      'A plan writes nothing, and says whom that would throttle.',
    usage: 'usage-evening.json',
    argv: ['plan', ...PROTECT],
    shown: /^ +FILE |^shop\/(catalog|postgres)|^ {2}(catalog|postgres) |throttled at once|would stall:/,
  },
  {
    title: 'Protect, and hurt nobody',
    intro:
      'The database gets its protection. The catalog would hang under its memory.high, so it gets a higher one. ' +
      'When the agent stops, here after one tick, protection stays and no throttle is left behind.',
    argv: [...ONE_TICK, '--enforce'],
    shown: /wrote memory\.(min of shop\/postgres-0,|high of shop\/catalog)/,
  },
  {
    title: 'Page cache is no shortage',
    intro:
      'A build has filled the node with page cache. The kubelet counts it as used, and would evict below 400Mi. ' +
      'The profile knows that the kernel can reclaim it.',
    argv: ['status', ...PROTECT],
    shown: /^(Conditions|Memory available|Honest availability)/,
  },
  {
    title: 'At night, memory really runs short',
    intro: 'Pods over their requests go first, by priority. Those within their requests are never evicted.',
    usage: 'usage-pressed.json',
    argv: ['rank', ...PROTECT],
    shown: /^EVICT |^ +[12]\. |^ +no +shop\/postgres/,
  },
  {
    title: 'The agent says why',
    intro: 'Without --enforce it only logs what it would do.',
    argv: ONE_TICK,
    shown: /would evict/,
  },
  {
    title: 'Restore the old values',
    intro: 'A journal knows what every file held before.',
    argv: ['reset'],
    shown: /^\d+ values restored/,
  },
];

const BEGINNING =
  'The profile protect at work on a fake node with 8Gi of memory and fifteen pods. Nothing on your machine is ' +
  'touched. These are real commands, with their output cut to the lines that matter.';

const END =
  'On a real node the same commands work without --root, and nothing is written before you say apply or --enforce. ' +
  'To read one of your own nodes, from any machine with kubectl:';

const NEXT_STEPS = '  nodeqos plan --profile protect --from-cluster NODE';

/** Each scene is a short introduction and an excerpt from the output of one command. */
async function playScenes(stage: Stage): Promise<ExitStatus> {
  const { io, directory } = stage;
  io.out(`${wrapText(BEGINNING, io.columns)}\n\n  $ NODE=${join(directory, 'node')}\n`);
  for (const [index, scene] of SCENES.entries()) {
    // Lets a pending signal be delivered.
    await setImmediate();
    if (io.signal.aborted) {
      io.err('\nStopped. The fake node is gone.\n');
      return EXIT.no;
    }
    io.out(`\n${heading(`${index + 1}. ${scene.title}`, io)}\n${wrapText(scene.intro, io.columns)}\n\n`);
    await play(stage, scene);
  }
  io.out(`\n${wrapText(END, io.columns)}\n\n${NEXT_STEPS}\n`);
  return EXIT.ok;
}

async function play(stage: Stage, { usage, argv, shown }: Scene): Promise<void> {
  const path = (name: string): string => join(stage.directory, name);
  if (usage !== undefined) {
    await outputOf(stage, [
      ...['fake-tree', '--dir', path('node'), '--pods', path('pods.json'), '--memory-capacity', DEMO_MEMORY],
      ...['--kubelet-config', path('kubelet.yaml'), '--usage', path(usage)],
    ]);
  }
  stage.io.out(`  $ nodeqos ${argv.join(' ')} --root $NODE\n\n`);
  const lines = (await outputOf(stage, [...argv, '--root', path('node')])).split('\n');
  for (const line of lines.filter((one) => shown.test(one))) stage.io.out(`${line.replace(LOG_TIME, '')}\n`);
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
