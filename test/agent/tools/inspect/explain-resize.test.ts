import { afterAll, expect, it } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const place = new TempFolder();
afterAll(() => {
  place.remove();
});

/** The sentences about a pod that has 256Mi and half a core, and whose spec asks for twice that. */
async function explained(name: string, conditions: readonly object[]): Promise<readonly string[]> {
  const allocatedResources = { memory: '256Mi', cpu: '500m' };
  const pod = {
    kind: 'Pod',
    metadata: { name, uid: 'u1' },
    spec: { containers: [{ name: 'app', resources: { requests: { memory: '512Mi', cpu: '1' } } }] },
    status: { phase: 'Running', conditions, containerStatuses: [{ name: 'app', allocatedResources }] },
  };
  const [root, pods] = [place.path(name), place.write(`${name}.json`, JSON.stringify(pod))];
  await run('fake-tree', '--dir', root, '--memory-capacity', '2Gi', '--pods', pods);
  const { stdout } = await run('explain', `default/${name}`, '--root', root, '-o', 'json');
  return (JSON.parse(stdout) as { sentences: string[] }).sentences;
}

it.each([
  ['Deferred', 'is deferred until the node has room'],
  ['Infeasible', 'is infeasible on this node'],
])("explain reports a resize that is %s, together with the pod's current requests", async (reason, state) => {
  expect(await explained(reason.toLowerCase(), [{ type: 'PodResizePending', reason }])).toEqual(
    expect.arrayContaining([
      `The pod keeps running, but its resize (memory request from 256Mi to 512Mi and cpu request from 500m to 1000m) ${state}.`,
      expect.stringContaining('It requests 256Mi of memory and 500m of cpu'),
    ]),
  );
});

it('explain does not mention a resize that the kubelet has not answered yet', async () => {
  expect((await explained('proposed', [])).join(' ')).not.toContain('resize');
});
