import { describe, expect, it } from 'vitest';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const HEAD = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
const KUBELET = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';

const nodeOf = () => BuiltNode.of({ pods: [runningPod('web', '1Gi')] });

async function pathWarnings(node: BuiltNode, settings: object): Promise<readonly string[]> {
  const { status, stdout } = await node.run('check', node.json('nodeqos.yaml', { ...HEAD, ...settings }));
  expect(status).toBe(0);
  return stdout.replaceAll(node.root, '').match(/(?<=^warning: .*:\d+: )(?:stateDir|audit\.file).*/gm) ?? [];
}

describe('check, for a path that the agent creates', () => {
  it('warns if the directory above it is missing', async () => {
    const node = await nodeOf();
    expect(
      await pathWarnings(node, { stateDir: '/vra/qos', audit: { file: node.path('lgo/qos.jsonl') } }),
    ).toEqual([
      'stateDir: there is no directory /vra on this machine, so the agent would create it; check the path',
      'audit.file: there is no directory /lgo on this machine, so the agent would create it; check the path',
    ]);
  });

  it('warns if a new stateDir would leave the existing journal behind', async () => {
    const node = await nodeOf();
    await node.run('apply', '--profile', 'protect');
    expect((await pathWarnings(node, { stateDir: '/var/lib/nodeqso' })).join()).toContain(
      'without the journal and the history in /var/lib/nodeqos',
    );
  });

  it('accepts the default, a new directory in an existing one, and a log in that directory', async () => {
    const node = await nodeOf();
    expect(await pathWarnings(node, {})).toEqual([]);
    const file = node.path('var/lib/qos/log.jsonl');
    expect(await pathWarnings(node, { stateDir: '/var/lib/qos/', audit: { file } })).toEqual([]);
  });
});

describe('check, for an unknown key in a KubeletConfiguration', () => {
  it.each([
    ['memoryThrottlingFacter: 0.8', 'did you mean memoryThrottlingFactor?'],
    ['memorySwap: {swapBehaviour: NoSwap}', 'did you mean swapBehavior?'],
    ['memory: 1Gi', 'remove it or move it to where it belongs'],
    ['maxPods\u00a0: 30', 'did you mean maxPods? It has a no-break space (U+00A0)'],
  ])('says what to do about %s', async (line, remedy) => {
    const node = await nodeOf();
    expect((await node.run('check', node.scratch.write('k.yaml', KUBELET + line))).stdout).toContain(remedy);
  });

  it('escapes a non-breaking space in the key in JSON output too', async () => {
    const file = (await nodeOf()).scratch.write('k.yaml', `${KUBELET}maxPods\u00a0: 30`);
    expect((await run('check', file, '-o', 'json')).stdout).toContain('"maxPods\\u00a0"');
  });
});
