import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { inClusterAccount } from '#agent/peers/api/account.ts';
import { type ApiClient, apiClient } from '#agent/peers/api/api-client.ts';
import { readKubeconfig } from '#agent/peers/api/kubeconfig.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';

const CONTEXT = `current-context: here
contexts:
- name: there
  context: {cluster: other, user: other}
- name: here
  context: {cluster: c, user: u}
`;
const CLUSTERS = `clusters:
- name: c
  cluster:
    server: https://10.0.0.1:6443/
`;
const USERS = `users:
- name: u
  user:
    token: hush
`;

function read(text: string): unknown {
  try {
    return readKubeconfig({ file: '/etc/k/config', text });
  } catch (error) {
    return error instanceof Error && 'status' in error ? [error.status, error.message] : error;
  }
}

describe('reading a kubeconfig', () => {
  it.each([
    ['uses the current context', `${CONTEXT}${CLUSTERS}${USERS}`, { token: { text: 'hush' } }],
    [
      'prefers tokenFile to token, and resolves relative paths against the kubeconfig',
      `${CONTEXT}${CLUSTERS}${USERS}    tokenFile: t/token\n`,
      { token: { file: '/etc/k/t/token' } },
    ],
    [
      'reads the paths of certificate files',
      `${CONTEXT}${CLUSTERS}    certificate-authority: ca.crt\nusers: [{name: u, user: {client-certificate: /c, client-key: ../k}}]`,
      { ca: { file: '/etc/k/ca.crt' }, client: { certificate: { file: '/c' }, key: { file: '/etc/k' } } },
    ],
    [
      'prefers inline data to file paths',
      `${CONTEXT}${CLUSTERS}    certificate-authority: ca.crt\n    certificate-authority-data: YWJj\n    tls-server-name: api\n${USERS}`,
      { ca: { text: 'abc' }, serverName: 'api', token: { text: 'hush' } },
    ],
    [
      'takes an empty field for one that is not set',
      `${CONTEXT}${CLUSTERS}    proxy-url: ""\n${USERS}    as: ""\n    as-uid: ""\n    as-groups: []\n    as-user-extra: {}\n    username: ""\n    password: ""\n    exec:\n    auth-provider: {}\n`,
      { token: { text: 'hush' } },
    ],
  ])('%s', (_sentence, text, expected) => {
    expect(read(text)).toEqual({ from: '/etc/k/config', server: 'https://10.0.0.1:6443', ...expected });
  });
});

describe('a kubeconfig is rejected', () => {
  const user = (text: string): string => `${CONTEXT}${CLUSTERS}users:\n- name: u\n  user:\n    ${text}\n`;
  const cluster = (text: string): string => `${CONTEXT}${CLUSTERS}    ${text}\n${USERS}`;
  it.each([
    [
      'an exec plugin',
      user('exec: {command: /bin/get-token}'),
      77,
      ':14:5: users[0].user.exec: nodeqos does not run exec credential plugins; use a token file or a client certificate',
    ],
    [
      'an auth-provider',
      user('auth-provider: {name: oidc}'),
      77,
      ':14:5: users[0].user.auth-provider: nodeqos does not support auth providers; use a token file or a client certificate',
    ],
    [
      'a password',
      user('{username: a, password: hush}'),
      77,
      ':14:6: users[0].user.username: Kubernetes no longer supports basic authentication; use a token file or a client certificate',
    ],
    [
      'impersonation',
      user('{token: hush, as: root}'),
      77,
      ':14:19: users[0].user.as: nodeqos does not support impersonation; give it a token of its own',
    ],
    [
      'insecure-skip-tls-verify',
      cluster('insecure-skip-tls-verify: true'),
      77,
      ":11:5: clusters[0].cluster.insecure-skip-tls-verify: nodeqos always verifies the server's certificate; set certificate-authority instead",
    ],
    [
      'a proxy',
      cluster('proxy-url: socks5://elsewhere:1080'),
      77,
      ':11:5: clusters[0].cluster.proxy-url: nodeqos connects to the API server directly; remove the proxy',
    ],
    [
      'a plain http server',
      `${CONTEXT}clusters: [{name: c, cluster: {server: 'http://a:80'}}]\n${USERS}`,
      77,
      ':7:32: clusters[0].cluster.server: is not an https URL, so credentials would be sent unencrypted; use https',
    ],
    [
      'a URL with a password',
      `${CONTEXT}clusters: [{name: c, cluster: {server: 'https://a:hush@b'}}]\n${USERS}`,
      65,
      ':7:32: clusters[0].cluster.server: is not a server URL; use https://HOST:PORT',
    ],
    [
      'a missing server',
      `${CONTEXT}clusters: [{name: c, cluster: {}}]\n${USERS}`,
      65,
      ': clusters[0].cluster.server: is missing; the current context needs it',
    ],
    [
      'a missing current-context',
      `${CLUSTERS}${USERS}`,
      65,
      ': current-context: no current context is set; choose one with kubectl config use-context',
    ],
    [
      'a context that is not there',
      'current-context: a\ncontexts: []\n',
      65,
      ':2:1: contexts: no entry is named "a"',
    ],
    ['a cluster that is not there', `${CONTEXT}${USERS}`, 65, ': clusters: no entry is named "c"'],
    [
      'a user without credentials',
      user('{}'),
      65,
      ':13:3: users[0].user: has neither a token nor a client certificate; add one of them',
    ],
    [
      'a certificate without its key',
      user('client-certificate-data: YWJj'),
      65,
      ': users[0].user.client-key: is missing; a client certificate and its key must be set together',
    ],
    [
      'data that is no base64',
      cluster('certificate-authority-data: "hush!"'),
      65,
      ':11:5: clusters[0].cluster.certificate-authority-data: is not base64; regenerate the kubeconfig',
    ],
    [
      'a number for a token',
      user('token: 12345'),
      65,
      ':14:5: users[0].user.token: expected a string, found a number',
    ],
    ['an empty file', '', 65, ': the file is empty; set api.kubeconfig to a valid kubeconfig file'],
    ['a list', '- hush', 65, ': expected a map, found a list; set api.kubeconfig to a valid kubeconfig file'],
    [
      'invalid YAML',
      'token: "hush\n  - {',
      65,
      ': this is not YAML; set api.kubeconfig to a valid kubeconfig file',
    ],
  ])('for %s', (_sentence, text, status, message) => {
    const answer = read(text) as [number, string];
    expect(answer[0]).toBe(status);
    expect(answer[1]).toMatch(/^\/etc\/k\/config:/);
    expect(answer[1].endsWith(message)).toBe(true);
    expect(answer[1]).not.toContain('hush');
  });
});

describe('the in-cluster service account', () => {
  it.each([
    ['10.96.0.1', 'https://10.96.0.1:8080'],
    ['fd00::1', 'https://[fd00::1]:8080'],
    ['api.cluster.local', 'https://api.cluster.local:8080'],
  ])('with the host %s uses the server %s, never http', (host, server) => {
    expect(
      inClusterAccount({ KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: '8080' }, '/sa'),
    ).toEqual({
      server,
      from: '/sa',
      isInCluster: true,
      ca: { file: '/sa/ca.crt' },
      token: { file: '/sa/token' },
    });
  });

  it.each([
    [
      {},
      66,
      'the address of the API server is unknown: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set, since nodeqos is not running in a pod; set api.kubeconfig to a kubeconfig file',
    ],
    [
      { KUBERNETES_SERVICE_HOST: 'a b', KUBERNETES_SERVICE_PORT: '1' },
      65,
      'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not a valid host and port; set api.kubeconfig to a kubeconfig file',
    ],
  ])('is rejected with the environment %j', (env, status, message) => {
    expect(() => inClusterAccount(env)).toThrow(expect.objectContaining({ status, message }) as Error);
  });
});

describe('the files that a kubeconfig names', () => {
  let server: ApiServer;
  let folder: string;
  const { signal } = new AbortController();

  beforeEach(async () => {
    server = new ApiServer();
    await server.start();
    folder = mkdtempSync(join(tmpdir(), 'nodeqos-kubeconfig-'));
  });

  afterEach(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });

  function write(name: string, text: string): string {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  }

  function kubeconfig(user: object, cluster: object = { 'certificate-authority': 'ca.crt' }): string {
    write('ca.crt', server.authority.certificate);
    const named = { server: server.url, ...cluster };
    return write(
      'config',
      JSON.stringify({
        'current-context': 'x',
        contexts: [{ name: 'x', context: { cluster: 'x', user: 'x' } }],
        clusters: [{ name: 'x', cluster: named }],
        users: [{ name: 'x', user }],
      }),
    );
  }

  async function client(path: string): Promise<ApiClient> {
    return await apiClient({ access: { kubeconfig: path, deadlineMs: 10_000 }, env: {}, clock: systemClock });
  }

  async function refusal(path: string): Promise<unknown> {
    return await client(path).then(
      () => undefined,
      (error: unknown) =>
        error instanceof Error && 'status' in error ? [error.status, error.message] : error,
    );
  }

  it('a client certificate authenticates the request, and a renewed one is picked up', async () => {
    const first = server.authority.issue({ commonName: 'system:node:a', use: 'client' });
    write('both.pem', first.certificate + first.key);
    const path = kubeconfig({ 'client-certificate': 'both.pem', 'client-key': 'both.pem' });
    const api = await client(path);
    expect(api.identity).toBe(`the client certificate in ${folder}/both.pem`);
    expect((await api.request('GET', '/api/v1/pods', {}, signal)).status).toBe(200);
    const second = server.authority.issue({ commonName: 'system:node:b', use: 'client' });
    write('both.pem', second.certificate + second.key);
    await api.request('GET', '/api/v1/pods', {}, signal);
    expect(server.requests.map(({ user }) => user)).toEqual(['system:node:a', 'system:node:b']);
    expect(server.requests.map(({ headers }) => headers.authorization)).toEqual([undefined, undefined]);
  });

  it('can be replaced by inline credentials and CA data', async () => {
    server.tokens.set('inline', 'somebody');
    const data = Buffer.from(server.authority.certificate).toString('base64');
    const api = await client(kubeconfig({ token: 'inline' }, { 'certificate-authority-data': data }));
    expect((await api.request('GET', '/api/v1/pods', {}, signal)).status).toBe(200);
    expect(api.identity).toBe(`the token in ${folder}/config`);
  });

  it('tls-server-name overrides the name that the certificate is checked against', async () => {
    server.tokens.set('inline', 'somebody');
    const path = kubeconfig(
      { token: 'inline' },
      { 'certificate-authority': 'ca.crt', 'tls-server-name': 'localhost' },
    );
    expect((await (await client(path)).request('GET', '/api/v1/pods', {}, signal)).status).toBe(200);
  });

  it('a missing kubeconfig is rejected', async () => {
    expect(await refusal(join(folder, 'none'))).toEqual([
      66,
      `${folder}/none: there is no such file; check the path`,
    ]);
  });

  it('a missing token file is rejected', async () => {
    expect(await refusal(kubeconfig({ tokenFile: 'none' }))).toEqual([
      66,
      `${folder}/none: there is no such file; check the path`,
    ]);
  });

  it('a token file without a valid token is rejected', async () => {
    write('token', 'hush hush\n');
    expect(await refusal(kubeconfig({ tokenFile: 'token' }))).toEqual([
      65,
      `${folder}/token does not contain a valid bearer token; replace it with a service account token`,
    ]);
  });

  it('a damaged CA certificate is rejected', async () => {
    write('broken.crt', '-----BEGIN CERTIFICATE-----\nhush\n-----END CERTIFICATE-----\n');
    const expected = (name: string): unknown => [
      65,
      `${folder}/${name}: the CA certificate is missing or invalid; provide one in PEM format`,
    ];
    expect(await refusal(kubeconfig({ token: 'a' }, { 'certificate-authority': 'broken.crt' }))).toEqual(
      expected('broken.crt'),
    );
    write('empty.crt', 'hush');
    expect(await refusal(kubeconfig({ token: 'a' }, { 'certificate-authority': 'empty.crt' }))).toEqual(
      expected('empty.crt'),
    );
  });

  it('a client certificate with the wrong key is rejected', async () => {
    const one = server.authority.issue({ commonName: 'a', use: 'client' });
    const other = server.authority.issue({ commonName: 'a', use: 'client' });
    write('a.crt', one.certificate);
    write('a.key', other.key);
    expect(await refusal(kubeconfig({ 'client-certificate': 'a.crt', 'client-key': 'a.key' }))).toEqual([
      65,
      `${folder}/a.crt and ${folder}/a.key: the client certificate or its key is missing or invalid; provide a matching pair in PEM format, without a passphrase`,
    ]);
  });
});
