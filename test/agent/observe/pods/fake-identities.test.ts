import { describe, expect, it } from 'vitest';
import type { Pod } from '#agent/model/pod.ts';
import { identitiesInTree, withIdentities } from '#agent/observe/pods/fake-identities.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { cgroupTree } from '#test/fakes/files/tree.ts';

const EMPTY = new Map();
const container = (name: string) =>
  ({ name, type: 'regular', terminated: false, requests: EMPTY, limits: EMPTY }) as const;
const NAMELESS: Pod = {
  namespace: 'shop',
  name: 'web',
  terminating: false,
  isStatic: false,
  isMirror: false,
  hostNetwork: false,
  containers: [container('app'), { ...container('known'), containerId: { runtime: 'containerd', id: 'k' } }],
  overhead: EMPTY,
  tolerations: [],
  volumes: [],
  labels: EMPTY,
};
const POD: Pod = { ...NAMELESS, uid: 'u1', cgroupUid: 'u1' };
const LAYOUT = cgroupLayout('cgroupfs', '/');
const invented = withIdentities([POD])[0]?.containers[0]?.containerId;

describe('the containers of a fake node', () => {
  it('get a made-up ID if they have none and the tree has a cgroup with that ID; an existing ID is kept', () => {
    const tree = cgroupTree({ [`kubepods/besteffort/podu1/${invented?.id ?? ''}`]: {} });
    const [pod] = identitiesInTree([POD], LAYOUT, tree);
    expect(pod?.containers.map(({ containerId }) => containerId)).toEqual([
      invented,
      { runtime: 'containerd', id: 'k' },
    ]);
  });

  it('get no ID if the tree has no such cgroup', () => {
    expect(identitiesInTree([POD], LAYOUT, cgroupTree({ 'kubepods/besteffort/podu1/other': {} }))).toEqual([
      POD,
    ]);
  });

  it('get no ID in a pod without a UID', () => {
    const tree = cgroupTree({ [`kubepods/besteffort/podu1/${invented?.id ?? ''}`]: {} });
    expect(identitiesInTree([NAMELESS], LAYOUT, tree)).toEqual([NAMELESS]);
  });
});
