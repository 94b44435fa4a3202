import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Failure } from '#agent/exit.ts';
import { failedRead, readInputFile } from '#agent/observe/files/input-file.ts';
import { readPods } from '#agent/observe/pods/pod-files.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';

const MANIFEST = 'apiVersion: v1\nkind: Pod\nspec: {containers: [{name: c}]}\nmetadata:\n  name: etcd\n';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-pods-'));
});
afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

function write(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

/** The status and the sentence of what reading throws, the temporary folder as FOLDER. */
function failure(read: () => unknown): unknown {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return [error.status, error.message.replaceAll(folder, 'FOLDER')];
  }
}

function names(source: string, nodeName?: string): readonly string[] {
  return readPods(source, undefined, nodeName).pods.map(({ name }) => name);
}

function warnings(source: string): readonly string[] {
  return readPods(source).warnings.map(
    ({ code, message }) => `${code}: ${message.replaceAll(folder, 'FOLDER')}`,
  );
}

describe('pods of a file', () => {
  it('are read by a bare path and by file:', () => {
    const path = write('pods.yaml', MANIFEST);
    expect(names(path)).toEqual(['etcd']);
    expect(names(`file:${path}`)).toEqual(['etcd']);
    expect(readPods(path).pods[0]?.isStatic).toBe(false);
  });

  it('are rejected with exit status 65 if they are malformed', () => {
    const path = write('pods.yaml', 'kind: Pod\n');
    expect(failure(() => readPods(path))).toEqual([
      65,
      'FOLDER/pods.yaml:1:1: metadata.name: a pod needs a name',
    ]);
  });

  it('are rejected if the path does not exist or leads through a file', () => {
    const path = write('pods.yaml', MANIFEST);
    expect(failure(() => readPods(`${folder}/none`))).toEqual([
      66,
      'FOLDER/none: there is no such file; check the path',
    ]);
    expect(failure(() => readInputFile(folder))).toEqual([
      66,
      'FOLDER: this is a directory; a file was expected',
    ]);
    expect(failure(() => readPods(`${path}/x`))).toEqual([
      66,
      'FOLDER/pods.yaml/x: there is no such file; a part of the path is not a directory',
    ]);
  });

  it('are rejected with exit status 64 if the path is empty', () => {
    for (const source of ['', 'file:', 'dir:']) {
      expect(failure(() => readPods(source))).toEqual([
        64,
        `--pods ${source}: a path is missing; name a file or a directory`,
      ]);
    }
  });

  it.each([
    ['kubelet:https://127.0.0.1:10250', 'a kubelet'],
    ['cri:/run/containerd/containerd.sock', 'a container runtime'],
    ['api', 'the API server'],
  ])('cannot be read from %s by readPods, which gives exit status 64', (source) => {
    expect(failure(() => readPods(source))).toEqual([
      64,
      `--pods ${source}: pods are read from files here; save them to one (kubectl get pods --all-namespaces -o json) and name that`,
    ]);
  });
});

describe('a file that cannot be read', () => {
  it.each([
    ['EACCES', 77, 'f: not permitted to read it; run as a user who may'],
    ['EPERM', 77, 'f: not permitted to read it; run as a user who may'],
    [
      'EFBIG',
      65,
      'f: is too large or does not end: the limit is 64 MB for YAML and 512 MB for JSON; check that it is the right file',
    ],
    ['EIO', 74, 'f: reading it failed (EIO)'],
  ])('with %s gives exit status %s', (code, status, sentence) => {
    const { status: found, message } = failedRead('f', code);
    expect([found, message]).toEqual([status, sentence]);
  });

  it('for lack of permission gives exit status 77', () => {
    const path = write('secret.yaml', MANIFEST);
    chmodSync(path, 0o000);
    if (process.getuid?.() === 0) {
      // Root may read everything; another user is asked what the system says to it.
      chmodSync(folder, 0o755);
      const code = `try { require('fs').readFileSync(${JSON.stringify(path)}) } catch (e) { console.log(e.code) }`;
      const said = execFileSync(process.execPath, ['-e', code], { uid: 65534, gid: 65534, encoding: 'utf8' });
      expect(said).toBe('EACCES\n');
      return;
    }
    expect(failure(() => readInputFile(path))).toEqual([
      77,
      'FOLDER/secret.yaml: not permitted to read it; run as a user who may',
    ]);
  });
});

describe('pods of a manifest folder', () => {
  it('are read as static pods from the files and symlinks directly in it, in name order', async () => {
    write('b.yaml', MANIFEST.replace('etcd', 'second'));
    write(
      'a.json',
      '{"kind":"Pod","apiVersion":"v1","metadata":{"name":"first","namespace":"kube-system"},"spec":{"containers":[{"name":"c"}]}}',
    );
    write('.hidden.yaml', MANIFEST);
    mkdirSync(join(folder, 'd.yaml'));
    writeFileSync(join(folder, 'd.yaml', 'below.yaml'), MANIFEST);
    mkdirSync(join(folder, '.real'));
    writeFileSync(join(folder, '.real', 'x'), MANIFEST.replace('etcd', 'linked'));
    symlinkSync('.real/x', join(folder, 'c'));
    symlinkSync('.real', join(folder, 'e'));
    symlinkSync('nowhere', join(folder, 'f'));
    const server = createServer().listen(join(folder, 'g.yaml'));
    await once(server, 'listening');

    const { pods, warnings: said } = readPods(`dir:${folder}`);
    server.close();
    expect(pods.map(({ namespace, name }) => `${namespace}/${name}`)).toEqual([
      'kube-system/first',
      'default/second',
      'default/linked',
    ]);
    expect(said).toEqual([]);
  });

  it('are static whatever their annotations say, and tolerate every NoExecute taint', () => {
    const annotations =
      '  uid: my-own\n  annotations:\n    kubernetes.io/config.mirror: x\n    kubernetes.io/config.source: api\n';
    write(
      'etcd.yaml',
      `${MANIFEST.replace(/spec.*\n/, '')}${annotations}spec:\n  tolerations:\n  - key: k\n    operator: Exists\n`,
    );
    const [pod] = readPods(`dir:${folder}`).pods;
    expect(pod).toMatchObject({ uid: 'my-own', cgroupUid: 'my-own', isStatic: true, isMirror: false });
    expect(pod?.tolerations).toEqual([
      { key: 'k', operator: 'Exists', value: '', effect: '' },
      { key: '', operator: 'Exists', value: '', effect: 'NoExecute' },
    ]);
    expect(pod).not.toHaveProperty('nodeName');
  });

  it('have no UID where the manifest gives none', () => {
    write('etcd.yaml', MANIFEST);
    const [pod] = readPods(`dir:${folder}`).pods;
    expect(pod).not.toHaveProperty('uid');
    expect(pod).not.toHaveProperty('cgroupUid');
  });

  it('are named after their node where it is known', () => {
    write('etcd.yaml', MANIFEST);
    const [pod] = readPods(`dir:${folder}`, undefined, 'Node-A').pods;
    expect([pod?.name, pod?.nodeName]).toEqual(['etcd-node-a', 'Node-A']);
    expect(names(`dir:${folder}`)).toEqual(['etcd']);
  });

  it('are the first document of each file', () => {
    write('two.yaml', `${MANIFEST}---\n${MANIFEST.replace('etcd', 'second')}`);
    expect(names(`dir:${folder}`)).toEqual(['etcd']);
  });

  it('exclude files that are not Pods, with one warning each', () => {
    write('1-good.yaml', MANIFEST);
    write('2-empty.yaml', '');
    write('3-list.yaml', 'kind: PodList\napiVersion: v1\nitems: []\n');
    write('4-kindless.yaml', 'apiVersion: v1\n');
    write('5-nameless.yaml', 'kind: Pod\n');
    write('6-broken.yaml', 'a: [\n');
    write('7-long.yaml', `${MANIFEST}#${' '.repeat(10 * 1024 * 1024)}`);
    write('8-text', '- just\n- a list\n');
    expect(names(`dir:${folder}`)).toEqual(['etcd']);
    expect(warnings(`dir:${folder}//`)).toEqual([
      'manifest-left-out: left out of the manifests: FOLDER/2-empty.yaml: the file is empty',
      'manifest-left-out: left out of the manifests: FOLDER/3-list.yaml:1:1: kind: a manifest holds one Pod, not PodList',
      'manifest-left-out: left out of the manifests: FOLDER/4-kindless.yaml:1:1: kind: a manifest holds one Pod, not an object without kind',
      'manifest-left-out: left out of the manifests: FOLDER/5-nameless.yaml:1:1: metadata.name: a pod needs a name',
      expect.stringMatching(/^manifest-left-out: left out of the manifests: FOLDER\/6-broken\.yaml:/),
      'manifest-left-out: left out of the manifests: FOLDER/7-long.yaml: it is longer than the 10 MiB that the kubelet reads of a manifest',
      'manifest-left-out: left out of the manifests: FOLDER/8-text:1:1: expected a map, found a list',
    ]);
  });

  it('are refused where the folder is missing or a file', () => {
    const path = write('pods.yaml', MANIFEST);
    expect(failure(() => readPods(`dir:${folder}/none`))).toEqual([
      66,
      'FOLDER/none: there is no such directory; check the path after dir:',
    ]);
    expect(failure(() => readPods(`dir:${path}`))).toEqual([
      66,
      'FOLDER/pods.yaml: this is not a directory; name a file as file:FOLDER/pods.yaml',
    ]);
  });
});

/** A tree of a folder with one manifest, and files that the system does not give. */
class FakeRoot implements FileTree {
  readonly inodeOf = (): undefined => undefined;
  readonly nameOf = (path: string): string => `ROOT/${path}`;

  readFile(path: string): ReturnType<FileTree['readFile']> {
    if (path === 'etc/manifests/a.yaml') return { kind: 'read', text: MANIFEST };
    return path.endsWith('gone.yaml') ? { kind: 'missing' } : { kind: 'failed', code: 'EACCES' };
  }

  readDirectory(path: string): ReturnType<FileTree['readDirectory']> {
    if (path === 'etc/manifests') {
      return { kind: 'read', directories: [], files: ['a.yaml', 'gone.yaml', 'secret.yaml'] };
    }
    return { kind: 'failed', code: 'EACCES' };
  }
}

describe('pods inside a root', () => {
  it('are read through its tree, and an unreadable manifest is skipped with a warning', () => {
    const { pods, warnings: said } = readPods('dir:/etc/manifests', new FakeRoot());
    expect(pods.map(({ name }) => name)).toEqual(['etcd']);
    expect(said.map(({ message }) => message)).toEqual([
      'left out of the manifests: ROOT/etc/manifests/gone.yaml: it went away while it was read',
      'left out of the manifests: ROOT/etc/manifests/secret.yaml: not permitted to read it; run as a user who may',
    ]);
  });

  it('are rejected if permission to read the folder is denied', () => {
    expect(failure(() => readPods('dir:/root', new FakeRoot()))).toEqual([
      77,
      'ROOT/root: not permitted to read it; run as a user who may',
    ]);
    expect(failure(() => readPods('/pods.yaml', new FakeRoot()))).toEqual([
      77,
      'ROOT/pods.yaml: not permitted to read it; run as a user who may',
    ]);
  });
});
