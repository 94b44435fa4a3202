import { mkdirSync, mkdtempSync, rmSync, statfsSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { observeHostFilesystems, readMovedDirectories } from '#agent/observe/node/disk.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { parseKubeletFlags } from '#config/kubelet/flags.ts';

interface Configured {
  readonly files?: Record<string, string>;
  readonly args?: string[];
  readonly dropInDir?: string;
}

/** A host with these directories. Those of `elsewhere` are on another device, which has no capacity. */
function disksOf(
  directories: string[],
  elsewhere: string[] = [],
  { files = {}, args = [], dropInDir }: Configured = {},
) {
  const host = mkdtempSync(`${tmpdir()}/nodeqos-`);
  onTestFinished(() => {
    rmSync(host, { recursive: true });
  });
  for (const path of [...directories, ...elsewhere.map(dirname)]) mkdirSync(host + path, { recursive: true });
  for (const path of elsewhere) symlinkSync('/proc', host + path);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(host + path), { recursive: true });
    writeFileSync(host + path, text);
  }
  const moved = readMovedDirectories(diskTree(host), parseKubeletFlags('cmdline', args), dropInDir);
  return observeHostFilesystems(moved, host);
}

it('measures a device once if both directories are on it', () => {
  const filesystems = disksOf(['/var/lib/kubelet', '/var/lib/docker']);
  expect([...filesystems.keys()]).toEqual(['nodefs', 'imagefs', 'containerfs']);
  const nodefs = filesystems.get('nodefs');
  expect(filesystems.get('imagefs')).toBe(nodefs);
  expect(filesystems.get('containerfs')).toBe(nodefs);
  const { blocks, bsize, files } = statfsSync(tmpdir(), { bigint: true });
  expect(nodefs).toMatchObject({ capacityBytes: blocks * bsize, inodes: files });
});

it.each([
  ['containerd', '/var/lib/kubelet', '/var/lib/containerd'],
  ['CRI-O', '/var/lib/kubelet', '/var/lib/containers/storage'],
  ['k3s', '/var/lib/kubelet', '/var/lib/rancher/k3s/agent/containerd'],
  ['RKE2', '/var/lib/kubelet', '/var/lib/rancher/rke2/agent/containerd'],
  ['k0s', '/var/lib/k0s/kubelet', '/var/lib/k0s/containerd'],
  ['MicroK8s', '/var/snap/microk8s/common/var/lib/kubelet', '/var/snap/microk8s/common/var/lib/containerd'],
])('finds the directories of %s, on a host that has Docker too', (_, kubelet, runtime) => {
  const filesystems = disksOf([kubelet, '/var/lib/docker'], [runtime]);
  expect(filesystems.get('nodefs')?.capacityBytes).toBeGreaterThan(0n);
  expect(filesystems.get('imagefs')?.capacityBytes).toBe(0n);
  expect(filesystems.get('containerfs')).toBe(filesystems.get('imagefs'));
});

it("measures the kubelet's --root-dir, or the default directory if that is not visible", () => {
  const args = ['--root-dir', '/data/kubelet'];
  expect(disksOf(['/var/lib/kubelet'], ['/data/kubelet'], { args }).get('nodefs')?.capacityBytes).toBe(0n);
  expect(disksOf(['/var/lib/kubelet'], [], { args }).get('nodefs')?.capacityBytes).toBeGreaterThan(0n);
});

const CONTAINERD = '/etc/containerd/config.toml';

it.each<[string, string, string, Configured]>([
  [
    'containerd',
    '/var/lib/containerd',
    '/data/cd',
    { files: { [CONTAINERD]: "version = 3\n# root = '/old'\nroot = '/data/cd'\n[grpc]\n" } },
  ],
  [
    'CRI-O',
    '/var/lib/containers/storage',
    '/data/crio',
    {
      files: { '/etc/containers/storage.conf': '[storage]\nrunroot = "/run/x"\ngraphroot = "/data/crio"\n' },
    },
  ],
  [
    'k3s',
    '/var/lib/rancher/k3s/agent/containerd',
    '/data/k3s/agent/containerd',
    { dropInDir: '/data/k3s/agent/etc/kubelet.conf.d' },
  ],
  [
    'RKE2',
    '/var/lib/rancher/rke2/agent/containerd',
    '/data/rke2/agent/containerd',
    { args: ['--config-dir=/data/rke2/agent/etc/kubelet.conf.d'] },
  ],
])(
  'measures the relocated directory of %s, and not the leftovers at the default path',
  (_, usual, moved, configured) => {
    const filesystems = disksOf(['/var/lib/kubelet', usual], [moved], configured);
    expect(filesystems.get('nodefs')?.capacityBytes).toBeGreaterThan(0n);
    expect(filesystems.get('imagefs')?.capacityBytes).toBe(0n);
  },
);

it("does not mistake the root of a containerd plugin for containerd's own", () => {
  const files = { [CONTAINERD]: 'version = 2\n[plugins.x.options]\n  root = "/run/runc"\n' };
  const filesystems = disksOf(['/var/lib/containerd'], ['/run/runc'], { files });
  expect(filesystems.get('imagefs')?.capacityBytes).toBeGreaterThan(0n);
});

it('omits a filesystem whose directory does not exist', () => {
  expect(disksOf([]).size).toBe(0);
  expect([...disksOf(['/var/lib/kubelet']).keys()]).toEqual(['nodefs']);
  expect([...disksOf(['/var/lib/docker']).keys()]).toEqual(['imagefs', 'containerfs']);
});
