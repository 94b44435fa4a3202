import { meminfoMib } from '#test/bench/support/guest.ts';
import { readCgroup, sleep } from '#test/kernel/guest/machine.ts';
import { plannedHighMib, type StoryName } from '../stories.ts';
import type { AgentState } from './agent.ts';
import { backup, largeBackup } from './backups.ts';
import { ask, httpGet, probe, type Request, serve, workOf } from './clients.ts';
import { type Container, outputOf, spawnInImage } from './container.ts';
import { besideNeighbour, dump, startReading } from './databases.ts';
import {
  allocation,
  besideIdlePods,
  flood,
  floodBesideSidecar,
  largeDatabase,
  onBusyCpu,
  onLargeNode,
  restartingBesideSidecar,
  running,
  shortJobs,
  startingInFlood,
  streamingAndAllocating,
  suddenFlood,
  together,
  warmingUp,
  withUnprotectedPods,
  writing,
} from './floods.ts';
import {
  allocatingAfterCalm,
  backupOnLargestNode,
  coldStartBesideAllocation,
  eightStreams,
  logBroker,
  longReread,
  mappedLoader,
  oneShortJob,
  removedPods,
  scanInDatabase,
  slowProgramBesideAllocation,
  threePasses,
  warmingUpBesideSmallPods,
  withBusyPods,
} from './idle-cache.ts';
import { allocationWithResets, floodWithResets, idleWithResets } from './resets.ts';
import {
  growingService,
  pastSlab,
  startBesideReaders,
  takeSpare,
  thrash,
  thrashAfterGrowth,
  withBystanders,
} from './shortages.ts';
import { type Play, podOf, whileRunning } from './stage.ts';
import { steadyQueries } from './steady.ts';
import { restartBeforeRereads, scratchFiles } from './verdicts.ts';

const PORT = 8080;

export function job(command: string): Play {
  return async ({ subject }) => {
    await subject.start(command);
    subject.work = { jobMs: subject.ageMs };
  };
}

function webService(command: string, requests: number): Play {
  return async ({ subject }) => {
    void subject.start(`exec ${command} ${PORT}`);
    await probe(subject, httpGet(PORT, '/'));
    await serve(subject, Array<Request>(requests).fill(httpGet(PORT, '/work')));
  };
}

const jvm = webService(
  'java -XX:MaxRAM=512m -XX:InitialRAMPercentage=90 -XX:MaxRAMPercentage=90 -XX:+AlwaysPreTouch Cache',
  150,
);
const node = webService('node scripts/service.cjs', 600);
const sort = job('exec sort --buffer-size 240M --output /dev/null lines lines');
/** In steps of 4 MiB: in small ones it would thrash just below its limit for minutes, with or without Memory QoS. */
const python = job(`exec python3 -c 'rows = [str(n % 10) * 2**22 for n in range(1000)]'`);

function withRestart(play: Play, isDue: (subject: Container) => boolean): Play {
  return async (stage) => {
    const { subject, agent } = stage;
    const restart = async (): Promise<void> => {
      await whileRunning(subject, () => isDue(subject));
      if (subject.isRunning) await agent?.restart();
    };
    await Promise.all([play(stage), restart()]);
  };
}

/** The agent writes its values and stops enforcing. Only then does the program start. */
function afterAgent(state: AgentState, play: Play): Play {
  return async (stage) => {
    const { subject, agent } = stage;
    if (agent !== undefined) {
      while (readCgroup(subject.cgroup, 'memory.high') === 'max') await sleep(100);
      await agent.become(state);
    }
    await play(stage);
  };
}

/** The new agent must not take back what the old one gave. */
function isPastHigh(subject: Container): boolean {
  return subject.isRelieved || subject.anonMib > (plannedHighMib(subject.plan) ?? 0);
}

/** A snapshot, during which so many keys change that the copies of their pages pass memory.high. */
const redis: Play = async ({ subject }) => {
  const say = (...commands: readonly string[]): Request => ({
    at: PORT,
    text: [...commands, 'ECHO end', ''].join('\r\n'),
    until: 'end\r\n',
  });
  const options = `--save '' --dir /tmp --enable-debug-command local --rdb-key-save-delay 50`;
  void subject.start(`exec redis-server --bind 127.0.0.1 --port ${PORT} ${options}`);
  await probe(subject, say());
  // Two values to a page: of larger ones, the child gives each back once it has saved it.
  for (let keys = 4000; keys <= 32_000; keys += 4000) await ask(say(`DEBUG POPULATE ${keys} key 2000`));
  await ask(say('BGSAVE'));
  const change = (batch: number): Request =>
    say(...Array.from({ length: 250 }, (_, index) => `SETRANGE key:${2 * (250 * batch + index)} 0 x`));
  await serve(
    subject,
    Array.from({ length: 48 }, (_, batch) => change(batch)),
  );
  while ((await ask(say('INFO persistence'))).includes('rdb_bgsave_in_progress:1')) await sleep(100);
  subject.work = { ...subject.work, jobMs: subject.ageMs };
};

/** What is available when the leaker meets its memory.high: between the soft threshold and the hard one. */
const NO_ROOM_MIB = 350;

const noRoom: Play = async (stage) => {
  const ballast = podOf(stage, 'ballast');
  const mib = Math.round(
    meminfoMib('MemAvailable') - (plannedHighMib(stage.subject.plan) ?? 0) - NO_ROOM_MIB,
  );
  void ballast.start('exec sleep infinity');
  await ballast.exec(`fallocate --length ${mib}M /dev/shm/ballast`);
  await python(stage);
};

/** Its files are warm, and it serves each of them twice beside a neighbour that rereads. */
const nginx: Play = async (stage) => {
  const { subject } = stage;
  void subject.start('exec nginx -e stderr -c /data/scripts/nginx.conf');
  await probe(subject, httpGet(PORT, '/'));
  await subject.exec('cat www/* www/* >/dev/null');
  await startReading(podOf(stage, 'neighbour'), stage.isAlone ? 'spin' : 'reread');
  const output = await outputOf(spawnInImage(`exec python3 scripts/download.py ${PORT}`));
  const latenciesMs = output.trim().split('\n').map(Number);
  subject.work = { ...subject.work, ...workOf(latenciesMs) };
};

const UNPACK = 'dd if=/dev/zero of=/tmp/unpacked bs=1M count=600';
/** At 250 MiB/s: each part of 1600Mi twice, or all of the archive once. */
const REREAD = 'cycle 0 1600 2 250';
const STREAM = 'cycle 0 57600 1 250';
const SCAN = 'select sum(length(body)) from rows;';

export const PLAYS: Readonly<Record<StoryName, Play>> = {
  jvm,
  'jvm-restart': withRestart(jvm, isPastHigh),
  'jvm-swap': jvm,
  'jvm-stopped': afterAgent('stopped', jvm),
  'jvm-killed': afterAgent('killed', jvm),
  'jvm-dry-run': afterAgent('dry-run', jvm),
  'sort-stopped': afterAgent('stopped', sort),
  'sort-killed': afterAgent('killed', sort),
  'sort-dry-run': afterAgent('dry-run', sort),
  'node-stopped': afterAgent('stopped', node),
  'node-killed': afterAgent('killed', node),
  'node-dry-run': afterAgent('dry-run', node),
  sort,
  'sort-restart': withRestart(sort, isPastHigh),
  python,
  // Once relieved it dies at once, so here the new agent must relieve a value that the old one wrote.
  'python-restart': withRestart(python, ({ anonMib }) => anonMib > 32),
  'pg-dump': dump,
  node,
  sqlite: job(`exec sqlite3 -readonly rows.db 'pragma mmap_size = 1000000000; ${SCAN.repeat(60)}'`),
  shm: job('dd if=/dev/urandom of=/dev/shm/table bs=1M count=245; sha256sum /dev/shm/table'),
  redis,
  build: job('exec make --silent --jobs 4 --directory /tmp --file /data/scripts/examples.mk'),
  stream: job('cksum lines rows.db; dd if=archive of=/dev/null bs=1M count=2000'),
  'no-room': noRoom,
  sawtooth: job('exec python3 scripts/load.py saw 100 136'),
  'db-single': besideNeighbour('reread', 5000),
  'db-reread': besideNeighbour('reread'),
  'db-stream': besideNeighbour('stream'),
  'db-grow': besideNeighbour('grow'),
  'db-roomy': steadyQueries({ seconds: 120, load: REREAD }),
  'db-filled': steadyQueries({ seconds: 120, load: REREAD, leftMib: 400 }),
  'db-mapped': steadyQueries({ seconds: 40, load: 'mapped 480 250', leftMib: 400 }),
  'db-writer': steadyQueries({ seconds: 40, load: 'write 480 60', leftMib: 400 }),
  'db-bursts': steadyQueries({ seconds: 60, load: 'bursts 320 500 12', leftMib: 400 }),
  'db-fits': steadyQueries({ seconds: 40, load: 'cycle 0 96 1 100', leftMib: 400 }),
  'db-limit': steadyQueries({ seconds: 120, load: REREAD, leftMib: 650 }),
  'db-overbooked': steadyQueries({ seconds: 30, load: REREAD, leftMib: 900, bystanderMib: 200 }),
  'db-watermarks': steadyQueries({
    seconds: 30,
    load: REREAD,
    leftMib: 900,
    bystanderMib: 200,
    watermarkScaleFactor: 1000,
  }),
  'db-service-stream': steadyQueries({ seconds: 30, load: STREAM, leftMib: 400 }),
  'db-service-leak': steadyQueries({ seconds: 30, load: REREAD, leakMib: 750 }),
  'db-leak': steadyQueries({ seconds: 40, load: 'grow 2000 30', leftMib: 650 }),
  'db-backup': backup('after'),
  'db-during-backup': backup('during'),
  'db-backup-unprotected': backup('after'),
  'db-during-backup-unprotected': backup('during'),
  'db-backup-large': largeBackup,
  'db-too-large': largeDatabase(),
  'db-tight': largeDatabase(),
  'db-throttled': largeDatabase(),
  'db-small-request': largeDatabase(REREAD),
  writer: job('exec dd if=/dev/zero of=/tmp/written bs=1M count=1500'),
  'flood-0': onLargeNode(() => sleep(30_000)),
  'flood-250': onLargeNode(flood(250)),
  'flood-500': onLargeNode(flood(500)),
  'flood-1000': onLargeNode(flood(1000)),
  'flood-2000': onLargeNode(flood(2000)),
  'flood-unpaced': onLargeNode(flood(1_000_000)),
  'flood-bursts': onLargeNode(running('bursts 1500 1000000 5')),
  'flood-allocation': onLargeNode(allocation),
  'flood-busy-cpu': onLargeNode(onBusyCpu('requesting-200m')),
  'flood-starved': onLargeNode(onBusyCpu('squeezed')),
  'flood-sudden-starved': suddenFlood('squeezed', 250),
  'flood-sudden-fast': suddenFlood('requesting-200m', 1500),
  'flood-sudden-fast-starved': suddenFlood('squeezed', 1500),
  'flood-and-allocation': onLargeNode(streamingAndAllocating, undefined, 400),
  'flood-sidecar': floodBesideSidecar,
  'flood-sidecar-request': floodBesideSidecar,
  'flood-swap': onLargeNode(flood(250)),
  'flood-110-pods': besideIdlePods(onLargeNode(flood(1000))),
  'flood-restarted': onLargeNode(restartingBesideSidecar),
  'flood-late-start': onLargeNode(startingInFlood, ['guaranteed']),
  'flood-full-request': onLargeNode(flood(1000)),
  'flood-agent-restart': onLargeNode(restartBeforeRereads),
  'reset-nothing': idleWithResets('nothing'),
  'reset-idle': idleWithResets('parents'),
  'reset-allocation': allocationWithResets('all'),
  'reset-containers': allocationWithResets('containers'),
  'reset-flood-parents': floodWithResets('parents', 500),
  'reset-flood-all': floodWithResets('all', 500),
  'reset-flood-tight': floodWithResets('parents', 100, 400),
  'scratch-files': scratchFiles,
  'unprotected-stream': withUnprotectedPods(flood(1500)),
  'unprotected-bursts': withUnprotectedPods(running('bursts 1000 800 4')),
  'unprotected-writer': withUnprotectedPods(writing('if=/dev/zero count=1600')),
  'unprotected-three': withUnprotectedPods(
    together(flood(120), flood(80, 'second', 10_000), flood(50, 'third', 20_000)),
  ),
  'unprotected-service': withUnprotectedPods(flood(250, 'service')),
  'unprotected-reread': withUnprotectedPods(running('cycle 0 1500 1 250')),
  'unprotected-mapped': withUnprotectedPods(running('mapped 3000 1000')),
  'unprotected-random': withUnprotectedPods(running('random 0 20000 4000 64')),
  'unprotected-copy': withUnprotectedPods(writing('if=archive count=2500')),
  'unprotected-jobs': withUnprotectedPods(shortJobs),
  'unprotected-allocation': withUnprotectedPods(allocatingAfterCalm(600, 100)),
  'unprotected-two-databases': withBusyPods([350, 250], '2000 64', allocatingAfterCalm(450, 300)),
  'unprotected-twelve-pods': withBusyPods(Array<number>(12).fill(48), '50 64', allocatingAfterCalm(400, 100)),
  'unprotected-eight-streams': withUnprotectedPods(eightStreams),
  'unprotected-one-job': withUnprotectedPods(oneShortJob),
  'unprotected-scan': withUnprotectedPods(scanInDatabase),
  'unprotected-three-passes': withBusyPods([900], '2000 64', threePasses),
  'unprotected-long-reread': withBusyPods(Array<number>(5).fill(152), '200 64', longReread),
  'unprotected-large-node': backupOnLargestNode,
  'unprotected-slow-program': slowProgramBesideAllocation,
  'unprotected-cold-start': onLargeNode(coldStartBesideAllocation),
  'unprotected-removed-pods': withUnprotectedPods(removedPods),
  'warm-up': onLargeNode(warmingUp),
  'warm-up-small-pods': warmingUpBesideSmallPods,
  'broker-small-request': onLargeNode(logBroker),
  'broker-large-request': onLargeNode(logBroker),
  'loader-small-request': onLargeNode(mappedLoader),
  'loader-large-request': onLargeNode(mappedLoader),
  nginx,
  'service-unused': growingService(16),
  'service-cache': growingService(512),
  slab: pastSlab('service'),
  'slab-leak': pastSlab('leaker'),
  'read-once': withBystanders('python3 scripts/load.py once 600 200'),
  unpack: withBystanders(UNPACK),
  'unpack-pods': withBystanders(UNPACK),
  stall: thrashAfterGrowth,
  'stall-small': thrash,
  'fast-pod': takeSpare,
  'fast-service': takeSpare,
  'start-running': startBesideReaders('running', 5000),
  'start-starved': startBesideReaders('starved', 5000),
  'start-stopped': startBesideReaders('frozen', 500),
  'start-killed': startBesideReaders('killed', 500),
};
