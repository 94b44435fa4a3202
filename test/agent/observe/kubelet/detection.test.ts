import { describe, expect, it } from 'vitest';
import { detectKubelet } from '#agent/observe/kubelet/detection.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const HEAD = 'Num       RefCount Protocol Flags    Type St Inode Path\n';

function unix(path: string, flags = '00010000'): Record<string, string> {
  return { 'proc/net/unix': `${HEAD}0000000000000000: 00000002 00000000 ${flags} 0001 01 12345 ${path}\n` };
}

function process(pid: number, comm: string, status: string): Record<string, string> {
  return { [`proc/${pid}/comm`]: `${comm}\n`, [`proc/${pid}/status`]: status };
}

const OF_ROOT = 'Name:\tkubelet\nState:\tS (sleeping)\nUid:\t0\t0\t0\t0\n';

describe('a live kubelet', () => {
  it.each<[string, Record<string, string>, string | undefined]>([
    [
      'is detected as a root process named kubelet',
      process(812, 'kubelet', OF_ROOT),
      'process 812 is a kubelet',
    ],
    [
      'is reported as the lowest PID of several',
      { ...process(1000, 'kubelet', OF_ROOT), ...process(812, 'kubelet', OF_ROOT) },
      'process 812 is a kubelet',
    ],
    [
      'is detected by its device-plugins socket',
      unix('/var/lib/kubelet/device-plugins/kubelet.sock'),
      'a kubelet listens on /var/lib/kubelet/device-plugins/kubelet.sock',
    ],
    [
      'is detected by its pod-resources socket',
      unix('/var/lib/kubelet/pod-resources/kubelet.sock'),
      'a kubelet listens on /var/lib/kubelet/pod-resources/kubelet.sock',
    ],
    [
      "is detected by its socket at a distribution's path, whatever the process name",
      { ...unix('/var/snap/microk8s/common/var/lib/kubelet/device-plugins/kubelet.sock') },
      'a kubelet listens on /var/snap/microk8s/common/var/lib/kubelet/device-plugins/kubelet.sock',
    ],
    [
      'is detected by its socket on the node from a pod with its own network namespace',
      {
        ...unix('/run/other.sock'),
        'proc/1/net/unix': unix('/var/lib/kubelet/pod-resources/kubelet.sock')['proc/net/unix'] ?? '',
      },
      'a kubelet listens on /var/lib/kubelet/pod-resources/kubelet.sock',
    ],
    ['is not detected on an empty machine', {}, undefined],
    [
      'is not inferred from a socket that is not listening',
      unix('/var/lib/kubelet/device-plugins/kubelet.sock', '00000000'),
      undefined,
    ],
    ['is not inferred from a socket in /tmp', unix('/tmp/device-plugins/kubelet.sock'), undefined],
    [
      "is not inferred from a device plugin's socket",
      unix('/var/lib/kubelet/device-plugins/gpu.sock'),
      undefined,
    ],
    ['is not inferred from a socket without a path', unix(''), undefined],
    [
      'is not a process of another user',
      process(812, 'kubelet', OF_ROOT.replace('Uid:\t0', 'Uid:\t1000')),
      undefined,
    ],
    [
      'is not a dead process',
      process(812, 'kubelet', OF_ROOT.replace('S (sleeping)', 'Z (zombie)')),
      undefined,
    ],
    ['is not a process that exited while it was read', { 'proc/812/comm': 'kubelet\n' }, undefined],
    ['is not a process of a longer name', process(812, 'kubelet-proxy', OF_ROOT), undefined],
    ['is not a process that may not be read', process(812, '!EACCES', OF_ROOT), undefined],
  ])('%s', (_, files, expected) => {
    expect(detectKubelet(new LiteralTree(files)).running).toBe(expected);
  });
});

describe("a kubelet's command line", () => {
  const service = (pid: number, name: string, ...words: string[]) =>
    new LiteralTree({ ...process(pid, name, OF_ROOT), [`proc/${pid}/cmdline`]: words.join('\0') });
  const first = () => detectKubelet(service(812, 'kubelet', 'kubelet', '--kubeconfig=/first'));

  it('is remembered while the kubelet is down', () => {
    expect(detectKubelet(new LiteralTree({}), first())).toMatchObject({
      running: undefined,
      hasRun: true,
      process: { kubeconfig: '/first' },
    });
  });

  it.each([812, 990])('is read again from a restarted kubelet with the PID %i', (pid) => {
    const restarted = service(pid, 'kubelet', 'kubelet', '--kubeconfig=/second');
    expect(detectKubelet(restarted, first()).process).toMatchObject({ pid, kubeconfig: '/second' });
  });

  it.each([
    ['is kept while RKE2 restarts its kubelet', 'rke2', '/first'],
    ['is forgotten once k3s runs, which embeds its kubelet', 'k3s', undefined],
  ])('%s', (_, distribution, kubeconfig) => {
    const { process: kept, rancher } = detectKubelet(
      service(5, distribution, `${distribution} agent`),
      first(),
    );
    expect([rancher?.distribution, kept?.kubeconfig]).toEqual([distribution, kubeconfig]);
  });
});
