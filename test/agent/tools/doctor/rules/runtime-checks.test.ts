import { describe, expect, it } from 'vitest';
import { type FactsChange, toldOf } from '#test/fakes/program/doctor-facts.ts';

const CONTAINERD = {
  path: '/run/containerd/containerd.sock',
  runtime: 'containerd',
  from: 'usual-place',
} as const;
const STATED = { path: '/run/x.sock', runtime: 'a runtime', from: 'KubeletConfiguration' } as const;

describe('the container runtime checks', () => {
  it.each<[string, string, FactsChange, string]>([
    [
      'a socket at the default path',
      'runtime-socket',
      {},
      'ok: containerd at /run/containerd/containerd.sock',
    ],
    [
      'several sockets',
      'runtime-socket',
      {
        runtime: {
          sockets: [
            { ...CONTAINERD, state: 'open' },
            { path: '/a', runtime: 'a', from: 'usual-place', state: 'denied' },
            { path: '/b', runtime: 'b', from: 'usual-place', state: 'no-socket' },
            { path: '/c', runtime: 'c', from: 'usual-place', state: 'open' },
          ],
        },
      },
      'ok: containerd at /run/containerd/containerd.sock; also /a, /c',
    ],
    [
      'no socket',
      'runtime-socket',
      { runtime: { sockets: [{ ...CONTAINERD, state: 'missing' }] } },
      'missing: no socket at the default paths of containerd, CRI-O, cri-dockerd, k3s, microk8s, k0s | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml; ignore this if the node has no runtime',
    ],
    ...['runtime-socket', 'runtime-access'].map((id): [string, string, FactsChange, string] => [
      'none, in the pod of the chart',
      id,
      { runtime: { sockets: [{ ...STATED, state: 'missing' }] }, own: { podsSource: 'api' } },
      'ok: not needed: pods come from api',
    ]),
    [
      'no socket, with pods from the Pods API',
      'runtime-socket',
      { runtime: { sockets: [{ ...STATED, state: 'missing' }] }, own: { podsSource: 'pods-api:/p.sock' } },
      'ok: not needed: pods come from pods-api:/p.sock',
    ],
    [
      'a default path that is not a socket',
      'runtime-socket',
      { runtime: { sockets: [{ ...CONTAINERD, state: 'no-socket' }] } },
      'missing: no socket at the default paths of containerd, CRI-O, cri-dockerd, k3s, microk8s, k0s | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml; ignore this if the node has no runtime',
    ],
    [
      'a socket that the kubelet names, and one at a default path',
      'runtime-socket',
      {
        runtime: {
          sockets: [
            { ...CONTAINERD, state: 'open' },
            { ...STATED, state: 'open' },
          ],
        },
      },
      'ok: a runtime at /run/x.sock; also /run/containerd/containerd.sock',
    ],
    [
      'a socket that nodeqos.yaml names, and one that the kubelet names',
      'runtime-socket',
      {
        runtime: {
          sockets: [
            { ...STATED, state: 'open' },
            { ...STATED, path: '/own', from: 'nodeqos.yaml', state: 'denied' },
          ],
        },
      },
      'ok: a runtime at /own; also /run/x.sock',
    ],
    [
      'a configured socket that is missing',
      'runtime-socket',
      { runtime: { sockets: [{ ...STATED, state: 'missing' }] } },
      'missing: /run/x.sock, which KubeletConfiguration names, is not there | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml to where it listens',
    ],
    [
      'a configured path that is not a socket',
      'runtime-socket',
      { runtime: { sockets: [{ ...STATED, from: 'nodeqos.yaml', state: 'no-socket' }] } },
      'missing: /run/x.sock, which nodeqos.yaml names, is no socket | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml to where it listens',
    ],
    [
      'sockets that were not inspected',
      'runtime-socket',
      { runtime: { sockets: undefined } },
      'not-known: can only be checked on the node | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | run nodeqos doctor on the node',
    ],
    ['an accessible socket', 'runtime-access', {}, 'ok: yes; no request was made'],
    [
      'access that is denied',
      'runtime-access',
      { runtime: { sockets: [{ ...CONTAINERD, state: 'denied' }] } },
      'warning: this user may not open /run/containerd/containerd.sock | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | run as root, or as a user of the group that owns the socket, or with CAP_DAC_OVERRIDE',
    ],
    [
      'access without any socket',
      'runtime-access',
      { runtime: { sockets: [] } },
      'missing: there is none | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml',
    ],
    [
      'access to a configured socket that is missing',
      'runtime-access',
      { runtime: { sockets: [{ ...STATED, state: 'missing' }] } },
      'missing: there is none | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml',
    ],
    [
      'access to a path that is not a socket',
      'runtime-access',
      { runtime: { sockets: [{ ...STATED, state: 'no-socket' }] } },
      'missing: there is none | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | start the runtime, or set runtime.endpoint in nodeqos.yaml',
    ],
    [
      'access to sockets that were not inspected',
      'runtime-access',
      { runtime: { sockets: undefined } },
      'not-known: can only be checked on the node | without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri) | run nodeqos doctor on the node',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
