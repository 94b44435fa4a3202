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
    summary: "Show the agent's main job on a fake node in a temporary directory",
    positionals: NO_OPTIONS,
    options: NO_OPTIONS,
    run: (_args, io) => runDemo(runCommand, io),
  });
}

/** The pod that the story is about. */
const VICTIM = 'data/nightly-report-q7d2x';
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
  /** A command line whose output is shown. */
  readonly shown?: readonly string[];
  /** A setup command whose output is discarded. */
  readonly before?: readonly string[];
}

/** Each scene is a short introduction and the output of one command. */
async function playScenes(stage: Stage): Promise<ExitStatus> {
  stage.io.out(`${wrapText(BEGINNING, stage.io.columns)}\n\n  $ NODE=${join(stage.directory, 'node')}\n`);
  for (const scene of scenes(stage.directory)) {
    // Lets a pending signal be delivered.
    await setImmediate();
    if (stage.io.signal.aborted) {
      stage.io.err('\nStopped. The fake node is gone.\n');
      return EXIT.no;
    }
    await play(stage, scene);
  }
  stage.io.out(`\n${wrapText(END, stage.io.columns)}\n\n${NEXT_STEPS}\n`);
  return EXIT.ok;
}

async function play(
  { runCommand, io, directory }: Stage,
  { title, intro, before, shown }: Scene,
): Promise<void> {
  io.out(`\n${heading(title, io)}\n${wrapText(intro, io.columns)}\n\n`);
  if (before !== undefined) {
    await expectOk(runCommand, before, quiet(io));
  }
  if (shown !== undefined) {
    io.out(`  $ nodeqos ${shown.join(' ').replaceAll(join(directory, 'node'), '$NODE')}\n\n`);
    await expectOk(runCommand, shown, io);
  }
}

/** A failing command is a bug in the demo, and ends it. */
async function expectOk(runCommand: RunCommand, argv: readonly string[], io: Io): Promise<void> {
  const status = await runCommand(argv, io);
  // A command that was interrupted may end with a status of its own; the story ends at the next scene then.
  if (status !== EXIT.ok && !io.signal.aborted) {
    throw new Failure(status, `the demo ended at "nodeqos ${argv.join(' ')}", which gave status ${status}`);
  }
}

function scenes(directory: string): readonly Scene[] {
  const node = join(directory, 'node');
  const root = ['--root', node];
  const pods = ['--pods', join(node, 'pods.json')];
  const build = (usage: string): readonly string[] => [
    ...['fake-tree', '--dir', node, '--pods', join(directory, 'pods.json'), '--memory-capacity', DEMO_MEMORY],
    ...['--kubelet-config', join(directory, 'kubelet.yaml'), '--usage', join(directory, usage)],
  ];
  return [
    { ...SCENES.check, before: build('usage-calm.json'), shown: ['check', ...root] },
    { ...SCENES.plan, shown: ['plan', ...root, ...pods] },
    { ...SCENES.apply, shown: ['apply', ...root, ...pods] },
    { ...SCENES.again, shown: ['plan', ...root, ...pods, '-o', 'diff', '--check'] },
    { ...SCENES.calm, shown: ['status', ...root, ...pods] },
    { ...SCENES.pressed, before: build('usage-pressed.json'), shown: ['status', ...root, ...pods] },
    { ...SCENES.rank, shown: ['rank', ...root, ...pods] },
    { ...SCENES.explain, shown: ['explain', VICTIM, ...root, ...pods] },
    { ...SCENES.run, shown: ['run', ...root, ...pods, '--once', '--listen', 'none'] },
    { ...SCENES.reset, shown: ['reset', ...root] },
  ];
}

const SCENES = {
  check: {
    title: '1. A node',
    intro:
      'This builds a node that does not exist: a tree with the cgroup and /proc files of a Linux 6.1 ' +
      'machine with 8Gi of memory, running fifteen pods. Nothing on your machine is touched. The kubelet of ' +
      'that node was given a configuration. Is it valid, and what does it mean?',
  },
  plan: {
    title: '2. What Memory QoS would write',
    intro:
      'From requests and limits follow memory.min, memory.low and memory.high of each cgroup. Planning ' +
      'writes nothing; each value comes with the formula that made it.',
  },
  apply: {
    title: '3. Write it',
    intro: 'Applying is an explicit order. Old values go into a journal first, so that they can come back.',
  },
  again: {
    title: '4. Plan again',
    intro:
      'A second plan finds nothing to write: as a diff it is empty, and --check, which would give status 1 ' +
      'otherwise, gives 0.',
  },
  calm: {
    title: '5. Evening: the node is healthy',
    intro: 'Eviction is driven by signals. Available memory is far above both thresholds.',
  },
  pressed: {
    title: '6. Night: memory runs short',
    intro:
      'The nightly report has started, somebody left a notebook running, and a Spark executor grows. ' +
      'Available memory falls below the hard threshold.',
  },
  rank: {
    title: '7. Which pods would be evicted',
    intro:
      'First those that use more than they requested, lowest priority first. Critical and ' +
      'static pods are skipped. Each pod has its reason.',
  },
  explain: {
    title: '8. Why that one',
    intro: 'All that is known of the first candidate, in sentences.',
  },
  run: {
    title: '9. The agent runs one tick',
    intro:
      'What a person typed so far, the agent does by itself, once a second and faster while memory runs ' +
      'out. Without --enforce it is in dry-run, so here it only logs what it would do.',
  },
  reset: {
    title: '10. Restore the old values',
    intro: 'The journal knows what every file held before. After this the node is as it was found.',
  },
} as const;

const BEGINNING =
  'One evening and one night of a node that does not exist, shown by the commands that you would type.';

const END =
  'That was all on a fake node, which is gone now. On a real one the same commands work without --root. ' +
  'Nothing is written before you say apply, and the agent acts on nothing before you say --enforce. ' +
  'To read one of your own nodes, from any machine with kubectl:';

const NEXT_STEPS = '  nodeqos plan --from-cluster NODE\n  nodeqos rank --from-cluster NODE';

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

/** The same Io with stdout discarded. */
function quiet(io: Io): Io {
  return {
    out: () => undefined,
    err: io.err.bind(io),
    warn: io.warn.bind(io),
    isTerminal: false,
    columns: io.columns,
    env: io.env,
    signal: io.signal,
  };
}
