import { cpSync, mkdirSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const DB = 'examples/pods/db.yaml';
const WEB = 'examples/pods/web.yaml';
const place = new TempFolder();
afterAll(() => {
  place.remove();
});

function podsIn(output: string): readonly string[] {
  return [...new Set(output.match(/(?<=default\/)\w+/g))].sort();
}

describe('--pods', () => {
  const node = place.write(
    'node.yaml',
    '{apiVersion: v1, kind: Node, metadata: {name: n1}, status: {capacity: {memory: 4Gi}, allocatable: {memory: 4Gi, cpu: 4, pods: 2}}}',
  );
  const plan = ['plan', '--offline', '--node', node, '--kubelet-config', 'examples/kubelet.yaml'];

  describe.each([['qos'], plan, ['taints', '--node', node]])('of %s', (...command) => {
    it.each([
      [
        ['--pods', 'examples/pods/'],
        ['batch', 'db', 'web'],
      ],
      [
        ['--pods', DB, WEB],
        ['db', 'web'],
      ],
      [
        [`--pods=${DB}`, WEB, DB],
        ['db', 'web'],
      ],
    ])('reads all of %j, and needs no UIDs', async (args, pods) => {
      const { status, stdout, warnings } = await run(...command, ...args);
      expect([status, podsIn(stdout)]).toEqual([0, pods]);
      expect(warnings.join()).not.toMatch(/UID|--pods/);
    });
  });

  it('counts the values of an offline plan separately from the hidden defaults', async () => {
    const { stdout } = await run(...plan, '--pods', 'examples/pods');
    expect(stdout.match(/ (?:min|low|high) {2}/g)).toHaveLength(9);
    expect(stdout).toContain("9 values to set, and 12 at the kernel's default");
  });

  it('makes admit read the pods of every file', async () => {
    const admit = (...files: string[]) =>
      run('admit', '--node', node, '--pod', 'examples/pods/batch.yaml', '--pods', ...files);
    expect([(await admit(DB)).status, (await admit(DB, WEB)).status]).toEqual([0, 1]);
  });

  it('warns that only the last one counts if it is repeated', async () => {
    const { stdout, warnings } = await run('qos', '--pods', DB, '--pods', WEB);
    expect(podsIn(stdout)).toEqual(['web']);
    expect(warnings).toContainEqual(expect.stringContaining('write --pods A.yaml B.yaml'));
  });

  it('rejects a further file that does not exist', async () => {
    const { status, stderr } = await run('qos', '--pods', DB, 'none.yaml');
    expect([status, stderr]).toEqual([64, expect.stringContaining('none.yaml (there is no such file)')]);
  });

  it('warns about the files that it skips in a directory, and names an invalid file', async () => {
    mkdirSync(place.path('mixed/old'), { recursive: true });
    const qos = () => run('qos', '--pods', place.path('mixed'));
    expect((await qos()).status).toBe(66);
    for (const name of ['web.yaml', 'web.txt', '.web.swp']) cpSync(WEB, place.path(`mixed/${name}`));
    expect((await qos()).warnings).toContainEqual(expect.stringMatching(/are read, not web\.txt\b.* old\/$/));
    place.write('mixed/z.yaml', 'kind: [');
    expect(await qos()).toMatchObject({
      status: 65,
      stderr: expect.stringContaining('mixed/z.yaml:') as unknown,
    });
  });

  it('builds a fake node whose manifests can be given again, with a PriorityClass from another file', async () => {
    const replica = place.write(
      'replica.yaml',
      '{apiVersion: v1, kind: Pod, metadata: {name: replica}, spec: {priorityClassName: database, containers: [{name: a, image: a}]}}',
    );
    const [root, pods] = [place.path('tree'), ['--pods', replica, DB]];
    expect(
      (await run('fake-tree', '--dir', root, '--kubelet-config', 'examples/kubelet.yaml', ...pods)).warnings,
    ).toEqual([]);
    expect((await run('rank', '--root', root)).stdout).toMatch(/1\. +default\/replica +BestEffort +1000 /);
    for (const command of ['plan', 'rank'])
      expect(await run(command, '--root', root, ...pods)).toEqual(await run(command, '--root', root));
    expect((await run('explain', '--root', root, ...pods, 'default/db')).status).toBe(0);
  });

  it('still reads static pods with dir:, and fake-tree says so', async () => {
    const { warnings } = await run('fake-tree', '--dir', place.path('static'), '--pods', 'dir:examples/pods');
    expect(warnings).toContainEqual(expect.stringContaining('for ordinary pods, leave out dir:'));
    expect((await run('rank', '--root', place.path('static'))).stdout).toMatch(/3\s+critical/);
  });
});
