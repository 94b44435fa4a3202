import { existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { kubeconfigPaths, loadRoot } from '#agent/inputs/root.ts';
import { readApiCredentials } from '#agent/peers/api/credentials.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

async function fakeNode() {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const root = place.path('node');
  await run(
    'fake-tree',
    '--dir',
    root,
    '--pods',
    'examples/pods',
    '--kubelet-config',
    'examples/kubelet.yaml',
  );
  const inRoot = (path: string): string => {
    mkdirSync(dirname(root + path), { recursive: true });
    return root + path;
  };
  /** Moves a file or directory to a path that this machine has too, and leaves an absolute link. Returns that path. */
  const moveBehindLink = (path: string): string => {
    const target = place.path(`volume${path}`);
    mkdirSync(dirname(target), { recursive: true });
    renameSync(root + path, inRoot(target));
    symlinkSync(target, root + path);
    return target;
  };
  return { root, inRoot, moveBehindLink };
}

describe('an absolute link below --root stays inside it', () => {
  it.each(['/var', '/var/lib/kubelet/config.yaml', '/pods.json', '/proc', '/sys/fs'])(
    'at %s',
    async (path) => {
      const { root, moveBehindLink } = await fakeNode();
      const entries = async () =>
        JSON.parse((await run('plan', '--root', root, '-o', 'json')).stdout).entries;
      const before = await entries();
      moveBehindLink(path);

      expect(await entries()).toEqual(before);
    },
  );

  it('for the state directory', async () => {
    const { root, moveBehindLink } = await fakeNode();
    const target = moveBehindLink('/var/lib');
    mkdirSync(target);

    expect(await run('apply', '--root', root)).toMatchObject({ status: 0 });
    expect([existsSync(`${root}${target}/nodeqos`), existsSync(`${target}/nodeqos`)]).toEqual([true, false]);
  });

  it.each(['/etc/access/token', 'token'])(
    'for a credential that a kubeconfig names as %s',
    async (tokenFile) => {
      const { root, inRoot, moveBehindLink } = await fakeNode();
      const kubeconfig = inRoot('/etc/access/config');
      const document = {
        'current-context': 'here',
        contexts: [{ name: 'here', context: { cluster: 'here', user: 'here' } }],
        clusters: [{ name: 'here', cluster: { server: 'https://192.0.2.1' } }],
        users: [{ name: 'here', user: { tokenFile } }],
      };
      writeFileSync(kubeconfig, JSON.stringify(document));
      writeFileSync(inRoot('/etc/access/token'), 'of-the-node');
      writeFileSync(moveBehindLink('/etc/access/token'), 'of-this-machine');
      const locate = kubeconfigPaths(await loadRoot({ root }));

      expect(readApiCredentials({ access: { kubeconfig }, env: {}, locate }).headers).toEqual({
        authorization: 'Bearer of-the-node',
      });
    },
  );
});
