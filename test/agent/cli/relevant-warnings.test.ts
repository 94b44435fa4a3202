import { describe, expect, it } from 'vitest';
import { burstablePod, ClusterNode } from '#test/fakes/node/cluster-node.ts';

const KUBELET_FILE = 'var/lib/kubelet/config.yaml';
const SETTINGS = ['evictionHard', 'evictionSoft', 'memoryThrottlingFactor', 'audit', 'kubeReserved'];
/** With `audit` below, this has one warning for each of SETTINGS. Some come from reading the file, and some from the node. */
const MISTAKES = `
evictionHard: {memory.available: 200Mi}
evictionSoft: {memory.available: 95%}
evictionSoftGracePeriod: {memory.available: 1m}
featureGates: {MemoryQoS: false}
memoryThrottlingFactor: 0.8
kubeReserved: {memory: "500"}`;

async function mistakenNode(
  { hasKubelet = true, pods = [burstablePod(512)] as object[] } = {},
  ...settings: readonly string[]
) {
  const node = await ClusterNode.start(pods);
  node.writeKubeletFile(KUBELET_FILE, MISTAKES);
  node.configure('audit: {maxBytes: 64m}', `pods: {source: "file:/pods.json"}`, ...settings);
  node.write('pods.json', { apiVersion: 'v1', kind: 'List', items: pods });
  if (hasKubelet) node.runProcess('kubelet', 'kubelet', `--config=/${KUBELET_FILE}`);
  return node;
}

function settingsIn(text: string): readonly string[] {
  return SETTINGS.filter((setting) => new RegExp(`: ${setting}[:.]`).test(text));
}

async function warnedOf(node: ClusterNode, command: string): Promise<readonly string[]> {
  const { ended, stderr } = await node.run(...command.split(' '));
  expect(ended, stderr).toBe(0);
  return settingsIn(stderr);
}

const RUN = 'run --once --listen none';

describe('the warnings about settings', () => {
  it.each([
    ['plan', ['memoryThrottlingFactor', 'kubeReserved']],
    ['apply', ['memoryThrottlingFactor', 'kubeReserved']],
    ['rank', ['evictionHard', 'evictionSoft', 'kubeReserved']],
    ['explain oven', ['memoryThrottlingFactor', 'kubeReserved']],
    [RUN, ['memoryThrottlingFactor', 'audit', 'kubeReserved']],
  ] as const)('are limited to what affects %s beside a kubelet', async (command, expected) => {
    expect(await warnedOf(await mistakenNode(), command)).toEqual(expected);
  });

  it('say nothing about evictions or Memory QoS in qos', async () => {
    const node = await mistakenNode();
    const command = `qos --kubelet-config ${node.root}/${KUBELET_FILE}`;
    expect(await warnedOf(node, command)).toEqual(['kubeReserved']);
  });

  it.each([RUN, 'explain oven'])('cover evictions in %s only where nodeqos evicts', async (command) => {
    const alone = { hasKubelet: false };
    expect(await warnedOf(await mistakenNode(alone), command)).toContain('evictionHard');
    expect(await warnedOf(await mistakenNode({}, 'profile: protect'), command)).toContain('evictionHard');
    expect(await warnedOf(await mistakenNode(alone, 'eviction: {enabled: false}'), command)).not.toContain(
      'evictionHard',
    );
  });

  it('cover evictions in status only while it shows the signals', async () => {
    const [node, status] = [await mistakenNode(), 'status --listen none'];
    expect(await warnedOf(node, status)).toEqual(SETTINGS);
    node.writeKubeletFile(KUBELET_FILE, MISTAKES.replaceAll(/^evictionSoft.*\n/gm, ''));
    expect(await warnedOf(node, status)).toEqual(['memoryThrottlingFactor', 'audit', 'kubeReserved']);
    expect(await warnedOf(node, `${status} --all`)).toContain('evictionHard');
  });

  it('cover evictions in the explanation of an evicted pod', async () => {
    const status = { phase: 'Failed', reason: 'Evicted', message: 'The node was low on resource: memory.' };
    const evicted = {
      ...burstablePod(64),
      metadata: { name: 'kiln', namespace: 'default', uid: 'b2' },
      status,
    };
    const node = await mistakenNode({ pods: [burstablePod(512), evicted] });
    expect(await warnedOf(node, 'explain kiln')).toContain('evictionHard');
  });

  it('are all reported by check', async () => {
    // Later releases reject a throttling factor while the gate is off.
    const { ended, stdout, stderr } = await (await mistakenNode()).run('check', '--kubelet-version', '1.35');
    expect(ended, stdout).toBe(0);
    expect(settingsIn(stdout + stderr)).toEqual(SETTINGS);
  });

  it('are all reported by doctor', async () => {
    const { stdout } = await (await mistakenNode()).run('doctor');
    expect(settingsIn(stdout.replaceAll(/\s+/g, ' '))).toEqual(SETTINGS);
  });

  it('stay in a JSON document, without their subject', async () => {
    const { stdout } = await (await mistakenNode()).run('rank', '-o', 'json');
    expect(JSON.parse(stdout).warnings).toContainEqual({
      code: 'throttling-from-kubelet',
      message: expect.stringContaining('memoryThrottlingFactor'),
      cgroup: null,
      pod: null,
    });
  });
});

describe.each(['k3s', 'rke2'])("the thresholds in %s's own drop-in", (name) => {
  it('get a warning only where they matter, with a remedy that survives a restart', async () => {
    const node = await ClusterNode.start();
    const dropIn = `var/lib/rancher/${name}/agent/etc/kubelet.conf.d/00-${name}-defaults.conf`;
    node.writeKubeletFile(dropIn, 'evictionHard: {nodefs.available: 5%, imagefs.available: 5%}');
    const annotations = { [`${name}.io/node-args`]: '["server"]' };
    const withNode = `--node ${node.publish(0, 0, annotations)}`;
    for (const command of ['plan', 'apply', 'explain oven', RUN, 'status --listen none'])
      expect(await warnedOf(node, `${command} ${withNode}`), command).toEqual([]);
    const { stderr } = await node.run('rank', ...withNode.split(' '));
    expect(stderr).toContain(`kubelet-arg: eviction-hard=… in /etc/rancher/${name}/config.yaml`);
  });
});
