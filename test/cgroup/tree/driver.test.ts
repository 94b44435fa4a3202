import { describe, expect, it } from 'vitest';
import { chooseDriver, detectDriver } from '#cgroup/tree/driver.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';

describe('detectDriver', () => {
  it.each([
    ['detects systemd from kubepods.slice', ['kubepods.slice/'], '/', 'systemd'],
    ['detects cgroupfs from a plain kubepods folder', ['kubepods/'], '/', 'cgroupfs'],
    ['detects no driver if neither kubepods nor kubepods.slice exists', ['system.slice/'], '/', undefined],
    [
      'detects no driver if both kubepods and kubepods.slice exist',
      ['kubepods/', 'kubepods.slice/'],
      '/',
      undefined,
    ],
    [
      'detects systemd below a nested cgroupRoot',
      ['kubelet.slice/kubelet-kubepods.slice/'],
      '/kubelet',
      'systemd',
    ],
    ['detects cgroupfs below a nested cgroupRoot', ['kubelet/kubepods/'], '/kubelet', 'cgroupfs'],
    ['detects no driver if kubepods is outside cgroupRoot', ['kubepods.slice/'], '/kubelet', undefined],
  ])('%s', (_name, folders, root, driver) => {
    const tree = new FakeTree(Object.fromEntries(folders.map((folder) => [folder, ''])));
    expect(detectDriver(tree, root)).toBe(driver);
  });

  it('ignores a kubepods directory that cannot be listed', () => {
    const tree = new FakeTree({ 'kubepods/': '', 'kubepods.slice/': '' }).failFolder('kubepods', 'EACCES');
    expect(detectDriver(tree, '/')).toBe('systemd');
  });
});

describe('chooseDriver', () => {
  const base = {
    asked: undefined,
    found: undefined,
    configured: 'cgroupfs',
    isConfiguredExplicitly: false,
  } as const;
  const said = (message: string) => [
    { code: 'cgroup-driver-disagreement', message, cgroup: null, pod: null },
  ];

  it.each([
    ['nothing said: the default of the configuration', base, 'cgroupfs', []],
    ['the configuration', { ...base, configured: 'systemd', isConfiguredExplicitly: true }, 'systemd', []],
    ['the tree wins over an unstated default without a word', { ...base, found: 'systemd' }, 'systemd', []],
    [
      'the tree wins over what is stated',
      { ...base, found: 'systemd', isConfiguredExplicitly: true },
      'systemd',
      said('cgroup driver systemd is used, but KubeletConfiguration says cgroupfs'),
    ],
    [
      'what is asked wins over the tree',
      { ...base, asked: 'cgroupfs', found: 'systemd' },
      'cgroupfs',
      said('cgroup driver cgroupfs is used, but the cgroup tree is laid out by systemd'),
    ],
    [
      'what is asked wins over both',
      { ...base, asked: 'systemd', found: 'cgroupfs', isConfiguredExplicitly: true },
      'systemd',
      said(
        'cgroup driver systemd is used, but the cgroup tree is laid out by cgroupfs and KubeletConfiguration says cgroupfs',
      ),
    ],
    [
      'all agree',
      { asked: 'systemd', found: 'systemd', configured: 'systemd', isConfiguredExplicitly: true },
      'systemd',
      [],
    ],
  ] as const)('%s', (...[, sources, driver, warnings]) => {
    expect(chooseDriver(sources)).toEqual({ driver, warnings });
  });
});
