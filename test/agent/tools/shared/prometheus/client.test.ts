// A server that is missing, slow, without our series or cutting its answer short never leads to advice.
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { Prometheus } from '#agent/tools/shared/prometheus/client.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

type Answer = (response: ServerResponse, query: string, request: IncomingMessage) => unknown;

async function serving(answer: Answer) {
  const server = createServer((request, response) => {
    answer(response, new URL(request.url ?? '', 'http://localhost').searchParams.get('query') ?? '', request);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

function vector(labels: readonly object[], more: object = {}, value = '0'): string {
  const result = labels.map((metric) => ({ metric, value: [1700, value] }));
  return JSON.stringify({ status: 'success', data: { resultType: 'vector', result }, ...more });
}

/** It scrapes one agent, and gives every query over the week to `answer`. */
const overTheWeek =
  (answer: Answer): Answer =>
  (response, query, request) =>
    query.includes('7d')
      ? answer(response, query, request)
      : response.end(vector(/agent_info|omitted/.test(query) ? [{ node: 'a', evictions: 'on' }] : []));

const FAULTS: [string, Answer, number, string][] = [
  ['scrapes no agent', (r) => r.end(vector([])), 69, 'monitoring.podMonitor=true'],
  [
    'drops the series of workloads',
    (r, q) => r.end(vector(q.includes('agent_info') ? [{}] : [])),
    69,
    'let it keep the series',
  ],
  [
    'holds two clusters',
    (r) => r.end(vector([{ cluster: 'a' }, { cluster: 'b' }])),
    64,
    'cluster a, b; choose',
  ],
  [
    'tells two clusters apart by another label',
    (r) => r.end(vector([{ k8s_cluster: 'a' }, { k8s_cluster: 'b' }])),
    64,
    '--prometheus-cluster k8s_cluster=VALUE',
  ],
  ['is another program', (r) => r.end('<html>'), 69, 'path prefix'],
  ['has a prefix', (r) => r.writeHead(404).end(), 69, 'path prefix'],
  [
    'redirects',
    (r) => r.writeHead(302, { location: '/login?secret' }).end(),
    69,
    'to /login, which is not followed',
  ],
  ['wants a token', (r) => r.writeHead(401).end(), 77, '--prometheus-token-file'],
  ['is starting', (r) => r.writeHead(503).end(), 69, 'when it is ready'],
  [
    'meets a limit',
    overTheWeek((r) => r.writeHead(422).end('{"status":"error","error":"too many samples"}')),
    69,
    'too many samples',
  ],
  [
    'lacks a store',
    overTheWeek((r) => r.end(vector([], { warnings: ['store down'] }))),
    69,
    'incomplete (store down)',
  ],
  [
    'marks its answer as partial',
    overTheWeek((r) => r.end(vector([], { isPartial: true }))),
    69,
    'incomplete',
  ],
  ['ends its answer early', overTheWeek((r) => r.end(vector([{}]).slice(0, -9))), 69, 'not the whole result'],
  ['breaks off', overTheWeek((r) => r.write('{"status":', () => r.destroy())), 69, 'closed the connection'],
  ['has no numbers', overTheWeek((r) => r.end(vector([{}], {}, 'NaN'))), 69, 'no agent exports'],
];

it.each(FAULTS)('advise and trial fail without output if the server %s', async (_, answer, status, said) => {
  const { url } = await serving(answer);
  for (const command of ['advise', 'trial'])
    expect(await run(command, '--prometheus', url)).toMatchObject({
      status,
      stdout: '',
      stderr: expect.stringContaining(said) as string,
    });
});

it('gives up on a Prometheus that does not respond or is not running', async () => {
  const { server, url } = await serving(() => undefined);
  const client = new Prometheus({ url: new URL(url), headers: new Map(), timeoutMs: 1 }, {});
  await expect(client.askAll({ up: 'up' })).rejects.toThrow('has not answered within 1 ms');
  server.close().closeAllConnections();
  expect((await run('advise', '--prometheus', url)).stderr).toContain('refused the connection');
});

it('trial exits 69 if no agent was in dry-run during the week', async () => {
  const { url } = await serving(overTheWeek((response) => response.end(vector([]))));
  expect(await run('trial', '--prometheus', url)).toMatchObject({
    status: 69,
    stderr: expect.stringContaining('has seen no trial') as string,
  });
});

it("sends the token to the URL's path prefix, and queries one cluster and namespace at the server's time", async () => {
  const asked: { url: URL; token?: string }[] = [];
  const { url } = await serving((response, query, request) => {
    asked.push({ url: new URL(request.url ?? '', 'http://localhost'), token: request.headers.authorization });
    response.end(vector(/agent_info|omitted/.test(query) ? [{ cluster: 'a' }, { cluster: 'b' }] : []));
  });
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const token = ['--prometheus-token-file', place.write('token', 's3cret\n')];
  const result = await run(
    'advise',
    '--prometheus',
    `${url}/p/`,
    ...token,
    '--prometheus-cluster',
    'b',
    '-n',
    'shop',
  );
  expect(result.status).toBe(0);
  expect(new Set(asked.map((one) => `${one.url.pathname} ${one.token}`))).toEqual(
    new Set(['/p/api/v1/query Bearer s3cret']),
  );
  expect(asked).toHaveLength(25);
  for (const { searchParams } of asked.slice(8).map((one) => one.url)) {
    expect(searchParams.get('time')).toBe('1700');
    for (const matchers of searchParams.get('query')?.match(/(?<=\w\w)\{.*?\}/g) ?? [])
      expect(matchers).toMatch(/cluster="b",(workload_|exported_)?namespace="shop"/);
  }
});

function headerFile(text: string): string[] {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  return ['--prometheus-header-file', place.write('headers', text)];
}

const BASIC = `Basic ${btoa('reader:hunter2')}`;
const ECHO = `${BASIC} is hunter2 of team-7`;

it.each<[string, Answer]>([
  ['an error', (r) => r.end(JSON.stringify({ status: 'error', error: ECHO }))],
  ['a warning', (r) => r.end(vector([], { warnings: [ECHO] }))],
  ['a redirect', (r) => r.writeHead(307, { location: `/${encodeURIComponent(ECHO)}` }).end()],
])('sends the headers from a file, and masks them when the server echoes them in %s', async (_, answer) => {
  const sent = new Set<string>();
  const { url } = await serving((response, query, request) => {
    sent.add(
      [request.url?.split('?')[0], request.headers.authorization, request.headers['x-scope-orgid']].join(),
    );
    answer(response, query, request);
  });
  const headers = headerFile(`# For the gateway\r\nAuthorization: ${BASIC}\r\n\r\nX-Scope-OrgID:team-7\r\n`);
  for (const command of ['advise', 'trial']) {
    const { stderr, warnings } = await run(command, '--prometheus', url, ...headers);
    expect(stderr).toContain('***');
    expect([stderr, ...warnings].join()).not.toMatch(new RegExp(`hunter2|team-7|${BASIC.slice(6, 16)}`));
  }
  expect([...sent]).toEqual([`/api/v1/query,${BASIC},team-7`]);
});

it.each([
  ['A: b\nhunter2', [], 65, 'headers:2: this is not a header'],
  ['A: hunter2\rB: c', [], 65, 'headers:1: this is not a header'],
  ['A: hunter2\na: hunter2', [], 65, 'same header'],
  ['Host: hunter2', [], 65, 'cannot be set'],
  ['\n', [], 65, 'has no header'],
  ['Authorization: hunter2', ['--prometheus-token-file', 'absent'], 64, 'both set Authorization'],
  ['A: hunter2', ['--prometheus-cluster', 'a"}=b'], 64, 'write LABEL=VALUE'],
])(
  'refuses the header file %j with the options %j, and does not quote its contents',
  async (text, args, status, said) => {
    const { url } = await serving((response) => response.end(vector([])));
    const result = await run('trial', '--prometheus', url, ...headerFile(text), ...args);
    expect([result.status, result.stderr]).toEqual([status, expect.stringContaining(said)]);
    expect(result.stderr).not.toContain('hunter2');
  },
);

it.each([
  [['--prometheus-header-file', 'absent'], 'need --prometheus'],
  [['--prometheus', 'localhost:9090'], 'give a URL'],
  [['--prometheus', 'http://me:secret@localhost'], 'password'],
  [['--prometheus', 'http://prometheus.invalid', '--prometheus-token-file', 'absent'], 'unencrypted'],
  [['--prometheus', 'http://localhost', '--from-cluster', 'a'], 'cannot be combined'],
  [['--prometheus-cluster', 'a'], 'need --prometheus'],
  [['-n', 'a"}'], 'one namespace'],
  [['--workload', 'deployment/api'], 'without a kind'],
])('refuses advise %j before it sends any query', async (args, said) => {
  expect(await run('advise', ...args)).toMatchObject({
    status: 64,
    stderr: expect.stringContaining(said) as string,
  });
});
