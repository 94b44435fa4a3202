import { describe, expect, it } from 'vitest';
import { dropInDirectory, rancherNodeOf } from '#config/kubelet/rancher.ts';

function nodeWith(words: readonly string[], more: Record<string, string> = {}) {
  const node = rancherNodeOf({ 'k3s.io/node-args': JSON.stringify(['agent', ...words]), ...more });
  if (node === undefined) throw new Error('the annotation was not recognised');
  return node;
}

describe("the kubelet's flags in the annotation of k3s", () => {
  it.each([
    [['--kubelet-arg', 'max-pods=9'], ['--max-pods=9']],
    [['--kubelet-arg', '--max-pods=9'], ['--max-pods=9']],
    [['--kubelet-arg', '--max-pods', '9', '--token', '********'], ['--max-pods=9']],
    [['-kubelet-arg', 'max-pods=9'], ['--max-pods=9']],
    [['-kubelet-arg=max-pods=9'], ['--max-pods=9']],
    [['--kubelet-arg', '--pod-max-pids', '-1'], ['--pod-max-pids=-1']],
    [['--kubelet-arg', '--eviction-hard', ''], ['--eviction-hard=']],
    [['--kubelet-arg', '--kube-reserved+', 'cpu=1,memory=1Gi'], ['--kube-reserved=cpu=1,memory=1Gi']],
    [['--kubelet-arg', '--fail-swap-on', '-d', '/data'], ['--fail-swap-on=true']],
    [['--kube-proxy-arg', 'max-pods=9', '--kubelet-arg'], []],
    [
      ['--kubelet-arg', 'max-pods=2', '--kubelet-arg', 'max-pods-=1', '--kubelet-arg', 'max-pods+=3'],
      ['--max-pods=1', '--max-pods=2', '--max-pods=3'],
    ],
  ])('reads %j as %j', (words, flags) => {
    expect(nodeWith(words).kubeletArguments).toEqual(flags);
  });
});

describe('the drop-in directory', () => {
  it.each([
    [[], {}, '/var/lib/rancher/k3s'],
    [['--data-dir', '/old', '--data-dir', '/srv/k3s/'], {}, '/srv/k3s'],
    [['-d', '/srv/k3s'], { K3S_DATA_DIR: '/other' }, '/srv/k3s'],
    [[], { K3S_DATA_DIR: '/srv/k3s' }, '/srv/k3s'],
    [[], { K3S_DATA_DIR: `/srv/k3s/data/${'0a'.repeat(32)}` }, '/srv/k3s'],
  ])('with the options %j and the variables %j is %s', (words, variables, dataDir) => {
    const node = nodeWith(words, { 'k3s.io/node-env': JSON.stringify(variables) });
    expect(dropInDirectory(node)).toBe(`${dataDir}/agent/etc/kubelet.conf.d`);
  });
});

it.each([{}, { 'k3s.io/node-args': 'server' }, { 'k3s.io/node-args': '{}' }])(
  'a Node with the annotations %j is recognised as neither k3s nor RKE2',
  (annotations) => {
    expect(rancherNodeOf(annotations)).toBeUndefined();
  },
);
