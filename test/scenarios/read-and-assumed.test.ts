import { beforeEach, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { NodeFolder } from '../fakes/node/node-folder.ts';
import { RecordingIo } from '../fakes/program/recording-io.ts';
import { type ProgramRun, run } from '../fakes/program/run-command.ts';

const KUBELET = 'var/lib/kubelet/config.yaml';
const TICK = ['run', '--once', '--listen', 'none'];

let node: NodeFolder;
let built: ProgramRun;
const build = (...more: readonly string[]): Promise<ProgramRun> =>
  run('fake-tree', '--dir', node.root, '--pods', 'examples/pods', ...more);

beforeEach(async () => {
  node = new NodeFolder('empty');
  built = await build('--kubelet-config', 'examples/kubelet.yaml');
  return () => {
    node.remove();
  };
});

describe('fake-tree', () => {
  it('says where it has copied the pods and the configuration', () => {
    expect(built.stderr).toContain(
      `Copied the pods to ${node.path('pods.json')}, and examples/kubelet.yaml to ${node.path(KUBELET)}.`,
    );
  });

  it.each([
    ['default/web/nobody', 'did you mean default/web/app?'],
    ['default/web', 'did you mean default/web/app?'],
    ['default/web-0/app', 'did you mean default/web/app?'],
    ['zzzzzzzz', 'write namespace/pod/container, as in default/batch/job, '],
  ])('warns of usage given for the unknown container %s, and applies the rest', async (key, remedy) => {
    const usage = node.scratch.write(
      'usage.yaml',
      `${key}: {current: 1Mi}\ndefault/batch/job: {current: 1Gi}`,
    );
    const { stderr, warnings } = await build('--usage', usage);
    expect(stderr).toContain('ready, with made-up usage for 2 containers');
    expect(warnings.join()).toContain(
      `${key} is ignored, since no such container is among the pods; ${remedy}`,
    );
  });

  it('names only the file that contains the skipped object in its warning', async () => {
    const file = node.scratch.write('service.yaml', '{apiVersion: v1, kind: Service, metadata: {name: web}}');
    expect((await build(file)).warnings).toContain(
      `${file}: 1 object that is not a pod was left out (Service)`,
    );
  });
});

describe('the agent', () => {
  it('names the files that it watches', async () => {
    const io = new RecordingIo();
    io.stop.abort('SIGTERM');
    await runProgram(['run', '--root', node.root, '--listen', 'none'], io);
    const watched = /info: watching (.*)/.exec(io.stdout)?.[1]?.split(', ');
    for (const file of ['etc/nodeqos/nodeqos.yaml', KUBELET, 'pods.json'])
      expect(watched).toContain(node.path(file));
  });

  it.each([
    ['mode: dry-run', 'this run leaves no cgroup value changed'],
    ['mode: enforce', 'some cgroup values stay changed, and nodeqos reset restores the originals'],
    ['mode: enforce\nmemoryQos: {onStop: reset}', 'the original cgroup values are restored'],
  ])('says at its stop what happens to the values that it wrote, with %j', async (settings, text) => {
    node.write(
      'etc/nodeqos/nodeqos.yaml',
      `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n${settings}`,
    );
    expect((await run(...TICK, '--root', node.root)).stdout).toContain(`is stopping: done; ${text}\n`);
  });
});

it.each([['plan'], ['apply'], TICK])(
  '%s warns of the assumed kubelet version only if the values depend on it',
  async (...argv) => {
    const warnings = async (...more: readonly string[]): Promise<string> =>
      (await run(...argv, '--root', node.root, ...more)).warnings.join('\n');
    const assumed = /kubelet 1\.37 is assumed.*--kubelet-version/;
    expect(await warnings()).not.toMatch(assumed);
    node.write(
      KUBELET,
      'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nfeatureGates: {MemoryQoS: true}',
    );
    expect(await warnings()).toMatch(assumed);
    expect(await warnings('--kubelet-version', '1.34')).not.toMatch(assumed);
  },
);
