import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { MIB, MOUNT, numberIn, until } from './machine.ts';

/** Joins a cgroup before it becomes what it is to be, so that all of its memory is charged there. */
const JOIN = 'echo $$ >"$1/cgroup.procs"; echo 500 >/proc/self/oom_score_adj; shift; exec "$@"';

/**
 * For each line `MIB PAUSE_SECONDS` takes that much more, pausing after each MiB, and says when it has it; one process, without
 * children. It calls mmap (9) with MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, which is ten times as fast in these machines as
 * touching each page. The steps are small because memory.high throttles when a system call returns.
 */
const HOG = `$| = 1; print "ready\\n";
while (<STDIN>) {
  ($mib, $pause) = split;
  for (1 .. $mib) {
    for (1 .. 4) { syscall(9, 0, ${MIB / 4}, 3, 0x8022, -1, 0) != -1 or die "mmap: $!" }
    select(undef, undef, undef, $pause) if $pause;
  }
  $held += $mib; print "has $held\\n";
}`;

/** Slow enough that the agent does not cut a grace period short for fear that memory runs out. */
const LEAK_MIB_PER_SECOND = 40;

/** A first process that says that it was asked to end, and ends then with its child. */
const POLITE = 'trap "echo asked; kill \$!; wait; exit 0" TERM; exec 3<&0; perl -e "$0" <&3 & wait; wait';

/** Forks for as long as it runs, and goes on where it cannot. */
const BOMB = 'BEGIN { while (1) system("sleep 1000 &") }';

/** A process of a test in a cgroup. */
export class Workload {
  readonly child: ChildProcess;
  #said = '';
  #hasMib = 0;

  constructor(cgroup: string, command: readonly string[], isHeard = true) {
    const args = ['-c', JOIN, 'sh', `${MOUNT}/${cgroup}`, ...command];
    this.child = spawn('/bin/sh', args, { stdio: ['pipe', isHeard ? 'pipe' : 'ignore', 'inherit'] });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.#said += text;
    });
    // One that is killed closes its pipe while a line may be on its way.
    this.child.stdin?.on('error', () => undefined);
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** The signal that ended it; null where it runs or ended by itself. */
  get endedBy(): NodeJS.Signals | null {
    return this.child.signalCode;
  }

  says(text: string): boolean {
    return this.#said.includes(text);
  }

  /** Orders memory, and does not wait until it is there. */
  order(mib: number, mibPerSecond = LEAK_MIB_PER_SECOND): void {
    this.#hasMib += mib;
    this.child.stdin?.write(`${mib} ${1 / mibPerSecond}\n`);
  }

  /** Takes memory and waits until it is there. */
  async grow(mib: number): Promise<void> {
    this.order(mib, Number.POSITIVE_INFINITY);
    const all = `has ${this.#hasMib}\n`;
    await until(() => this.says(all) || !this.isRunning, `a process that ${all.trim()} MiB`);
    if (!this.isRunning)
      throw new Error(`the process ended (${this.endedBy}) before it had ${this.#hasMib} MiB`);
  }

  async ended(): Promise<void> {
    if (this.isRunning) await once(this.child, 'exit');
  }
}

/** Page cache is charged to its first reader. Without this, a pod's usage would depend on which cases ran before. */
export function cacheHogProgram(): void {
  spawnSync('perl', ['-e', HOG], { stdio: 'ignore' });
}

/** A process that holds memory of its own, and takes more when it is told. */
export async function hog(cgroup: string, mib: number): Promise<Workload> {
  return await startedHog(new Workload(cgroup, ['perl', '-e', HOG]), mib);
}

/** The same, deaf to SIGTERM. */
export async function deafHog(cgroup: string, mib: number): Promise<Workload> {
  const command = ['sh', '-c', 'trap "" TERM; exec "$@"', 'sh', 'perl', '-e', HOG];
  return await startedHog(new Workload(cgroup, command), mib);
}

/** The same, and says `asked` when it gets SIGTERM. */
export async function politeHog(cgroup: string, mib: number): Promise<Workload> {
  return await startedHog(new Workload(cgroup, ['sh', '-c', POLITE, HOG]), mib);
}

async function startedHog(process: Workload, mib: number): Promise<Workload> {
  await until(() => process.says('ready') || !process.isRunning, 'a process that is ready');
  if (mib > 0) await process.grow(mib);
  return process;
}

/** A process that forks without end; pids.max of the cgroup is what holds it. */
export function forkBomb(cgroup: string): Workload {
  return new Workload(cgroup, ['awk', BOMB]);
}

let files = 0;

/** A file that is all holes: it takes no room on the disk, and as much page cache as any other when it is read. */
function sparseFile(mib: number): string {
  files += 1;
  const path = `/data/sparse-${files}`;
  writeFileSync(path, '');
  truncateSync(path, mib * MIB);
  return path;
}

/** Removes the files that were read, and their page cache with them. */
export function removeFiles(): void {
  for (const file of readdirSync('/data')) rmSync(`/data/${file}`, { recursive: true, force: true });
}

/** A process that fills page cache that is charged to a cgroup. */
export function startReading(cgroup: string, mib: number): Workload {
  return new Workload(cgroup, ['cat', sparseFile(mib)], false);
}

/** The same, and waits until it is there. */
export async function readFileIn(cgroup: string, mib: number): Promise<Workload> {
  const reader = startReading(cgroup, mib);
  await reader.ended();
  return reader;
}

/** The same, and reads it again, so that the kernel takes it for used. */
export async function readFileAgain(cgroup: string, mib: number): Promise<void> {
  const path = sparseFile(mib);
  for (let round = 0; round < 3; round += 1) await new Workload(cgroup, ['cat', path], false).ended();
}

/** Goes round a file in steps of 4 MiB, reads each twice with sendfile (40), and pauses. */
const FLOOD = `($path, $size, $rounds, $pause) = @ARGV; open(FILE, "<", $path); open(SINK, ">", "/dev/null");
for ($at = 0; $at < $rounds * $size; $at += 4) {
  for (1 .. 2) { $offset = pack("q", $at % $size * ${MIB}); syscall(40, fileno(SINK), fileno(FILE), $offset, ${4 * MIB}) > 0 or die "sendfile: $!" }
  select(undef, undef, undef, $pause);
}`;

/** Reads a new file into a cgroup's page cache again and again, at no more than this pace. */
export async function floodCache(
  cgroup: string,
  { fileMib, rounds, mibPerSecond }: Readonly<Record<'fileMib' | 'rounds' | 'mibPerSecond', number>>,
): Promise<void> {
  const args = [sparseFile(fileMib), fileMib, rounds, 4 / mibPerSecond].map(String);
  const flood = new Workload(cgroup, ['perl', '-e', FLOOD, ...args]);
  await flood.ended();
  if (flood.child.exitCode !== 0)
    throw new Error(`the flood failed (${flood.endedBy ?? flood.child.exitCode})`);
}

/** A process that reads new data as fast as it can, until it is killed. */
export function startStream(cgroup: string): Workload {
  const fileMib = 1_000_000;
  return new Workload(cgroup, ['perl', '-e', FLOOD, sparseFile(fileMib), String(fileMib), '1', '0']);
}

/** Maps a file as a program's code (mmap with PROT_READ | PROT_EXEC and MAP_PRIVATE), and reads a byte of each page every second. */
const CODE = `$| = 1; ($path, $size) = @ARGV; open(FILE, "<", $path);
$code = syscall(9, 0, $size + 0, 5, 2, fileno(FILE), 0); $code != -1 or die "mmap: $!";
while (1) { for ($at = 0; $at < $size; $at += 4096) { $byte = unpack("P1", pack("Q", $code + $at)) } print "ready\\n"; sleep 1 }`;

/** A process that keeps running so much code. */
export async function runCode(cgroup: string, mib: number): Promise<Workload> {
  return await startedHog(new Workload(cgroup, ['perl', '-e', CODE, sparseFile(mib), String(mib * MIB)]), 0);
}

/** Fills page cache up to a size of the cgroup, whatever is charged to it already. */
export async function fillTo(cgroup: string, mib: number): Promise<void> {
  const missing = mib * MIB - numberIn(cgroup, 'memory.current');
  await readFileIn(cgroup, missing / MIB);
}
