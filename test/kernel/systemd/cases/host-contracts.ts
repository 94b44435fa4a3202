import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { loadNative } from '#agent/native/load-native.ts';
import { isNative } from '#agent/native/native.ts';
import { cgroupWake } from '#agent/observe/wake/cgroup-events.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { counter, MIB, MOUNT, readCgroup, until, writeCgroup } from '#test/kernel/guest/machine.ts';
import { testPod } from '#test/kernel/guest/pod.ts';
import type { KernelCase } from '#test/kernel/guest/result.ts';
import { onNode, removeCgroup, type TestNode } from '#test/kernel/guest/test-node.ts';
import { run, succeed, systemctl } from '../commands.ts';
import { APPLY_UNIT, onService, type Service } from '../service.ts';
import { startSlice } from '../unit-node.ts';

const CART = { name: 'cart', class: 'Burstable', request: '32Mi', limit: '64Mi' } as const;
const KUBELET_CONFIG = '/var/lib/kubelet/config.yaml';

/** The rule excludes user.slice, whose write comes before those of workers.slice. */
async function ruleCoversThePlan(service: Service): Promise<void> {
  const cart = testPod(CART, 'systemd', 1);
  const cgroup = `workers.slice/${cart.cgroup.replaceAll('kubepods', 'workers-kubepods')}`;
  const kubelet = {
    ...(JSON.parse(readFileSync(KUBELET_CONFIG, 'utf8')) as object),
    cgroupRoot: '/workers',
    enforceNodeAllocatable: ['pods', 'kube-reserved', 'system-reserved'],
    kubeReserved: { memory: '8Mi' },
    kubeReservedCgroup: '/podruntime.slice',
    systemReserved: { memory: '4Mi' },
    systemReservedCgroup: '/user.slice',
  };
  writeFileSync(KUBELET_CONFIG, JSON.stringify(kubelet));
  try {
    await systemctl('start', 'user.slice');
    for (const slice of [cgroup, 'podruntime.slice']) await startSlice(slice);
    service.list(cart);
    await service.enforce();
    const written = (): readonly unknown[] => service.records('write').map((write) => write['cgroup']);
    await until(() => written().includes(cgroup), 'the record of the last write');
    const direct = service.records('write').filter(({ writer }) => writer !== 'systemd');
    assert.deepEqual(
      direct.map((write) => write['cgroup']),
      ['user.slice'],
    );
    assert.ok(written().indexOf('user.slice') < written().indexOf(cgroup));
    await service.state(
      ({ troubles }) => troubles.join().includes('writer: user.slice: '),
      'the denied unit',
    );
    await systemctl('stop', 'nodeqos.service');
    await systemctl('daemon-reload');
    assert.equal(readCgroup('podruntime.slice', 'memory.min'), String(8 * MIB));
    assert.equal(readCgroup(cgroup, 'memory.low'), String(32 * MIB));

    const asService = [
      '--reuid=nodeqos',
      '--regid=nodeqos',
      '--clear-groups',
      'systemctl',
      '--no-ask-password',
    ];
    for (const call of ['set-property --runtime dbus.service MemoryMin=1M', 'stop workers.slice']) {
      assert.match(
        (await run('setpriv', ...asService, ...call.split(' '))).stderr,
        /authentication required|denied/,
      );
    }
    assert.match((await run('nodeqos', 'doctor', '--all')).stdout, /polkit +runs JavaScript rules/);
  } finally {
    await systemctl('stop', 'nodeqos.service', 'workers.slice', 'podruntime.slice');
    await systemctl('revert', 'workers-kubepods.slice', 'workers-kubepods-burstable.slice');
  }
}

async function applyWaitsForTheKubelet(service: Service): Promise<void> {
  const cart = service.add(CART);
  let requests = 0;
  const kubelet = createServer((_request, response) => {
    requests += 1;
    response.writeHead(requests === 1 ? 503 : 200, { 'Content-Type': 'application/json' });
    response.end(JSON.stringify({ apiVersion: 'v1', kind: 'PodList', items: [cart.manifest] }));
  });
  await once(kubelet.listen(10_255, '127.0.0.1'), 'listening');
  try {
    service.configure({ pods: { source: 'kubelet:http://127.0.0.1:10255' } });
    await systemctl('start', '--no-block', APPLY_UNIT);
    await until(() => readCgroup(cart.container, 'memory.low') === String(32 * MIB), 'the limits');
    assert.match(await systemctl('show', APPLY_UNIT, '-p', 'NRestarts'), /=[1-9]/);
  } finally {
    kubelet.close();
  }
}

/** The tiers appear after the watch has started, and get the memory controller only after that. */
async function memoryEventsWake(): Promise<void> {
  const layout = cgroupLayout('cgroupfs', '/late');
  const end = new AbortController();
  const seen = { wakes: 0, churn: 0 };
  mkdirSync(`${MOUNT}/late`);
  try {
    const native = await loadNative();
    assert.ok(isNative(native));
    cgroupWake(MOUNT, layout, { onChurn: () => void (seen.churn += 1) }, native).start(
      () => void (seen.wakes += 1),
      end.signal,
    );
    mkdirSync(`${MOUNT}/${layout.kubepods}`);
    await until(() => seen.churn > 0, 'the new cgroup');
    writeCgroup('late', 'cgroup.subtree_control', '+memory');
    writeCgroup(layout.kubepods, 'cgroup.subtree_control', '+memory');
    const pod = `${layout.kubepods}/pod1`;
    const before = seen.churn;
    mkdirSync(`${MOUNT}/${pod}`);
    await until(() => seen.churn > before, 'the new pod');
    writeCgroup(pod, 'memory.max', String(4 * MIB));
    writeFileSync('/proc/sys/vm/drop_caches', '2');
    assert.ok(seen.wakes < 1, 'woken before the limit was hit');
    await run(
      'sh',
      '-c',
      `echo $$ >${MOUNT}/${pod}/cgroup.procs && exec dd if=/dev/zero of=/dev/null bs=16M count=1`,
    );
    await until(() => seen.wakes > 0, 'a wake-up', 30_000);
    assert.ok(counter(layout.kubepods, 'memory.events', 'max') > 0);
  } finally {
    end.abort();
    await removeCgroup('late');
  }
}

async function replacedMountIsReported(node: TestNode): Promise<void> {
  const [mounted, onHost] = [`${node.folder}/kubelet.yaml`, `${node.folder}/host.yaml`];
  for (const path of [onHost, `${onHost}.new`]) writeFileSync(path, readFileSync(mounted));
  await succeed('mount', '--bind', onHost, mounted);
  try {
    const agent = await node.startAgent();
    renameSync(`${onHost}.new`, onHost);
    await agent.says(/kubelet\.yaml was replaced on the host.*rollout restart/);
  } finally {
    await node.killAgents();
    await succeed('umount', mounted);
  }
}

export const HOST_CONTRACT_CASES: readonly KernelCase[] = [
  {
    name: 'the polkit rule covers a cgroupRoot and reserved slices, and a denied unit affects no other',
    isFullOnly: true,
    run: () => onService(ruleCoversThePlan),
  },
  {
    name: 'nodeqos-apply reaches a kubelet on the loopback, and retries until it is ready',
    run: () => onService(applyWaitsForTheKubelet),
  },
  { name: 'memory.events wakes the agent even after the inode cache was dropped', run: memoryEventsWake },
  {
    name: 'a bind-mounted configuration that is replaced on the host is reported',
    run: () => onNode(replacedMountIsReported, 'cgroupfs'),
  },
];
