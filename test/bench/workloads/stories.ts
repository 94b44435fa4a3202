import type { ProgramSet } from './programs.ts';

export const NODE_MIB = 1536;
const LARGE_NODE_MIB = 8192;
/** The page cache of each database on the large node. */
export const DATABASE_MIB = 800;
/** The data of the database that warms up there. */
export const WARMING_MIB = 900;
export const THROTTLING_FACTOR = 0.9;

/** A pod with one container. Without a request it is BestEffort, and with a limit equal to it, Guaranteed. */
export interface PodPlan {
  readonly name: string;
  readonly requestMib?: number;
  readonly limitMib?: number;
  /** It sets the scene: only its end is judged. */
  readonly isExtra?: true;
  /** It takes memory beyond its request until the node is short, and so may be ended. */
  readonly isGrowingPod?: true;
  /** Its page cache is not requested, so it is not expected to keep all of it. */
  readonly isBeyondRequest?: true;
  readonly isCritical?: true;
  /** No pod, but a service of the node outside kubepods. */
  readonly isService?: true;
  /** A pause container holds a little of the pod's memory, so the pod meets its limit before the container does. */
  readonly hasPause?: true;
  /** It has a second container, with this request; 0 stands for none. */
  readonly sidecarRequestMib?: number;
}

/**
 * - `fits`: it passes memory.high, stays within its limit, and must not be hurt.
 * - `leaks`: it must reach its limit.
 * - `streams`: it must keep its memory.high.
 * - `held`: it leaks on a node without room, and must be held for a while.
 * - `saws`: it crosses memory.high again and again on a node without room, and must not be held for ever.
 * - `cache`: servers must keep their page cache.
 * - `steady`: so must two databases under a steady load, and a system service its code.
 * - `survives`: nobody must die of anybody's protection.
 * - `flood`: two databases must keep their page cache beside a fast flood. Their rereads would mislead, since the kernel misses most.
 * - `unprotected`: they must keep it too, and pods beyond their requests must not pay for the flood.
 * - `backup`: it measures how fast databases answer after a neighbour's backup, or during it.
 * - `squeezed`: a program has less memory than it could use. It shows what throttling gains and costs, and the cause of rereads.
 */
export type Aim =
  | 'fits'
  | 'leaks'
  | 'streams'
  | 'held'
  | 'saws'
  | 'cache'
  | 'steady'
  | 'survives'
  | 'flood'
  | 'unprotected'
  | 'backup'
  | 'squeezed';

export interface Story {
  readonly aim: Aim;
  readonly pods: readonly PodPlan[];
  readonly programs: ProgramSet;
  /** The kubelet's profile has to pass too. */
  readonly isForBothProfiles?: true;
  /** The agent is restarted during that story, whose runs without an agent therefore count here too. */
  readonly restartOf?: 'jvm' | 'sort' | 'python';
  /** The same for a story whose agent has written its values, and stops enforcing before the program starts. */
  readonly withoutEnforcing?: 'jvm' | 'sort' | 'node';
  /** It is played only under these variants. */
  readonly variants?: readonly string[];
  readonly nodeMib?: number;
  readonly swapMib?: number;
  /** What the limit of kubepods leaves to the system. */
  readonly reservedMib?: number;
  /** More of the KubeletConfiguration. */
  readonly kubelet?: object;
}

function one(aim: Aim, programs: ProgramSet, pod: PodPlan): Story {
  return { aim, programs, pods: [pod] };
}

function small(aim: Aim, name: string): Story {
  return one(aim, 'others', { name, requestMib: 64, limitMib: 256 });
}

const jvm = one('fits', 'java', { name: 'jvm', requestMib: 256, limitMib: 512 });
const both = { isForBothProfiles: true } as const;

const LIMITED_SWAP = { failSwapOn: false, memorySwap: { swapBehavior: 'LimitedSwap' } };

function unenforced(name: NonNullable<Story['withoutEnforcing']>): Story {
  const story = name === 'jvm' ? jvm : small('fits', name);
  return { ...story, withoutEnforcing: name, variants: ['none', 'factor', 'throttled'] };
}

/** Past a soft threshold there is no room, and nobody is evicted yet. */
const SOFT_THRESHOLD = {
  evictionSoft: { 'memory.available': '500Mi' },
  evictionSoftGracePeriod: { 'memory.available': '5m' },
};

const neighbour = { name: 'neighbour', isExtra: true } as const;
const bystander = { name: 'bystander', isExtra: true } as const;
const service = { name: 'service', isService: true } as const;
const systemBallast = { name: 'ballast', isService: true, isExtra: true } as const;

function guaranteed(name: string, mib: number): PodPlan {
  return { name, requestMib: mib, limitMib: mib };
}

function shortage(...pods: readonly PodPlan[]): Story {
  return { aim: 'survives', programs: 'others', pods };
}

const databases: Story = {
  aim: 'cache',
  programs: 'postgres',
  pods: [
    { name: 'guaranteed-warm', requestMib: 128, limitMib: 128 },
    { name: 'burstable-warm', requestMib: 128, limitMib: 256 },
    { name: 'guaranteed-cold', requestMib: 128, limitMib: 128 },
    { name: 'burstable-cold', requestMib: 128, limitMib: 256 },
    neighbour,
  ],
};

function steady(...extras: readonly PodPlan[]): Story {
  const burstable = { name: 'burstable', requestMib: 128, limitMib: 256 };
  return {
    aim: 'steady',
    programs: 'postgres',
    pods: [guaranteed('guaranteed', 128), burstable, service, ...extras],
  };
}

function podBallast(mib: number): PodPlan {
  return { ...guaranteed('ballast', mib), isExtra: true };
}

const filled = steady(neighbour, podBallast(1152));

const backup: Story = {
  ...filled,
  aim: 'backup',
  pods: filled.pods.filter((pod) => pod !== service),
  variants: ['none', 'recommended'],
};

function flood(...extras: readonly PodPlan[]): Story {
  const burstable = { name: 'burstable', requestMib: 1024, limitMib: 2048 };
  return {
    aim: 'flood',
    programs: 'others',
    nodeMib: LARGE_NODE_MIB,
    pods: [guaranteed('guaranteed', 1024), burstable, neighbour, systemBallast, ...extras],
    variants: ['none', 'recommended'],
  };
}

/** The story with this pod in place of the one of the same name. */
function withPod(story: Story, pod: PodPlan): Story {
  return { ...story, pods: story.pods.map((own) => (own.name === pod.name ? pod : own)) };
}

function numbered(prefix: string, count: number, plan: Omit<PodPlan, 'name'>): readonly PodPlan[] {
  return Array.from({ length: count }, (_, index) => ({ name: `${prefix}-${index}`, ...plan }));
}

const busyCpu = flood({ name: 'spinner', isExtra: true });
const sudden = flood({ name: 'spinner', isExtra: true }, { name: 'cache', isExtra: true });

const fullRequest = withPod(flood(), { name: 'burstable', requestMib: 860, limitMib: 2048 });

const smallRequest = { name: 'small-request', requestMib: 128, isBeyondRequest: true } as const;

function unprotected(...extras: readonly PodPlan[]): Story {
  const critical = { isCritical: true, isBeyondRequest: true } as const;
  const pods = [
    smallRequest,
    { name: 'critical-code', ...critical },
    { name: 'critical-data', requestMib: 8, ...critical },
  ];
  return { ...flood(...pods, ...extras), aim: 'unprotected' };
}

/** The two protected databases, and other pods in place of the usual three. */
function unprotectedOthers(...pods: readonly PodPlan[]): Story {
  return { ...flood(...pods), aim: 'unprotected' };
}

const starter = { ...guaranteed('starter', 1100), isExtra: true } as const;
const beyondRequest = { isBeyondRequest: true } as const;

const unprotectedBackup: Story = {
  ...backup,
  pods: [
    { ...smallRequest, requestMib: 32 },
    { name: 'no-request', isBeyondRequest: true },
    neighbour,
    podBallast(1152),
  ],
};

function squeezed(programs: ProgramSet, ...pods: readonly PodPlan[]): Story {
  return { aim: 'squeezed', programs, pods, variants: ['none', 'recommended', 'factor'] };
}

const start = shortage(
  guaranteed('starter', 920),
  guaranteed('guaranteed', 208),
  { name: 'burstable', requestMib: 208, limitMib: 416 },
  systemBallast,
  bystander,
);

const idleRequest = shortage(service, guaranteed('idle', 640), { name: 'cache', isExtra: true });

/** guest/plays.ts says what happens in each. */
const STORIES = {
  jvm: { ...jvm, ...both },
  'jvm-restart': { ...jvm, ...both, restartOf: 'jvm' },
  'jvm-swap': {
    ...jvm,
    swapMib: 512,
    kubelet: LIMITED_SWAP,
  },
  'jvm-stopped': unenforced('jvm'),
  'jvm-killed': unenforced('jvm'),
  'jvm-dry-run': unenforced('jvm'),
  'sort-stopped': unenforced('sort'),
  'sort-killed': unenforced('sort'),
  'sort-dry-run': unenforced('sort'),
  'node-stopped': unenforced('node'),
  'node-killed': unenforced('node'),
  'node-dry-run': unenforced('node'),
  sort: { ...small('fits', 'sort'), ...both },
  'sort-restart': { ...small('fits', 'sort'), ...both, restartOf: 'sort' },
  python: { ...small('leaks', 'python'), ...both },
  'python-restart': { ...small('leaks', 'python'), ...both, restartOf: 'python' },
  'pg-dump': one('fits', 'postgres', { name: 'postgres', requestMib: 128, limitMib: 128 }),
  node: small('fits', 'node'),
  sqlite: one('fits', 'others', { name: 'sqlite', requestMib: 16, limitMib: 170 }),
  shm: small('fits', 'shm'),
  redis: one('fits', 'others', { name: 'redis', requestMib: 16, limitMib: 128 }),
  build: one('fits', 'others', { name: 'build', requestMib: 16, limitMib: 76 }),
  stream: small('streams', 'stream'),
  'no-room': {
    aim: 'held',
    kubelet: SOFT_THRESHOLD,
    programs: 'others',
    pods: [
      { name: 'python', requestMib: 64, limitMib: 256 },
      { name: 'ballast', requestMib: 1280, isExtra: true },
    ],
  },
  sawtooth: {
    aim: 'saws',
    kubelet: SOFT_THRESHOLD,
    programs: 'others',
    pods: [{ name: 'saw', requestMib: 64, limitMib: 256 }, systemBallast, bystander],
  },
  'db-single': {
    ...databases,
    pods: databases.pods.filter(({ name }) => ['guaranteed-warm', 'neighbour'].includes(name)),
  },
  'db-reread': databases,
  'db-stream': databases,
  'db-grow': {
    ...databases,
    pods: databases.pods.map((pod) => (pod === neighbour ? { ...pod, isGrowingPod: true } : pod)),
  },
  'db-roomy': steady(neighbour),
  'db-filled': filled,
  'db-mapped': filled,
  'db-writer': filled,
  'db-bursts': filled,
  'db-fits': steady({ name: 'neighbour', isBeyondRequest: true }, podBallast(1152)),
  'db-limit': { ...steady(neighbour, podBallast(864)), reservedMib: 400 },
  'db-overbooked': steady({ ...neighbour, requestMib: 1100 }, systemBallast, bystander),
  'db-watermarks': steady({ ...neighbour, requestMib: 1100 }, systemBallast, bystander),
  'db-service-stream': steady({ ...neighbour, isService: true }, podBallast(1152)),
  'db-service-leak': steady(neighbour, { ...systemBallast, name: 'leaker' }),
  'db-leak': steady({ ...neighbour, isGrowingPod: true }, podBallast(864)),
  'db-backup': backup,
  'db-during-backup': backup,
  'db-backup-unprotected': unprotectedBackup,
  'db-during-backup-unprotected': unprotectedBackup,
  'db-backup-large': {
    ...backup,
    programs: 'large_postgres',
    nodeMib: LARGE_NODE_MIB,
    pods: [guaranteed('postgres', 1536), neighbour, systemBallast],
  },
  'db-too-large': squeezed('postgres', { ...guaranteed('postgres', 128), hasPause: true }),
  'db-tight': squeezed('postgres', { name: 'postgres', requestMib: 64, limitMib: 200 }),
  'db-throttled': squeezed('postgres', { name: 'postgres', requestMib: 8, limitMib: 224 }),
  'db-small-request': squeezed(
    'postgres',
    { name: 'postgres', requestMib: 96, limitMib: 512 },
    neighbour,
    podBallast(1280),
  ),
  writer: squeezed('others', { name: 'writer', requestMib: 32, limitMib: 128 }),
  'flood-0': flood(),
  'flood-250': flood(),
  'flood-500': flood(),
  'flood-1000': flood(),
  'flood-2000': flood(),
  'flood-unpaced': flood(),
  'flood-bursts': flood(),
  'flood-allocation': flood(starter),
  'flood-busy-cpu': busyCpu,
  'flood-starved': busyCpu,
  'flood-sudden-starved': sudden,
  'flood-sudden-fast': sudden,
  'flood-sudden-fast-starved': sudden,
  'flood-and-allocation': flood({ name: 'job', isBeyondRequest: true }),
  'flood-sidecar': withPod(flood(), { name: 'neighbour', sidecarRequestMib: 0, isBeyondRequest: true }),
  'flood-sidecar-request': withPod(flood(), {
    name: 'neighbour',
    requestMib: 16,
    sidecarRequestMib: 64,
    isBeyondRequest: true,
  }),
  'flood-swap': {
    ...flood({ name: 'idle', requestMib: 256, isBeyondRequest: true }),
    swapMib: 4096,
    kubelet: LIMITED_SWAP,
  },
  'flood-110-pods': withPod(flood(...numbered('idle', 107, { requestMib: 16, isExtra: true })), {
    ...neighbour,
    requestMib: 16,
  }),
  'flood-restarted': withPod(flood(), { name: 'burstable', requestMib: 1024, limitMib: 4096 }),
  'flood-late-start': flood(),
  'flood-full-request': { ...fullRequest, variants: ['keep-none', 'recommended'] },
  'flood-agent-restart': { ...fullRequest, variants: ['keep-none'] },
  'reset-nothing': flood(),
  'reset-idle': flood(),
  'reset-allocation': flood(starter),
  'reset-containers': flood(starter),
  'reset-flood-parents': flood(),
  'reset-flood-all': flood(),
  'reset-flood-tight': flood(),
  'scratch-files': {
    ...squeezed('others', { name: 'job', requestMib: 128, isBeyondRequest: true }, podBallast(1152)),
    variants: ['recommended'],
  },
  'unprotected-stream': unprotected(),
  'unprotected-bursts': unprotected(),
  'unprotected-writer': unprotected(),
  'unprotected-three': unprotected({ ...neighbour, name: 'second' }, { ...neighbour, name: 'third' }),
  'unprotected-service': unprotected({ ...service, isExtra: true }),
  'unprotected-reread': unprotected(),
  'unprotected-mapped': unprotected(),
  'unprotected-random': unprotected(),
  'unprotected-copy': withPod(unprotected(), { ...neighbour, requestMib: 256 }),
  'unprotected-jobs': unprotected(),
  'unprotected-allocation': unprotected(starter),
  'unprotected-two-databases': unprotectedOthers(
    { ...smallRequest, name: 'busy-0' },
    { name: 'busy-1', ...beyondRequest },
    starter,
  ),
  'unprotected-twelve-pods': unprotectedOthers(...numbered('busy', 12, beyondRequest), starter),
  'unprotected-eight-streams': unprotected(...numbered('stream', 8, { isExtra: true })),
  'unprotected-one-job': unprotected({ name: 'job', isExtra: true }),
  'unprotected-scan': unprotected(),
  'unprotected-three-passes': unprotectedOthers(
    { ...smallRequest, name: 'busy-0' },
    { name: 'job', isExtra: true },
  ),
  'unprotected-long-reread': unprotectedOthers(...numbered('busy', 5, beyondRequest)),
  'unprotected-large-node': {
    ...unprotectedOthers(
      smallRequest,
      ...numbered('busy', 10, beyondRequest),
      ...numbered('idle', 20, { requestMib: 16, isExtra: true }),
    ),
    nodeMib: 16_384,
  },
  'unprotected-slow-program': unprotectedOthers({ name: 'slow-program', ...beyondRequest }, starter),
  'unprotected-cold-start': unprotectedOthers(smallRequest, starter),
  'unprotected-removed-pods': unprotected(),
  'warm-up': unprotectedOthers(smallRequest),
  'warm-up-small-pods': unprotectedOthers(smallRequest, ...numbered('idle', 18, { isExtra: true })),
  'broker-small-request': unprotectedOthers({ ...smallRequest, name: 'broker' }),
  // The request covers the data in use, but not the cache of the older segments.
  'broker-large-request': unprotectedOthers({ name: 'broker', requestMib: 768, ...beyondRequest }),
  'loader-small-request': unprotectedOthers({ ...smallRequest, name: 'loader' }),
  'loader-large-request': unprotectedOthers({ name: 'loader', requestMib: 1024 }),
  nginx: {
    aim: 'cache',
    programs: 'files',
    pods: [{ name: 'nginx', requestMib: 128, limitMib: 256 }, neighbour],
  },
  'service-unused': idleRequest,
  'service-cache': idleRequest,
  slab: shortage(service, guaranteed('walker', 512), bystander),
  'slab-leak': shortage(
    { name: 'leaker', requestMib: 64, isGrowingPod: true },
    guaranteed('walker', 512),
    bystander,
  ),
  'read-once': shortage(guaranteed('reader', 640), systemBallast, bystander),
  unpack: shortage(guaranteed('unpacker', 640), systemBallast, bystander),
  'unpack-pods': {
    ...shortage(guaranteed('unpacker', 640), { name: 'ballast', requestMib: 256, isExtra: true }, bystander),
    reservedMib: 400,
  },
  stall: shortage(
    guaranteed('reader', 416),
    { name: 'large', requestMib: 64, isGrowingPod: true },
    systemBallast,
    bystander,
  ),
  'stall-small': shortage(guaranteed('reader', 416), systemBallast, bystander),
  'fast-pod': shortage(guaranteed('starter', 896), guaranteed('reader', 416), systemBallast, bystander),
  'fast-service': shortage(service, guaranteed('reader', 416), systemBallast, bystander),
  'start-running': start,
  'start-starved': start,
  'start-stopped': start,
  'start-killed': start,
} as const satisfies Record<string, Story>;

export type StoryName = keyof typeof STORIES;
export const STORY_NAMES = Object.keys(STORIES) as StoryName[];

export function storyOf(name: StoryName): Story {
  return STORIES[name];
}

/** The kubelet's memory.high; undefined for a pod that gets none below its limit. */
export function plannedHighMib({ requestMib = 0, limitMib }: PodPlan): number | undefined {
  if (limitMib === undefined || limitMib === requestMib) return undefined;
  return requestMib + THROTTLING_FACTOR * (limitMib - requestMib);
}
