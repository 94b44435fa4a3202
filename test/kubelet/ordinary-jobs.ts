// Jobs that only read and write files or take memory within their limits. Every one of them completes without nodeqos.

import { expect } from 'vitest';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';
import { IS_LONG } from './scope.ts';

/** On the node's disk. */
export const DATA = '/var/lib/job-data';
export const FILE_MIB = 200;

interface Job {
  readonly name: string;
  readonly requestMib: number;
  readonly limitMib: number;
  /** Without a limit on the CPU, a pod is Burstable. */
  readonly isGuaranteed?: true;
  /** One for each container. */
  readonly scripts: readonly string[];
}

const read = (file = 'first') => `cat /data/${file} >/dev/null`;
const readTwice = (file?: string) => `${read(file)} && ${read(file)}`;
const write = (folder: string, mib: number) => `dd if=/dev/zero of=${folder}/out bs=1M count=${mib}`;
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

const JOBS: readonly Job[] = [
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

function workloadOf({ name, requestMib, limitMib, isGuaranteed, scripts }: Job): Workload {
  const containers = scripts.map((script, index) => ({
    name: `job-${index}`,
    command: ['sh', '-eo', 'pipefail', '-c', `until [ -e /data/${name}.go ]; do sleep 1; done; ${script}`],
    resources: {
      requests: { cpu: '100m', memory: `${requestMib}Mi` },
      limits: { ...(isGuaranteed && { cpu: '100m' }), memory: `${limitMib}Mi` },
    },
    volumeMounts: ['data', 'disk', 'memory'].map((volume) => ({ name: volume, mountPath: `/${volume}` })),
  }));
  const volumes = [
    { name: 'data', hostPath: { path: DATA } },
    { name: 'disk', emptyDir: {} },
    { name: 'memory', emptyDir: { medium: 'Memory' } },
  ];
  return { name, spec: { containers, volumes, restartPolicy: 'Never' } };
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

/** Runs the job once the agent has protected its containers, and gives its last phase. */
async function runJob(node: KubeletNode, job: Job): Promise<string> {
  const { name, scripts, isGuaranteed } = job;
  await dropDataFromCache(node);
  await node.create(workloadOf(job));
  const podOfJob = async () => (await node.pods()).filter(({ metadata }) => metadata.name === name);
  await node.until(`${name} is ready`, async () => (await podOfJob()).some(isReady));
  await node.until(`${name} is protected`, async () => {
    const found = (await readValues(node)).pods.find(({ pod }) => pod.metadata.name === name);
    const file = isGuaranteed ? 'memory.min' : 'memory.low';
    return scripts.every((_, index) => Number(found?.containers[`job-${index}`]?.files[file]) > 0);
  });
  await node.machine.succeed(`touch ${DATA}/${name}.go`);
  const { status } = await node.until(`${name} has ended`, async () =>
    (await podOfJob()).find((pod) => /Succeeded|Failed/.test(pod.status.phase)),
  );
  await node.api.send('DELETE', `${PODS}/${name}`);
  await node.until(`${name} is gone`, async () => (await podOfJob()).length === 0);
  return status.phase === 'Succeeded' ? status.phase : JSON.stringify(status.containerStatuses);
}

/** The first job, or with `--long` all ten. */
export async function expectJobsToComplete(node: KubeletNode): Promise<void> {
  const jobs = IS_LONG ? JOBS : JOBS.slice(0, 1);
  const phases: Record<string, string> = {};
  for (const job of jobs) phases[job.name] = await runJob(node, job);
  console.log(phases);
  expect(phases).toEqual(Object.fromEntries(jobs.map(({ name }) => [name, 'Succeeded'])));
}
