import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type ApiClient, apiClient } from '#agent/peers/api/api-client.ts';
import { apiPods } from '#agent/peers/api/pod-informer.ts';
import { FakeClock } from '../fakes/clocks/fake-clock.ts';
import { CertificateAuthority } from '../fakes/peers/certificates.ts';
import { Cluster, SERVICE_ACCOUNT } from './cluster.ts';
import { CHART, helm, lacksHelm } from './helm.ts';
import { play } from './story.ts';
import { until } from './until.ts';

const PODS = '/api/v1/namespaces/default/pods';
const EVENTS = '/api/v1/namespaces/default/events';
const MINE = '/api/v1/nodes/mine';
const LABELS = { 'app.kubernetes.io/managed-by': 'nodeqos' };
const NOT_READY = { key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' };
const PRESSURE = { key: 'nodeqos.dev/memory-pressure', effect: 'NoSchedule' };
const DISRUPTION = { type: 'DisruptionTarget', status: 'True' };
const READY = { type: 'Ready', status: 'True' };

type Request = readonly [method: string, path: string, body?: object];

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start();
  for (const name of ['mine', 'other']) {
    await cluster.plane.api.send('POST', '/api/v1/nodes', {
      metadata: { name, labels: { zone: 'a' } },
      status: { conditions: [READY], capacity: { memory: '1Gi' } },
    });
    await createPod('default', name, { nodeName: name });
    await cluster.plane.api.send('POST', EVENTS, event(name, name));
  }
  await createPod('default', 'unscheduled', {});
});
afterAll(() => cluster.stop());

async function createPod(namespace: string, name: string, spec: object): Promise<void> {
  const { api } = cluster.plane;
  const path = `/api/v1/namespaces/${namespace}`;
  await until(
    'the namespace is usable',
    async () => (await api.status(`${path}/serviceaccounts/default`)) === 200,
  );
  const containers = [{ name: 'main', image: 'none' }];
  await api.send('POST', `${path}/pods`, { metadata: { name }, spec: { ...spec, containers } });
}

/** A token as the kubelet requests it for a pod. */
async function tokenOfPod(name: string, account = SERVICE_ACCOUNT): Promise<string> {
  const spec = { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name } };
  const { status } = await cluster.plane.api.send<{ status: { token: string } }>('POST', `${account}/token`, {
    spec,
  });
  return status.token;
}

/** `allowed`, or the server's message. It is a dry run, which passes through admission like any request. */
async function verdict(token: string | undefined, [method, path, body]: Request): Promise<string> {
  const response = await cluster.plane.api.open(method, `${path}?dryRun=All`, body, token);
  const { message } = JSON.parse(await text(response)) as { message: string };
  return (response.statusCode ?? 500) < 300 ? 'allowed' : message;
}

function evict(name: string, labels: object = LABELS): Request {
  return [
    'POST',
    `${PODS}/${name}/eviction`,
    { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name, labels } },
  ];
}

function event(name: string, host: string, component = 'nodeqos'): object {
  return { metadata: { name }, involvedObject: { kind: 'Node', name: host }, source: { component, host } };
}

function taint(...taints: readonly object[]): Request {
  return ['PATCH', MINE, { spec: { taints } }];
}

function setStatus(status: object): Request {
  return ['PATCH', `${MINE}/status`, { status }];
}

function markPod(name: string, status: object): Request {
  return ['PATCH', `${PODS}/${name}/status`, { status }];
}

/** The server loads policies in the background. */
async function policiesLoaded(token: string): Promise<void> {
  const requests = { pods: evict('other'), node: evict('mine', {}), fields: taint() };
  for (const [name, request] of Object.entries(requests)) {
    const policy = `nodeqos-own-${name}`;
    await until(`${policy} is in force`, async () =>
      new RegExp(`${policy}.*an agent`).test(await verdict(token, request)),
    );
  }
}

/** Adds Linux nodes for a moment, and lists the pods that the DaemonSet controller creates for them. */
async function agentsOnNewNodes(): Promise<readonly string[]> {
  const { api } = cluster.plane;
  // Fargate comes first, so the controller has dealt with it by the time that the others have pods.
  const names = ['fargate-a', 'fargate-b', 'ec2-a', 'ec2-b', 'plain'];
  for (const name of names) {
    const [type, zone] = name.split('-');
    const labels = {
      'kubernetes.io/os': 'linux',
      ...(zone !== undefined && { zone, 'eks.amazonaws.com/compute-type': type }),
    };
    await api.send('POST', '/api/v1/nodes', { metadata: { name, labels } });
  }
  const agents = async () =>
    (
      await api.list<{ spec: { affinity?: object; serviceAccountName: string } }>(
        '/api/v1/namespaces/tools/pods',
      )
    ).flatMap(({ spec }) =>
      names
        .filter((name) => JSON.stringify(spec.affinity ?? {}).includes(`"${name}"`))
        .map((name) => `${name} ${spec.serviceAccountName}`),
    );
  await until('the new nodes have agents', async () => (await agents()).length >= 3);
  const found = await agents();
  for (const name of names) await api.send('DELETE', `/api/v1/nodes/${name}`);
  return found.sort();
}

describe.skipIf(lacksHelm())('the Helm chart', () => {
  it('is installed in another namespace, upgraded to act on its own node, reset and uninstalled', async () => {
    const { plane } = cluster;
    const run = (...args: readonly string[]) => helm(plane.folder, ...args, '-n', 'tools');
    await run('install', 'nodeqos', CHART, '--create-namespace');
    await createPod('tools', 'agent', { nodeName: 'mine', serviceAccountName: 'nodeqos' });
    const token = await tokenOfPod('agent', '/api/v1/namespaces/tools/serviceaccounts/nodeqos');
    expect(await verdict(token, evict('mine'))).toContain('cannot create resource');

    const values = 'mode=enforce,evict.enabled=true,conditions=true,networkPolicy=true';
    const confinement = 'appArmorProfile.type=Unconfined,seLinuxOptions.type=spc_t';
    await run('upgrade', 'nodeqos', CHART, '--set', values, '--set', confinement);
    await policiesLoaded(token);
    expect(await verdict(token, evict('mine'))).toBe('allowed');

    await run('upgrade', 'nodeqos', CHART, '--reuse-values', '--set', 'reset=true');
    const spec = {
      initContainers: [{ name: 'reset' }],
      securityContext: { appArmorProfile: { type: 'Unconfined' } },
    };
    expect(await plane.api.list('/apis/apps/v1/daemonsets')).toMatchObject([
      { spec: { template: { spec } } },
    ]);

    // Pool by pool: only the new account may evict, and the policies bind it too.
    const pools = 'reset=false,mode=dry-run,enforceOn.label=zone,enforceOn.values={a}';
    await run('upgrade', 'nodeqos', CHART, '--reuse-values', '--set', pools, '--no-hooks');
    await createPod('tools', 'enforcer', { nodeName: 'mine', serviceAccountName: 'nodeqos-enforce' });
    const enforcer = await tokenOfPod('enforcer', '/api/v1/namespaces/tools/serviceaccounts/nodeqos-enforce');
    await policiesLoaded(enforcer);
    expect(await verdict(enforcer, evict('mine'))).toBe('allowed');
    expect(await verdict(token, evict('mine'))).toContain('cannot create resource');

    expect(await agentsOnNewNodes()).toEqual(['ec2-a nodeqos-enforce', 'ec2-b nodeqos', 'plain nodeqos']);

    // The hook needs a kubelet: test/kubelet runs it.
    await run('uninstall', 'nodeqos', '--no-hooks');
    const kinds = 'daemonsets,configmaps,clusterroles,clusterrolebindings,validatingadmissionpolicies';
    expect((await plane.kubectl('get', kinds, '-A', '-o', 'name')).stdout).not.toContain('nodeqos');
  });
});

describe('overlays/evict', () => {
  let token = '';

  beforeAll(async () => {
    expect((await cluster.install('evict', ['override-budgets', 'apparmor', 'selinux'])).warnings).toBe('');
    await createPod('nodeqos', 'agent', { nodeName: 'mine', serviceAccountName: 'nodeqos' });
    token = await tokenOfPod('agent');
    await policiesLoaded(token);
  });

  it.each<[string, Request]>([
    ['evict its pod', evict('mine')],
    ['delete its pod', ['DELETE', `${PODS}/mine`]],
    ['mark its pod as disrupted', markPod('mine', { conditions: [DISRUPTION] })],
    ['add its taint', taint(NOT_READY, PRESSURE)],
    ['ease its taint', taint(NOT_READY, { ...PRESSURE, effect: 'PreferNoSchedule' })],
    [
      'add its condition',
      setStatus({ conditions: [READY, { type: 'nodeqos.dev/MemoryPressure', status: 'True' }] }),
    ],
    ['create its Event', ['POST', EVENTS, event('new', 'mine')]],
    ['update its Event', ['PATCH', `${EVENTS}/mine`, { count: 2 }]],
  ])('lets an agent %s', async (_, request) => {
    expect(await verdict(token, request)).toBe('allowed');
  });

  it.each<[string, Request, string]>([
    ['evict a pod of another node', evict('other'), 'may evict only'],
    ['evict an unscheduled pod', evict('unscheduled'), 'may evict only'],
    ['evict without its label', evict('other', {}), 'must be labelled'],
    ['delete a pod of another node', ['DELETE', `${PODS}/other`], 'may delete only'],
    ['mark a pod of another node', markPod('other', { conditions: [DISRUPTION] }), 'and mark no others'],
    ['call its pod ready', markPod('mine', { conditions: [READY] }), 'DisruptionTarget of a pod'],
    ['call its pod failed', markPod('mine', { phase: 'Failed' }), 'the conditions of a pod'],
    [
      'taint another Node',
      ['PATCH', '/api/v1/nodes/other', { spec: { taints: [NOT_READY, PRESSURE] } }],
      'only its own Node',
    ],
    ['remove a foreign taint', taint(PRESSURE), 'only NoSchedule taints'],
    [
      'add a NoExecute taint',
      taint(NOT_READY, { ...PRESSURE, effect: 'NoExecute' }),
      'only NoSchedule taints',
    ],
    ['cordon its Node', ['PATCH', MINE, { spec: { unschedulable: true } }], 'only the taints and conditions'],
    ['remove a label', ['PATCH', MINE, { metadata: { labels: null } }], 'only the taints and conditions'],
    ['change the capacity', setStatus({ capacity: { memory: '2Gi' } }), 'only the taints and conditions'],
    ['change Ready', setStatus({ conditions: [{ ...READY, status: 'False' }] }), 'only conditions under'],
    ["create the kubelet's Event", ['POST', EVENTS, event('new', 'mine', 'kubelet')], 'only its own Events'],
    [
      "take over another node's Event",
      ['PATCH', `${EVENTS}/other`, { source: { host: 'mine' } }],
      'only its own Events',
    ],
  ])('does not let an agent %s, but still lets an administrator', async (_, request, message) => {
    expect(await verdict(token, request)).toContain(message);
    expect(await verdict(undefined, request)).toBe('allowed');
  });

  it('still reports a pod that is gone as not found', async () => {
    expect(await verdict(token, evict('gone'))).toBe('pods "gone" not found');
  });

  it('allows no write with a token that is bound to no pod', async () => {
    expect(await verdict(cluster.installation.token, evict('unscheduled'))).toContain('names no node');
  });

  it('denies none of the requests that an agent makes during a shortage', () =>
    play(cluster, [1], (each) =>
      each(async (story) => {
        const { node } = story;
        const { api } = cluster.plane;
        await story.prepare({ eviction: { evictor: 'api' } });
        // The fake kubelet would run an agent's pod as a workload. A token bound to the Node has the same claim.
        const spec = { boundObjectRef: { apiVersion: 'v1', kind: 'Node', name: node.name } };
        const bound = await api.send<{ status: { token: string } }>('POST', `${SERVICE_ACCOUNT}/token`, {
          spec,
        });
        node.setToken(bound.status.token);
        await node.startAgent();
        await story.protectHog('one');
        await story.beginShortage();
        await story.hogReplaced();
        const writes = [
          'create pods/eviction',
          'patch pods/status',
          'delete pods',
          'create events',
          'patch nodes',
          'patch nodes/status',
        ];
        await story.until('it has made every kind of write', () =>
          writes.every((one) => node.requests(one).length > 0),
        );
        expect(node.requests(...writes).filter(({ status }) => status === 403 || status === 422)).toEqual([]);
        expect(node.requests('patch pods/status')[0]).toMatchObject({ status: 200 });
      }),
    ));
});

describe('the API client', () => {
  const never = new AbortController().signal;
  const inPlane = (name: string): string => join(cluster.plane.folder, name);
  const clientOf = (kubeconfig: string, env = {}): Promise<ApiClient> =>
    apiClient({ access: { kubeconfig: inPlane(kubeconfig), deadlineMs: 1 }, env, clock: new FakeClock() });

  it("trusts the system's authorities, but only if the kubeconfig names none", async () => {
    const original = readFileSync(inPlane('kubeconfig'), 'utf8');
    const [field = '', data = ''] = /,"certificate-authority-data":"(.*?)"/.exec(original) ?? [];
    mkdirSync(inPlane('store'));
    writeFileSync(inPlane('store/company.pem'), atob(data));
    writeFileSync(inPlane('no-ca'), original.replace(field, ''));
    writeFileSync(
      inPlane('other-ca'),
      original.replace(data, btoa(new CertificateAuthority('other').certificate)),
    );
    const get = async (kubeconfig: string, env: object) =>
      (await clientOf(kubeconfig, env)).request('GET', PODS, {}, never);
    const file = inPlane('store/company.pem');
    for (const env of [
      { SSL_CERT_FILE: file },
      { SSL_CERT_DIR: inPlane('store') },
      { NODE_EXTRA_CA_CERTS: file },
    ]) {
      expect(await get('no-ca', env)).toMatchObject({ status: 200 });
      await expect(get('other-ca', env)).rejects.toThrow('is not signed by the CA');
    }
    await expect(get('no-ca', {})).rejects.toThrow('this system does not trust');
  });

  it('keeps a silent watch open for its whole timeout, with TCP keep-alive', async () => {
    const real = await clientOf('kubeconfig');
    const signals: AbortSignal[] = [];
    const client: ApiClient = {
      name: real.name,
      identity: real.identity,
      request: real.request.bind(real),
      watch: (path, query, listener, signal) => {
        const begun = (): void => {
          listener.begun();
          signals.push(signal);
        };
        return real.watch(path, query, { ...listener, begun }, signal);
      },
    };
    const before = keptAlive();
    const clock = new FakeClock();
    const end = new AbortController();
    const watching = apiPods({ client: () => Promise.resolve(client), nodeName: 'other', clock }).watch(
      () => undefined,
      end.signal,
    );
    onTestFinished(async () => {
      end.abort();
      await watching;
    });
    await until('the server accepts the watch', () => signals.length > 0);
    await clock.advance(300_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await expect.poll(() => keptAlive().filter((socket) => !before.includes(socket))).not.toEqual([]);
  });
});

/** The inodes of this process's TCP sockets whose keep-alive timer (2) is running. */
function keptAlive(): readonly string[] {
  const own = readdirSync('/proc/self/fd').map((fd) =>
    String(statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })?.ino),
  );
  return readFileSync('/proc/self/net/tcp', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/ +/))
    .flatMap((columns) =>
      columns[5]?.startsWith('02:') === true ? own.filter((inode) => inode === columns[9]) : [],
    );
}
