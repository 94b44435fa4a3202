import { beforeEach, describe, expect, it } from 'vitest';
import { NodeFolder } from '../fakes/node/node-folder.ts';
import { run } from '../fakes/program/run-command.ts';

const TICK = 'run --once --listen none';
const WRITERS = ['plan', 'apply --dry-run', TICK];
const GATE_OFF = 'featureGates: {MemoryQoS: false}';

let node: NodeFolder;

beforeEach(async () => {
  node = new NodeFolder('empty');
  await run('fake-tree', '--dir', node.root, '--pods', 'examples/pods');
  return () => {
    node.remove();
  };
});

function configure(kubelet: string, own = ''): void {
  node.write({
    'var/lib/kubelet/config.yaml': `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${kubelet}`,
    'etc/nodeqos/nodeqos.yaml': `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n${own}`,
  });
}

async function said(command: string): Promise<string> {
  const { stdout, warnings } = await run(...command.split(' '), '--root', node.root);
  return [stdout, ...warnings].join(' ').replace(/\s+/g, ' ');
}

function podOn(nodeName: string, name: string): string {
  return `{apiVersion: v1, kind: Pod, metadata: {name: ${name}, uid: ${name}}, spec: {nodeName: ${nodeName}, containers: [{name: c, image: x}]}}`;
}

describe('the commands and the agent', () => {
  it.each(['check', ...WRITERS])(
    'give the same warnings about the settings that affect them: %s',
    async (command) => {
      configure(
        `${GATE_OFF}\nmemoryThrottlingFactor: 0.9\nkubeReserved: {memory: "2048"}`,
        'eviction: {thresholds: {hard: {memory.available: 90%}}}',
      );
      const text = await said(command);
      const ofThreshold = /nodeqos.yaml:3:\d+: eviction.thresholds.hard.memory.available: 90% has to stay/;
      expect(ofThreshold.test(text)).toBe(!/^(?:plan|apply)/.test(command));
      expect(text).toMatch(/config.yaml:4:1: memoryThrottlingFactor: nodeqos throttles .* delete this field/);
      expect(text).toContain('did you mean 2048Mi?');
    },
  );

  it.each(WRITERS)('give the same warnings about a plan: %s', async (command) => {
    configure('memoryReservationPolicy: TieredReservation');
    expect(await said(command)).toContain('memory.min equals the memory limit of default/db');
  });

  it('do not warn of a kubelet that has handed Memory QoS over', async () => {
    configure(GATE_OFF, 'profile: protect\nmemoryQos: {throttlingFactor: 0.9}');
    expect(await said('check')).toMatch(/^(?:(?!warning:).)+The configuration is valid/);
  });
});

describe('a hint', () => {
  it('asks for the unit of a size, and for quotes around a count', async () => {
    configure(
      'kubeReserved: {memory: 2048, cpu: 2}\nevictionHard: {nodefs.available: 10, pid.available: 100}',
    );
    const text = await said('check');
    for (const advice of ['such as 2048Mi', 'quotes: "2"', 'such as 10Gi or 10%', 'quotes: "100"'])
      expect(text).toContain(advice);
  });

  it('does not say that Memory QoS is off while an override rule throttles', async () => {
    configure('', 'overrides: {rules: [{set: {memory-high: 800Mi}}]}');
    expect(await said('plan')).toMatch(/-> 800Mi.* off in this configuration, except for overrides/);
  });

  it('from fake-tree suggests a command that works when the pods are on several nodes', async () => {
    const pods = node.scratch.write('dump.yaml', `${podOn('a', 'db')}\n---\n${podOn('b', 'web')}`);
    const { stderr } = await run('fake-tree', '--dir', node.root, '--pods', pods, '--node-name', 'a');
    const suggested = /or nodeqos (rank .*)/.exec(stderr)?.[1] ?? '';
    expect((await run(...suggested.split(' '))).stdout).toContain('default/db');
  });

  it('from status names the file to edit if only MemAvailable was lowered', async () => {
    node.evictAsKubelet();
    node.edit('proc/meminfo', (text) => text.replace(/MemAvailable: +\d+/, 'MemAvailable: 1000'));
    expect(await said('status')).toContain("raise anon in the root's memory.stat");
  });
});

it("the summary of taints counts a pod that a device's taint evicts", async () => {
  const pods = node.scratch.write('trainer.yaml', podOn('a', 'trainer'));
  const devices = node.scratch.write(
    'devices.yaml',
    `
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: s}
spec: {driver: gpu, nodeName: a, pool: {name: p}, devices: [{name: g0, taints: [{key: broken, effect: NoExecute}]}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: c}
status:
  allocation: {devices: {results: [{request: r, driver: gpu, pool: p, device: g0}]}}
  reservedFor: [{resource: pods, name: trainer, uid: trainer}]
`,
  );
  const { stdout } = await run('taints', '--offline', '--pods', pods, '--snapshot', devices);
  expect(stdout).toContain("no: a device's taint");
  expect(stdout).toContain('1 of 1 pod would be evicted.');
});
