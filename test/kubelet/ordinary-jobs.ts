// Jobs that only read and write files or take memory within their limits. Every one of them completes without nodeqos.

import { expect } from 'vitest';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, type Pod, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';

/** On the node's disk. */
export const DATA = '/var/lib/job-data';
export const FILE_MIB = 200;

export interface Job {
  readonly name: string;
  readonly requestMib: number;
  readonly limitMib: number;
  /** Without a limit on the CPU, a pod is Burstable. */
  readonly isGuaranteed?: true;
  /** One for each container. */
  readonly scripts: readonly string[];
  /** The script of an init container. */
  readonly init?: string;
  /** What the container does in a first run, which then fails. */
  readonly firstRun?: string;
  /** The script of an ephemeral container, which is added once the pod runs. */
  readonly debug?: string;
  /** The image of nodeqos. If it is given, the scripts are programs for the Node.js in that image. */
  readonly nodeImage?: string;
}

const read = (file = 'first') => `cat /data/${file} >/dev/null`;
const readTwice = (file?: string) => `${read(file)} && ${read(file)}`;
const write = (folder: string, mib: number) => `dd if=/dev/zero of=${folder}/out bs=1M count=${mib}`;
const awaiting = (file: string) => `until [ -e ${file} ]; do sleep 1; done`;
/** dd keeps its buffer until the command after it has ended, since nobody reads the pipe. */
const holding = (mib: number, command: string) =>
  `dd if=/dev/zero bs=${mib}M count=1 | { head -c 1 >/dev/null && ${command} && cat >/dev/null; }`;
const guaranteed = (name: string, mib: number, ...scripts: string[]): Job => ({
  name,
  requestMib: mib,
  limitMib: mib,
  isGuaranteed: true,
  scripts,
});
const burstable = (name: string, script: string, requestMib = 32): Job => ({
  name,
  requestMib,
  limitMib: 128,
  scripts: [script],
});

/** Each pod holds 24Mi of its 128Mi outside the container that reads. */
export const JOBS_WITH_LEFTOVERS: readonly Job[] = [
  { ...guaranteed('after-init', 128, read()), init: write('/memory', 24) },
  { ...guaranteed('after-init-without-volume', 128, read()), init: write('/dev/shm', 24) },
  { ...guaranteed('after-restart', 128, read()), firstRun: write('/memory', 24) },
  {
    ...guaranteed(
      'debugged',
      128,
      `${awaiting('/disk/held')}; ${read()}; touch /disk/read; timeout 300 sh -c '${awaiting('/disk/survived')}'`,
    ),
    debug: `${holding(24, `touch /disk/held && ${awaiting('/disk/read')}`)}; touch /disk/survived`,
  },
];

export const JOBS: readonly Job[] = [
  ...JOBS_WITH_LEFTOVERS,
  guaranteed('reads', 128, read()),
  guaranteed('writes', 128, write('/disk', 300)),
  guaranteed('holds-and-reads', 128, holding(110, readTwice())),
  guaranteed('tiny-reads', 16, read()),
  guaranteed('small-writes', 32, write('/disk', 300)),
  guaranteed('both-read', 128, readTwice(), readTwice('second')),
  burstable('burstable-holds', holding(120, 'true')),
  burstable('burstable-writes', write('/disk', 300)),
  burstable('burstable-fills-memory', write('/memory', 118)),
  burstable('burstable-reads', readTwice(), 128),
];

/**
 * Node.js sizes its heap from the smaller of memory.high and memory.max. This program's 450Mi fit the heap for its limit, but not the
 * heap for the memory.high of a factor of 0.8.
 */
export function nodeJob(nodeImage: string): Job {
  const program = `
    assert.equal(process.constrainedMemory(), 2 ** 30);
    const held = Array.from({ length: 450 }, () => new Array(2 ** 17).fill(0.5));
    console.log('holds', held.length, 'Mi');`;
  return { name: 'node-heap', requestMib: 128, limitMib: 1024, scripts: [program], nodeImage };
}

/** Starts the program in a new process once the file exists, as an entrypoint would, so that it sees the agent's values. */
const nodeAfter = (file: string, program: string) => [
  '/usr/lib/nodeqos/node',
  '-e',
  `setInterval(() => {
    if (!fs.existsSync('${file}')) return;
    const { status } = child_process.spawnSync(process.execPath, ['-e', ${JSON.stringify(program)}], { stdio: 'inherit' });
    process.exit(status ?? 1);
  }, 1000);`,
];

const shell = (script: string) => ['sh', '-eo', 'pipefail', '-c', script];
const mounted = (volumes: readonly { readonly name: string }[]) =>
  volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));

function workloadOf(job: Job): Workload {
  const { name, requestMib, limitMib, isGuaranteed, scripts, init, firstRun, nodeImage } = job;
  const volumes = [
    { name: 'data', hostPath: { path: DATA } },
    { name: 'disk', emptyDir: {} },
    // Only where it is used, since it changes the values of `protection: safe`.
    ...([...scripts, init, firstRun].join().includes('/memory/')
      ? [{ name: 'memory', emptyDir: { medium: 'Memory' } }]
      : []),
  ];
  const container = (ownName: string, script: string) => ({
    name: ownName,
    command: shell(script),
    resources: {
      requests: { cpu: '100m', memory: `${requestMib}Mi` },
      limits: { ...(isGuaranteed && { cpu: '100m' }), memory: `${limitMib}Mi` },
    },
    volumeMounts: mounted(volumes),
  });
  const failOnce =
    firstRun === undefined ? '' : `[ -e /disk/ran ] || { ${firstRun}; touch /disk/ran; exit 1; }; `;
  const spec = {
    initContainers: init === undefined ? undefined : [container('init', init)],
    containers: scripts.map((script, index) => ({
      ...container(`job-${index}`, `${failOnce}${awaiting(`/data/${name}.go`)}; ${script}`),
      ...(nodeImage !== undefined && { image: nodeImage, command: nodeAfter(`/data/${name}.go`, script) }),
    })),
    volumes,
    restartPolicy: firstRun === undefined ? 'Never' : 'OnFailure',
  } as const;
  return { name, spec };
}

export async function writeDataFiles({ machine }: KubeletNode): Promise<void> {
  await machine.succeed(`
    mkdir -p ${DATA}
    for file in first second; do dd if=/dev/zero of=${DATA}/$file bs=1M count=${FILE_MIB} conv=fsync status=none; done`);
}

/** So that the files' pages are charged to whoever reads them next. */
export async function dropDataFromCache({ machine }: KubeletNode): Promise<void> {
  await machine.succeed(
    `for file in first second; do dd if=${DATA}/$file iflag=nocache count=0 status=none; done`,
  );
}

async function podOf(node: KubeletNode, { name }: Job): Promise<Pod | undefined> {
  return (await node.pods()).find(({ metadata }) => metadata.name === name);
}

const restartsOf = ({ status }: Pod): number => status.containerStatuses?.[0]?.restartCount ?? 0;
const intendedRestarts = ({ firstRun }: Job): number => (firstRun === undefined ? 0 : 1);

/** Starts the job's pod, whose containers then wait for `finishJob`. */
export async function startJob(node: KubeletNode, job: Job): Promise<void> {
  const { name, debug } = job;
  await node.create(workloadOf(job));
  await node.until(`${name} is ready`, async () => {
    const pod = await podOf(node, job);
    return pod !== undefined && isReady(pod) && restartsOf(pod) === intendedRestarts(job);
  });
  if (debug === undefined) return;
  const container = {
    name: 'debugger',
    image: 'localhost/busybox:1',
    imagePullPolicy: 'Never',
    command: shell(debug),
    volumeMounts: mounted([{ name: 'disk' }]),
  };
  await node.api.send('PATCH', `${PODS}/${name}/ephemeralcontainers`, {
    spec: { ephemeralContainers: [container] },
  });
}

/** The value of that file for the job's pod, and for each of its containers. */
export async function protectionOf(
  node: KubeletNode,
  { name, scripts }: Job,
  file: 'memory.min' | 'memory.low',
): Promise<readonly number[]> {
  const found = (await readValues(node)).pods.find(({ pod }) => pod.metadata.name === name);
  return [found?.cgroup, ...scripts.map((_, index) => found?.containers[`job-${index}`])].map((cgroup) =>
    Number(cgroup?.files[file]),
  );
}

/** Lets the job run, removes it, and gives `Succeeded` or what has become of its containers. */
export async function finishJob(node: KubeletNode, job: Job): Promise<string> {
  const { name } = job;
  await dropDataFromCache(node);
  await node.machine.succeed(`touch ${DATA}/${name}.go`);
  const { status } = await node.until(`${name} has ended`, async () => {
    const pod = await podOf(node, job);
    return (
      pod && (/Succeeded|Failed/.test(pod.status.phase) || restartsOf(pod) > intendedRestarts(job)) && pod
    );
  });
  await node.api.send('DELETE', `${PODS}/${name}`);
  await node.until(`${name} is gone`, async () => (await podOf(node, job)) === undefined);
  await node.machine.succeed(`rm ${DATA}/${name}.go`);
  return status.phase === 'Succeeded' ? status.phase : JSON.stringify(status.containerStatuses);
}

/** Every job gets a memory.low. TieredReservation adds a memory.min for a Guaranteed one: with leftovers, only for its pod. */
export async function untilProtected(
  node: KubeletNode,
  job: Job,
  policy: 'Soft' | 'TieredReservation',
): Promise<void> {
  const hasMin = policy === 'TieredReservation' && job.isGuaranteed === true;
  const hasContainerMin = hasMin && !JOBS_WITH_LEFTOVERS.includes(job);
  await node.until(`${job.name} is protected`, async () => {
    const lows = await protectionOf(node, job, 'memory.low');
    const mins = await protectionOf(node, job, 'memory.min');
    return (
      lows.every((bytes) => bytes > 0) &&
      mins.every((bytes, index) => bytes > 0 === (index === 0 ? hasMin : hasContainerMin))
    );
  });
}

/** Runs one job after another, each once the agent has protected it and `beforeRun` has returned. */
export async function expectJobsToComplete(
  node: KubeletNode,
  jobs: readonly Job[],
  policy: 'Soft' | 'TieredReservation',
  beforeRun?: (job: Job) => Promise<void>,
): Promise<void> {
  const phases: Record<string, string> = {};
  for (const job of jobs) {
    await startJob(node, job);
    await untilProtected(node, job, policy);
    await beforeRun?.(job);
    phases[job.name] = await finishJob(node, job);
  }
  console.log(policy, phases);
  expect(phases).toEqual(Object.fromEntries(jobs.map(({ name }) => [name, 'Succeeded'])));
}
