import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { FULL_KERNEL } from '#test/kernel/guest/kernels.ts';
import type { KernelCase } from '#test/kernel/guest/result.ts';
import { type CommandRun, run, succeed, systemctl } from '../commands.ts';
import { APP_IMAGE, hasImage, startContainerd } from '../container-node.ts';
import { sharedFolder } from '../container-process.ts';
import { type CriNode, onCri } from '../cri-node.ts';
import { CRI_SOCKET } from '../cri-runtime.ts';

const IMAGE = 'localhost/quits:1';
/** Writes the name of the first signal that it gets. */
const SCRIPT = `for name in TERM QUIT; do trap "echo $name >/case/signal; exit" $name; done
echo ready >/case/said; sleep 1000000 & wait`;

async function stopSignalIsSent(node: CriNode): Promise<void> {
  await hasImage(IMAGE, ['/bin/sh', '-c', SCRIPT], { StopSignal: 'SIGQUIT' });
  const { pod } = await node.make({ name: 'web', class: 'BestEffort', graceSeconds: 120 }, 0, IMAGE);
  const pods = `${node.folder}/web.json`;
  writeFileSync(pods, JSON.stringify(pod.manifest));
  const thresholds = { soft: { 'memory.available': '99%' }, softGracePeriod: { 'memory.available': '0.1s' } };
  node.configure({ memoryQos: { enabled: false }, eviction: { thresholds, maxPodGracePeriodSeconds: 120 } });
  node.podsFrom = pods;
  const agent = await node.startAgent('--enforce');
  const [eviction] = await agent.recorded('eviction');
  assert.deepEqual([eviction?.['evictor'], eviction?.['outcome']], ['cgroup', 'gone']);
  assert.equal(readFileSync(`${sharedFolder(pod.uid)}/signal`, 'utf8'), 'QUIT\n');
}

function listPods(socket: string, wrapper: string, ...args: readonly string[]): Promise<CommandRun> {
  return run(wrapper, ...args, process.execPath, '/app/nodeqos.mjs', 'qos', '--pods', `cri:${socket}`);
}

async function socketInVarRun(): Promise<void> {
  await startContainerd();
  const socket = '/var/run/cri.sock';
  const script = `mount -t tmpfs none /var; mkdir /var/run; : >${socket}; mount --bind ${CRI_SOCKET} ${socket}; exec "$@"`;
  const { status, stderr } = await listPods(socket, 'unshare', '--mount', 'sh', '-ec', script, 'sh');
  assert.equal(status, 0, stderr);
}

/** Status 69 is polled at the normal rate, whereas 77 backs off to 30 s. */
async function staleSocketIsAnOutage(): Promise<void> {
  await startContainerd();
  await systemctl('kill', '--signal=KILL', '--kill-who=main', 'containerd.service');
  await systemctl('stop', 'containerd.service');
  assert.ok(existsSync(CRI_SOCKET), 'the killed runtime left no socket');
  const user = ['--reuid=65534', '--regid=65534', '--clear-groups'];
  const capability = ['--inh-caps=+dac_override', '--ambient-caps=+dac_override'];
  const { status, stderr } = await listPods(CRI_SOCKET, 'setpriv', ...user, ...capability);
  assert.equal(status, 69, stderr);
  assert.match(stderr, /no response from/);
}

/** Running a container makes containerd load its default profile. */
async function appArmorIsNamed(): Promise<void> {
  await startContainerd();
  const options = ['--rm', '--null-io', '--snapshotter=native', '--apparmor-default-profile=runtime-default'];
  await succeed('ctr', '--namespace=k8s.io', 'run', ...options, APP_IMAGE, 'confined', '/bin/sleep', '0');
  const doctor = [process.execPath, '/app/nodeqos.mjs', 'doctor', '-o', 'json'];
  const { stdout, stderr } = await run('aa-exec', '--profile=runtime-default', '--', ...doctor);
  assert.match(stdout + stderr, /refused one on \/proc\/pressure\/memory \(EACCES\)/);
  assert.match(stdout, /the AppArmor profile runtime-default confines nodeqos: add components\/apparmor/);
}

export const RUNTIME_CONTRACT_CASES: readonly KernelCase[] = [
  {
    name: "containerd's default AppArmor profile denies the PSI trigger, and doctor names it",
    kernels: FULL_KERNEL,
    isFullOnly: true,
    run: appArmorIsNamed,
  },
  { name: "a pod from a file is evicted with its image's stop signal", run: () => onCri(stopSignalIsSent) },
  { name: 'a runtime socket is found in a /var/run that is a directory', run: socketInVarRun },
  {
    name: "a killed runtime's stale socket is an outage to a user with CAP_DAC_OVERRIDE",
    run: staleSocketIsAnOutage,
  },
];
