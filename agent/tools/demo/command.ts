import { existsSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { type Command, defineCommand } from '#agent/cli/console/command.ts';
import { capacityOf, onNodeParams } from '#agent/cli/parse-params.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import { visible } from '#agent/text/visible.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import { humanBytes } from '#config/numbers/bytes.ts';
import { wrapText } from '../shared/wrap-text.ts';
import { BackupJobSimulation, SETTINGS_FILE } from './backup.ts';
import { BACKUP, DEMO_MEMORY, demoFiles, LEAK, LEAKING_POD, MEMORY_QOS_KUBELET } from './demo-node.ts';
import { type Excerpt, excerptOf } from './excerpt.ts';
import { type FakeNodeInputs, KUBELET_FILE } from './fake-node.ts';
import { buildFakeTree } from './fake-tree-command.ts';
import { lineWrappingIo } from './folded-io.ts';
import { LeakSimulation } from './leak.ts';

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
    summary: 'Show Memory QoS and the eviction of a leaking pod on a fake node',
    positionals: NO_POSITIONALS,
    options: OPTIONS,
    run: ({ dir }, io) => runDemo(runCommand, dir, io),
  });
}

const TMPFS_MAGIC = 0x01021994;
const SETTINGS_HEADER = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
/** The nodeqos.yaml for the leak. It turns tracing on, since the web page draws its chart of the leak from a trace. */
const TRACED = `${SETTINGS_HEADER}trace: {enabled: true}\n`;

/** Runs the demo, and always removes its temporary directory, even after an interrupt. */
async function runDemo(runCommand: RunCommand, kept: string | undefined, io: Io): Promise<ExitStatus> {
  io.signals?.catch();
  const folded = lineWrappingIo(io);
  const directory = temporaryDirectory(io);
  const cleanUp = (): void => {
    rmSync(directory, { recursive: true, force: true });
  };
  // Clean up on exit too, since the finally block does not run if the process exits abruptly, as with `| head`.
  process.once('exit', cleanUp);
  try {
    const root = kept ?? join(directory, 'node');
    const node = buildNode(directory, root, io);
    const config = join(directory, 'nodeqos.yaml');
    writeFileSync(config, TRACED);
    const status = await playScenes({
      runCommand,
      io: folded,
      directory,
      root,
      node,
      config,
      isKept: kept !== undefined,
    });
    // Print through `io` rather than the wrapping Io, so that the commands are not wrapped and can be pasted.
    if (status === EXIT.ok) io.out(`\n${nextSteps(programCommand(io), kept)}`);
    return status;
  } finally {
    cleanUp();
    process.removeListener('exit', cleanUp);
  }
}

/** Builds the fake node in `root`, from input files in `directory`. */
function buildNode(directory: string, root: string, io: Io): FakeNodeInputs {
  for (const [name, text] of demoFiles(LEAKING_POD)) writeFileSync(join(directory, name), text);
  writeFileSync(join(directory, 'kubelet.yaml'), MEMORY_QOS_KUBELET);
  const params = {
    dir: root,
    pods: join(directory, 'pods.json'),
    usage: join(directory, 'usage-calm.json'),
    kubeletConfig: join(directory, 'kubelet.yaml'),
    memoryCapacityBytes: capacityOf(DEMO_MEMORY),
    kernel: '6.1.0',
  };
  return buildFakeTree(params, io);
}

interface Stage {
  readonly runCommand: RunCommand;
  readonly io: Io;
  /** The demo's temporary directory. */
  readonly directory: string;
  /** The directory of the fake node that all scenes but the first use. */
  readonly root: string;
  readonly node: FakeNodeInputs;
  /** The agent's nodeqos.yaml. */
  readonly config: string;
  readonly isKept: boolean;
}

interface Scene extends Excerpt {
  readonly title: string;
  readonly intro: string;
  readonly play: (stage: Stage, scene: Scene) => Promise<void>;
}

const BACKUP_STATUS: Excerpt = {
  argv: ['status'],
  shown: /^(?:Protected|Values cover|Protection|Kept free|Giving up page cache): .*(?:\n {2}.*)*/gm,
};

const SCENES: readonly Scene[] = [
  {
    title: 'Protect a database from a backup',
    intro: `The agent runs with the recommended setup on a node with ${BACKUP.memory}, while a backup reads ${BACKUP.mibPerSecond}Mi a second. The simulated kernel would drop the database's page cache once memory is full, as the multi-generational LRU does. The agent has to find the backup and reclaim from it first.`,
    argv: ['run', '--enforce', '--listen', 'unix:$NODE/agent.sock'],
    shown: /wrote memory\.low of shop\/postgres-0:.*/gm,
    play: playBackup,
  },
  {
    title: "Compute the kubelet's Memory QoS values",
    intro:
      "The other scenes use a larger node, whose KubeletConfiguration sets the policy. memory.min and memory.low protect a container's request from reclaim. memory.high, which throttles it, is request + factor × (limit − request).",
    argv: ['apply', '--dry-run'],
    shown: /^(?: +FILE |ci\/runner|shop\/(?:catalog|postgres)| {2}(?:build|catalog|postgres) ).*/gm,
    play: playPlan,
  },
  {
    title: 'Write them',
    intro: 'Without --dry-run, the values go into the cgroup files.',
    argv: ['apply'],
    shown: /^(?:written +\S+ (?:build|catalog|postgres) |\d+ values written).*/gm,
    play: playCommand,
  },
  {
    title: 'Rank the pods for eviction',
    intro:
      "In the kubelet's order, pods over their request come first: lowest priority, then largest excess. nodeqos spares the others.",
    argv: ['rank'],
    shown: /^(?:EVICT | +[1-4]\. | +no +shop\/(?:postgres|recommender)).*/gm,
    play: playCommand,
  },
  {
    title: 'Stop a memory leak',
    intro: `Now the agent runs, and ${LEAK.pod} begins to leak ${LEAK.mibPerSecond}Mi a second, which moves it to the top of the ranking. At the hard threshold, the agent kills that pod, because no kubelet runs on this node.`,
    argv: ['run', '--enforce', '--listen', 'none'],
    shown: /evict(?:ing|ed) \S+\/.*/gm,
    play: playLeak,
  },
  {
    title: 'Ask what happened',
    intro: 'The pod is gone, but its owner can still find out why.',
    argv: ['explain', LEAK.pod],
    shown: /^(?:\S+ was evicted|What .*| {2}(?:The node|Why this pod|- Find|- If).*(?:\n {4}.*)*)/gm,
    play: playCommand,
  },
  {
    title: 'Restore the old values',
    intro: 'nodeqos records the original value of every file that it writes.',
    argv: ['reset'],
    shown: /^\d+ values restored.*/gm,
    play: playCommand,
  },
];

/** The closing text, with commands to try next. `kept` is the directory given with --dir, in which the fake node remains. */
function nextSteps(program: string, kept: string | undefined): string {
  const node = visible(shellWord(kept ?? 'demo-node'));
  return [
    'To try your own KubeletConfiguration and directory of manifests:',
    `  ${program} fake-tree --dir /dev/shm/node --kubelet-config FILE --pods DIRECTORY`,
    '',
    'To rank the pods of a node of your own, from any machine with kubectl (read-only):',
    `  ${program} rank --from-cluster NODE`,
    '',
    `To explore the fake node, ${kept === undefined ? 'keep it, then ' : ''}open the terminal view or the web page:`,
    ...(kept === undefined ? [`  ${program} demo --dir ${node} > /dev/null`] : []),
    `  ${program} top --root ${node}`,
    `  ${program} view ${node}/var/lib/nodeqos/trace.jsonl \\`,
    `    --kubelet-config ${node}/var/lib/kubelet/config.yaml`,
    '',
  ].join('\n');
}

/** The shell command that starts this program. After `npm start` or `npx`, `nodeqos` is not on the PATH. */
function programCommand({ env }: Io): string {
  const script = process.argv[1] ?? '';
  const isInstalled = (env['PATH'] ?? '')
    .split(':')
    .some((directory) => !directory.endsWith('node_modules/.bin') && existsSync(join(directory, 'nodeqos')));
  if (isInstalled || !basename(script).startsWith('nodeqos')) return 'nodeqos';
  const nearby = relative('.', script);
  if (nearby === 'node_modules/.bin/nodeqos') return 'npx nodeqos';
  const path = visible(shellWord(nearby.startsWith('..') ? script : `./${nearby}`));
  // A package manager's link has no extension and is executable, so it does not need `node` in front.
  return basename(script) === 'nodeqos' ? path : `node ${path}`;
}

/** Each scene is a short introduction and an excerpt from the output of one command. */
async function playScenes(stage: Stage): Promise<ExitStatus> {
  const { io, isKept } = stage;
  const opening =
    'This demo runs nodeqos on two fake nodes. Nothing on your machine is changed. ' +
    'The kernel and the clock are simulated. The output is real, cut to the lines that matter.';
  io.out(`${wrapText(opening, io.columns)}\n`);
  for (const [index, scene] of SCENES.entries()) {
    // Yield to the event loop, so that a pending signal is delivered.
    await setImmediate();
    if (io.signal.aborted) {
      io.err(`\nStopped.${isKept ? '' : ' The fake node is gone.'}\n`);
      return EXIT.no;
    }
    io.out(`\n${heading(`${index + 1}. ${scene.title}`, io)}\n${wrapText(scene.intro, io.columns)}\n\n`);
    await scene.play(stage, scene);
  }
  return EXIT.ok;
}

async function playCommand({ runCommand, io, root }: Stage, scene: Scene): Promise<void> {
  io.out(await excerptOf(io, scene, (inner) => runCommand([...scene.argv, '--root', root], inner)));
}

async function playBackup({ runCommand, io, directory }: Stage, scene: Scene): Promise<void> {
  const settings = `${SETTINGS_HEADER}${recommendedSettings()}\n`;
  const backup = new BackupJobSimulation(directory, settings, io);
  const { root } = backup;
  const cachedBytes = backup.databaseCacheBytes;
  io.out(`${nodeVariable(root)}$ cat $NODE/${SETTINGS_FILE}\n${settings}\n`);
  let status = '';
  // `status` asks the agent, so it has to run before the agent stops.
  const askStatus = async (): Promise<void> => {
    status = await excerptOf(io, BACKUP_STATUS, (inner) => runCommand(['status', '--root', root], inner));
  };
  const log = await excerptOf(io, scene, (inner) => backup.run('enforce', inner, askStatus));
  const kept = `${humanBytes(backup.databaseCacheBytes)} of its ${humanBytes(cachedBytes)}`;
  io.out(`${log}\n${status}\nThe database has kept ${kept} of page cache.\n`);
}

function nodeVariable(root: string): string {
  return `$ NODE=${visible(shellWord(root))}\n`;
}

async function playPlan(stage: Stage, scene: Scene): Promise<void> {
  stage.io.out(`${nodeVariable(stage.root)}$ cat $NODE/${KUBELET_FILE}\n${stage.node.kubeletText ?? ''}\n`);
  await playCommand(stage, scene);
}

async function playLeak({ io, root, node, config }: Stage, scene: Scene): Promise<void> {
  const leak = new LeakSimulation(root, node);
  const params: RunParams = {
    ...onNodeParams({ root, config }),
    mode: 'enforce',
    listen: 'none',
    once: false,
    intervalMs: undefined,
    auditLog: undefined,
    page: undefined,
  };
  io.out(await excerptOf(io, scene, (inner) => leak.run(params, inner)));
  io.out(`\n${leak.runningPods.length} of the ${node.running.length} pods are still running.\n`);
}

/** Prefers a tmpfs: a fake node is thousands of files that need not reach a disk. */
function temporaryDirectory(io: Io): string {
  for (const parent of ['/dev/shm', io.env['XDG_RUNTIME_DIR']]) {
    if (parent !== undefined && isTmpfs(parent)) {
      const directory = tryMkdtemp(parent);
      if (directory !== undefined) return directory;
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
    // The directory is read-only or not permitted, so the caller tries the next one.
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
