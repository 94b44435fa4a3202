// Each case provokes a hint about a peer or the agent, and follows it. The hint must be gone, and the command must succeed.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { CertificateAuthority } from '#test/fakes/peers/certificates.ts';
import { FakeCriServer } from '#test/fakes/peers/cri-server.ts';
import { KubeletServer, sendJson } from '#test/fakes/peers/kubelet-server.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';

/** Changes to a setup that works. A way to follow a hint replaces the fields that it has. */
interface Inputs {
  readonly options?: string;
  /** nodeqos.yaml, and its section `kubelet`. */
  readonly settings?: object;
  readonly kubelet?: object;
  /** The kubeconfig, and its only cluster and user. */
  readonly kubeconfig?: object;
  readonly cluster?: object;
  readonly user?: object;
  /** What the API server's RBAC denies. */
  readonly forbidden?: string;
  /** Files by their paths in the node. */
  readonly files?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
}
type Hint = readonly [hint: string, provoking: Inputs, ...ways: Inputs[]];

const place = new TempFolder();
const root = place.path('node');
await run('fake-tree', '--dir', root, '--pods', 'examples/pods');

const rootCa = new CertificateAuthority('root');
const ca = new CertificateAuthority('intermediate', rootCa);
const sibling = new CertificateAuthority('sibling', rootCa);
const leaf = ca.issue({ commonName: 'server', use: 'server', names: ['IP:127.0.0.1', 'DNS:server'] });
// The whole chain is sent, so that only the client's choice of CA keeps the root from being trusted.
const serving = { ...leaf, certificate: leaf.certificate + ca.certificate + rootCa.certificate };
const api = new ApiServer(['DNS:kubernetes']);
await api.start();
api.tokens.set('valid', 'agent');
const client = api.authority.issue({ commonName: 'agent', use: 'client' });
const stranger = sibling.issue({ commonName: 'agent', use: 'client' });
const clientCa = api.authority.certificate;
const kubelet = await KubeletServer.start({ serving, clientCa });
kubelet.tokens.add('valid');
const strict = await KubeletServer.start({ serving, clientCa, requiresClient: true });
const readOnly = await KubeletServer.start({});
const slow = await KubeletServer.start({});
slow.instead = (response) => setTimeout(sendJson, 300, response, slow.pods);
const runtime = await FakeCriServer.started();
const prometheus = await KubeletServer.start({ serving });
const plainPrometheus = await KubeletServer.start({});
prometheus.instead = (response, { url = '', headers }) => {
  const { pathname, searchParams } = new URL(url, prometheus.url);
  const isOfAgents = /^nodeqos_agent_info$|omitted/.test(searchParams.get('query') ?? '');
  const result = isOfAgents ? [{ metric: { node: 'n1', site: 'a' }, value: [1, '0'] }] : [];
  if (pathname.startsWith('/graph')) response.writeHead(404).end();
  else if (pathname.startsWith('/private') && !headers.authorization) response.writeHead(401).end();
  else sendJson(response, { status: 'success', data: { resultType: 'vector', result } });
};
plainPrometheus.instead = prometheus.instead;
/** It ends every handshake with the fatal alert internal_error. */
const unapproved = createServer((socket) => {
  socket.on('error', () => undefined).once('data', () => socket.end(Buffer.from('15030300020250', 'hex')));
}).listen(0, '127.0.0.1');
await once(unapproved, 'listening');
const taken = `127.0.0.1:${(unapproved.address() as AddressInfo).port}`;

afterAll(async () => {
  for (const server of [api, kubelet, strict, readOnly, slow, prometheus, plainPrometheus])
    await server.stop();
  unapproved.close();
  runtime.remove();
  place.remove();
});

const KUBELET_HEAD = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';
const FILES = {
  'api.crt': clientCa,
  'ca.crt': ca.certificate,
  'sibling.crt': sibling.certificate,
  'client.crt': client.certificate,
  'client.key': client.key,
  'stranger.pem': stranger.certificate + stranger.key,
  'kubelet.yaml': KUBELET_HEAD,
  headers: 'Authorization: Basic YTpi',
  token: 'valid',
};

async function ask(command: string, inputs: Inputs) {
  const cluster = { server: api.url, 'certificate-authority': 'api.crt', 'tls-server-name': 'kubernetes' };
  const kubeconfig = JSON.stringify({
    'current-context': 'c',
    contexts: [{ name: 'c', context: { cluster: 'c', user: 'u' } }],
    clusters: [{ name: 'c', cluster: { ...cluster, ...inputs.cluster } }],
    users: [{ name: 'u', user: inputs.user ?? { tokenFile: 'token' } }],
    ...inputs.kubeconfig,
  });
  const settings = JSON.stringify({
    apiVersion: 'nodeqos.dev/v1alpha1',
    kind: 'NodeQosConfiguration',
    listen: 'none',
    kubeletConfiguration: { file: '/kubelet.yaml' },
    api: { kubeconfig: '/kubeconfig', deadline: '1m' },
    runtime: { deadline: '1m' },
    kubelet: { caFile: '/ca.crt', tokenFile: '/token', deadline: '1m', ...inputs.kubelet },
    ...inputs.settings,
  });
  for (const [name, text] of Object.entries({ ...FILES, kubeconfig, settings, ...inputs.files }))
    place.write(`node/${name}`, text);
  api.forbidden.clear();
  api.forbidden.add(inputs.forbidden ?? '');
  const onNode = command === 'advise' ? '' : `--root ${root} --config ${root}/settings`;
  const env = { NODE_NAME: 'n1', SSL_CERT_FILE: `${root}/ca.crt`, ...inputs.env };
  const io = Object.assign(new RecordingIo(), { env });
  const status = await runProgram(`${command} ${onNode} ${inputs.options ?? ''}`.trim().split(/ +/), io);
  return { status, text: [io.stdout, io.stderr, ...io.warnings].join(' ').replaceAll(/\s+/g, ' ') };
}

const source = (name: string, more = {}): Inputs => ({ settings: { pods: { source: name }, ...more } });
const at = (url: string): Inputs => source(`kubelet:${url}`);
const asking = (url: string, more = ''): Inputs => ({ options: `--prometheus ${url} ${more}` });
const authority = (file?: string): Inputs => ({ cluster: { 'certificate-authority': file } });
const trusting = (file: string): Inputs => ({ env: { SSL_CERT_FILE: `${root}/${file}` } });
const pair = (clientCertificateFile: string, clientKeyFile: string): Inputs => ({
  kubelet: { clientCertificateFile, clientKeyFile, tokenFile: undefined },
});
const token = (text: string): Inputs => ({ files: { token: text } });
const headers = (text: string): Inputs => ({ files: { headers: text } });
const kubeletHas = (yaml: string): Inputs => ({ files: { 'kubelet.yaml': KUBELET_HEAD + yaml } });
const CLIENT = { user: { 'client-certificate': 'client.crt', 'client-key': 'client.key' } };
const TOKEN = { user: { tokenFile: 'token' } };
const PAIR = pair('/client.crt', '/client.key');
const SERVER = { cluster: { server: api.url } };
const KUBECONFIG = { settings: { api: { kubeconfig: '/kubeconfig', deadline: '1m' } } };
const TOKEN_FILE = `--prometheus-token-file ${root}/token`;
const HEADER_FILE = `--prometheus-header-file ${root}/headers`;
const PRIVATE = `${prometheus.url}/private`;
const CRI = source(`cri:${runtime.socket}`);

const API_HINTS: readonly Hint[] = [
  ['set api.kubeconfig to a kubeconfig file', { settings: { api: {} } }, KUBECONFIG],
  ['to a valid kubeconfig file', { settings: { api: { kubeconfig: '/token' } } }, KUBECONFIG],
  ['use-context', { kubeconfig: { 'current-context': undefined } }, { kubeconfig: {} }],
  [
    'set certificate-authority instead',
    { cluster: { 'insecure-skip-tls-verify': true } },
    authority('api.crt'),
  ],
  ['remove the proxy', { cluster: { 'proxy-url': readOnly.url } }, SERVER],
  ['unencrypted; use https', { cluster: { server: api.url.replace('https', 'http') } }, SERVER],
  ['use https://HOST:PORT', { cluster: { server: `127.0.0.1:${api.port}` } }, SERVER],
  ['no serving certificate yet; check its log', { cluster: { server: `https://${taken}` } }, SERVER],
  ['or set tls-server-name in', { cluster: { 'tls-server-name': undefined } }, SERVER],
  ["use the cluster's CA certificate", authority('ca.crt'), authority('api.crt')],
  ["system's store or SSL_CERT_FILE", authority(), authority('api.crt'), trusting('api.crt')],
  ['provide one in PEM format', authority('token'), authority('api.crt')],
  ['use a token file or a client certificate', { user: { exec: { command: 'login' } } }, TOKEN, CLIENT],
  ['impersonation; give it a token of its own', { user: { token: 'valid', as: 'admin' } }, TOKEN],
  ['add one of them', { user: {} }, TOKEN, CLIENT],
  ['must be set together', { user: { 'client-key': 'client.key' } }, CLIENT],
  ['provide a matching pair', { user: { ...CLIENT.user, 'client-key': 'stranger.pem' } }, CLIENT],
  ['replace it with a service account token', token('two words'), token('valid')],
  ['replace it with a current one', token('expired'), token('valid')],
  ['grant it the verb "list" on pods', { forbidden: 'list pods' }, { forbidden: '' }],
  [
    'with --node-name or NODE_NAME',
    { env: { NODE_NAME: 'n_1' } },
    { env: {} },
    { options: '--node-name n1' },
  ],
];
api.store.put('pods', {
  metadata: { namespace: 'a', name: 'b' },
  spec: { nodeName: 'n1', containers: [{ name: 'c' }] },
});

const KUBELET_HINTS: readonly Hint[] = [
  ["set kubelet.caFile to the cluster's CA", { kubelet: { caFile: '/sibling.crt' } }, { kubelet: {} }],
  ['set kubelet.caFile to a file that does', { kubelet: { caFile: '/token' } }, { kubelet: {} }],
  ['set kubelet.serverName', { kubelet: { serverName: 'x' } }, { kubelet: { serverName: 'server' } }],
  ['to a token that was issued by this cluster', token('expired'), token('valid')],
  ['a file that contains only the token', token('Bearer valid'), token('valid')],
  ['clientKeyFile to a pair that is signed', pair('/stranger.pem', '/stranger.pem'), PAIR],
  ['its matching key', pair('/client.crt', '/stranger.pem'), PAIR],
];

const SOURCE_HINTS: readonly Hint[] = [
  ['or raise kubelet.deadline', { ...at(slow.url), kubelet: { deadline: '100ms' } }, { kubelet: {} }],
  ['set kubelet.clientCertificateFile and clientKeyFile', at(strict.url), PAIR],
  ['kubectl certificate approve', at(`https://${taken}`), at(kubelet.url)],
  ['whether it expects http', at(readOnly.url.replace('http', 'https')), at(readOnly.url)],
  ['without a path or a query', at(`${kubelet.url}/pods`), at(kubelet.url)],
  ['set kubelet.tokenFile to authenticate', at(kubelet.url.replace('//', '//a:b@')), at(kubelet.url)],
  ['correct the path in the pod source', source(`cri:${root}/none`), CRI],
  ['names no socket; give its path', { options: '--pods cri:' }, { options: `--pods cri:${runtime.socket}` }],
];

const PROMETHEUS_HINTS: readonly Hint[] = [
  [
    'name its authority in SSL_CERT_FILE',
    { ...asking(prometheus.url), ...trusting('sibling.crt') },
    trusting('ca.crt'),
  ],
  ['use http://', asking(plainPrometheus.url.replace('http', 'https')), asking(plainPrometheus.url)],
  ['give a URL such as', asking(`127.0.0.1:${plainPrometheus.port}`), asking(plainPrometheus.url)],
  ['without a page such as /graph', asking(`${prometheus.url}/graph`), asking(prometheus.url)],
  [
    'give a token that may query it',
    asking(PRIVATE),
    asking(PRIVATE, TOKEN_FILE),
    asking(PRIVATE, HEADER_FILE),
  ],
  ['"Authorization: Basic ..."', asking(PRIVATE.replace('//', '//a:b@')), asking(PRIVATE, HEADER_FILE)],
  ['keep only one', asking(PRIVATE, `${TOKEN_FILE} ${HEADER_FILE}`), asking(PRIVATE, TOKEN_FILE)],
  ['only the token, on one line', { ...asking(PRIVATE, TOKEN_FILE), ...token('a\nb') }, token('a')],
  [
    'one "Name: value" per line',
    { ...asking(prometheus.url, HEADER_FILE), ...headers('A=b') },
    headers('A: b'),
  ],
  [
    'remove this line',
    { ...asking(prometheus.url, HEADER_FILE), ...headers('A: b\nHost: c') },
    headers('A: b'),
  ],
  [
    'or leave the option out',
    asking(prometheus.url, '--prometheus-cluster a'),
    asking(prometheus.url),
    asking(prometheus.url, '--prometheus-cluster site=a'),
  ],
  ['leave one of them out', asking(prometheus.url, `--root ${root}`), asking(prometheus.url)],
  ['such as 10m', asking(prometheus.url, '--min-watched 0s'), asking(prometheus.url, '--min-watched 10m')],
  [
    'without a kind',
    asking(prometheus.url, '--workload deploy/api'),
    asking(prometheus.url, '--workload api,worker-*'),
  ],
];

const AGENT_HINTS: readonly Hint[] = [
  [
    'leave out any --stats',
    {
      settings: { pods: { source: '/pods.json' }, reclaim: { bestEffort: 'enforce' } },
      files: { summary: '{"node": {}, "pods": []}' },
      options: `--stats summary:${root}/summary`,
    },
    { options: '' },
  ],
  [
    'give another address as listen or --listen',
    source('/pods.json', { listen: taken }),
    source('/pods.json', { listen: '127.0.0.1:0' }),
    { options: `--listen unix:${root}/agent.sock` },
  ],
  [
    'write 127.0.0.1:PORT or unix:PATH',
    { ...source('/pods.json'), options: '--page :0' },
    { options: '--page 127.0.0.1:0' },
  ],
  [
    'protects any pod; set memoryQos: {reservationPolicy: Soft, protection: safe}',
    source('/pods.json'),
    source('/pods.json', {
      memoryQos: { reservationPolicy: 'Soft', protection: 'safe' },
    }),
  ],
  [
    'choose a path outside the mount',
    source('/pods.json', { stateDir: '/sys/fs/cgroup/a' }),
    source('/pods.json', { stateDir: '/a' }),
  ],
];

const DOCTOR_HINTS: readonly Hint[] = [
  [
    'or in eviction.thresholds.hard',
    kubeletHas('evictionHard: {nodefs.available: 5%}'),
    kubeletHas('evictionHard: {memory.available: 1Gi}'),
    { settings: { eviction: { thresholds: { hard: { 'memory.available': '1Gi' } } } } },
  ],
  [
    'or kubeletConfiguration.file',
    { settings: { kubeletConfiguration: {} } },
    { settings: {} },
    { options: `--kubelet-config ${root}/kubelet.yaml` },
  ],
  ['name a kubeconfig that can be read', source('api', { api: {} }), source('api')],
  ['correct the kubeconfig', { ...source('api'), user: {} }, TOKEN],
  [
    'name a valid kubeconfig in api.kubeconfig',
    source('api', { profile: 'protect', api: {} }),
    source('api', { profile: 'protect' }),
  ],
  ['set pods.source in nodeqos.yaml to where it listens', source(`cri:${root}/none`), CRI],
  ['put it there, or set pods.source', source('/none.json'), source('/pods.json')],
  ['name a directory in pods.source', source('dir:/token'), source('dir:/proc')],
  ['fix the path in the kubelet section', { kubelet: { tokenFile: '/none' } }, { kubelet: {} }],
  ['or set stateDir in nodeqos.yaml', { settings: { stateDir: '/token' } }, { settings: { stateDir: '/a' } }],
  [
    'correct listen in',
    { settings: { listen: 'unix:a.sock' } },
    { settings: { listen: `unix:${root}/a.sock` } },
  ],
  ['set readOnlyPort: 0', kubeletHas('readOnlyPort: 10255'), kubeletHas('readOnlyPort: 0')],
  ['and remove cgroupDriver', kubeletHas('cgroupDriver: cgroupfs'), kubeletHas('cgroupDriver: systemd')],
  [
    'set memoryQos: {reservationPolicy: Soft, protection: safe}',
    {},
    { settings: { memoryQos: { reservationPolicy: 'TieredReservation', protection: 'safe' } } },
  ],
];

describe.for([
  ['the API server', 'qos --pods api', API_HINTS],
  ['the kubelet', `qos --pods kubelet:${kubelet.url}`, KUBELET_HINTS],
  ['a pod source', 'qos', SOURCE_HINTS],
  ['Prometheus', 'advise', PROMETHEUS_HINTS],
  ['the agent', 'run --once --dry-run', AGENT_HINTS],
  ['the node', 'doctor', DOCTOR_HINTS],
] as const)('following a hint of %s', ([, command, hints]) => {
  it.for(hints)('makes this hint go away: %s', async ([hint, before, ...ways]) => {
    expect((await ask(command, before)).text).toContain(hint);
    for (const way of ways) {
      const after = await ask(command, { ...before, ...way });
      expect(after.text).not.toContain(hint);
      // doctor's status also depends on the machine.
      const valid = command === 'doctor' ? await ask('check', { ...before, ...way }) : after;
      expect(valid.status, valid.text).toBe(0);
    }
  });
});
