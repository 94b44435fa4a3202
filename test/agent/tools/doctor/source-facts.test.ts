import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import type { DoctorCheck } from '#agent/tools/doctor/rules/check.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const OWN = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';

/** Stands for the kubelet and the API server, which doctor asks for the pods, and hangs up. */
const peer = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(peer, 'listening');
const PEER = `127.0.0.1:${(peer.address() as AddressInfo).port}`;
afterAll(() => peer.close());

function kubeconfig(user: object, cluster: object = {}): string {
  return JSON.stringify({
    'current-context': 'a',
    contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
    clusters: [{ name: 'a', cluster: { server: `https://${PEER}`, ...cluster } }],
    users: [{ name: 'a', user }],
  });
}

let node: NodeFolder;

beforeEach(() => {
  node = new NodeFolder({ 'kubepods/cgroup.controllers': 'cpu memory\n' });
  node.write({
    'srv/pods.yaml': 'kind: List\nitems: []\n',
    'srv/token': 'secret',
    'srv/config': kubeconfig({ tokenFile: 'token' }),
  });
});

afterEach(() => {
  node.remove();
});

async function told(id: string, yaml: string): Promise<string> {
  node.write({ 'etc/nodeqos/nodeqos.yaml': OWN + yaml.replace('PEER', PEER) });
  const io = new RecordingIo();
  const status = await runProgram(['doctor', '--root', node.root, '--node-name', 'mill-1', '-o', 'json'], io);
  const { checks } = JSON.parse(io.stdout) as { readonly checks: readonly DoctorCheck[] };
  const check = checks.find((one) => one.id === id);
  return `${status} ${check?.state}: ${check?.found}`.replaceAll(node.root, 'NODE').replace(PEER, 'PEER');
}

describe('the sources of a node', () => {
  it.each([
    ['pods: {source: "file:/srv/pods.yaml"}', '0 ok: file:NODE/srv/pods.yaml'],
    ['pods: {source: "file:/srv/none.yaml"}', '69 missing: NODE/srv/none.yaml is not there'],
    ['pods: {source: "file:/srv"}', '0 ok: file:NODE/srv'],
    ['pods: {source: "dir:/srv"}', '0 ok: dir:NODE/srv'],
    ['pods: {source: "dir:/srv/"}', '0 ok: dir:NODE/srv'],
    ['pods: {source: "dir:/none"}', '69 missing: NODE/none is not there'],
    ['pods: {source: "dir:/srv/token"}', '69 missing: NODE/srv/token is not a readable directory'],
    ['pods: {source: "cri:/nowhere/c.sock"}', '69 missing: /nowhere/c.sock is not a visible socket'],
    ['pods: {source: "kubelet:http://PEER"}\neviction: {evictor: cgroup}', '0 ok: kubelet:http://PEER'],
    [
      'pods: {source: "kubelet:https://PEER"}\nkubelet: {tokenFile: /srv/token}\neviction: {evictor: cgroup}',
      '0 ok: kubelet:https://PEER',
    ],
    [
      'pods: {source: "kubelet:https://PEER"}\nkubelet: {tokenFile: /srv/none}',
      '69 missing: kubelet:https://PEER needs credentials, and /srv/none is not there',
    ],
    [
      'pods: {source: api}\napi: {kubeconfig: /srv/config}',
      '0 ok: api, by NODE/srv/config, for the pods of node mill-1',
    ],
    [
      'pods: {source: api}\napi: {kubeconfig: /srv/none}',
      '69 missing: api: NODE/srv/none cannot be read (ENOENT)',
    ],
    ['pods: {source: api}', '69 missing: api: no kubeconfig is named, and nodeqos is not running in a pod'],
  ])('the pod source is checked for %s', async (yaml, expected) => {
    expect(await told('pods-source', yaml)).toBe(expected);
  });

  it('auto takes the static pods, if there are any', async () => {
    expect(await told('pods-source', '')).toBe('0 warning: auto: no pod source was found');
    node.write({
      'k8s/a.yaml': 'kind: Pod\n',
      'var/lib/kubelet/config.yaml':
        'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nstaticPodPath: /k8s\n',
    });
    expect(await told('pods-source', '')).toBe('0 ok: auto: static pods of NODE/k8s');
  });

  it.each([
    ['', '0 ok: the cgroup tree'],
    ['stats: {source: "summary:/srv/token"}', '0 ok: file:NODE/srv/token'],
    ['stats: {source: "summary:/srv/none"}', '69 missing: NODE/srv/none is not there'],
    ['stats: {source: "kubelet:http://PEER"}', '0 ok: kubelet:http://PEER'],
  ])('the stats source is checked for %s', async (yaml, expected) => {
    expect(await told('stats-source', yaml)).toBe(expected);
  });

  it('an evictor without an endpoint is the only thing reported missing', async () => {
    expect(await told('evictor', 'eviction: {evictor: cri}')).toMatch(
      /^69 missing: the evictor cri is unavailable/,
    );
    expect(await told('evictor', 'eviction: {evictor: api}')).toMatch(
      /^69 missing: the evictor api is unavailable/,
    );
    expect(await told('evictor', 'eviction: {evictor: cgroup}')).toBe('0 ok: cgroup');
  });
});

describe('a kubeconfig that other commands refuse', () => {
  it.each([
    ['runs a command', kubeconfig({ exec: { command: 'aws' } })],
    ['checks no certificate', kubeconfig({ token: 'secret' }, { 'insecure-skip-tls-verify': true })],
    ['names a token file that is missing', kubeconfig({ tokenFile: 'none' })],
    ['has a damaged authority', kubeconfig({ token: 'secret' }, { 'certificate-authority': 'token' })],
    ['has no context', '{}'],
  ])('is refused by doctor with the same message, for pods and for evictions: it %s', async (_, text) => {
    const api = 'api: {kubeconfig: /srv/config}\n';
    node.write({ 'srv/config': text });
    const ofPods = await told('pods-source', `${api}pods: {source: api}`);
    const io = new RecordingIo();
    await runProgram(['plan', '--root', node.root], io);
    const refusal = /NODE\/srv\/.*/.exec(io.stderr.replaceAll(node.root, 'NODE'))?.[0] ?? io.stderr;
    expect(ofPods).toBe(`69 missing: ${refusal}`);
    expect(ofPods).not.toContain('secret');
    const ofEvictor = await told(
      'evictor',
      `${api}pods: {source: "file:/srv/pods.yaml"}\neviction: {evictor: api, alongsideKubelet: act, thresholds: {hard: {memory.available: 1Gi}}}`,
    );
    expect(ofEvictor).toMatch(/ warning: none: /);
    expect(ofEvictor).toContain(refusal);
  });
});
