import { chmodSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { socketPath } from '#agent/observe/node/runtime-socket.ts';
import {
  probeStateDirectory,
  readAccessError,
  readOwnUser,
  runtimeSockets,
  writeAccessError,
} from '#agent/tools/doctor/probes/access.ts';
import { probeListenAddress } from '#agent/tools/doctor/probes/listening.ts';
import { listProcesses, runningNodeqos } from '#agent/tools/doctor/probes/processes.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const IS_ROOT = process.getuid?.() === 0;
const FIRST = 'pid:[4026531836]';

let folder: string;
let server: Server;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-probes-'));
  writeFileSync(join(folder, 'file'), '');
  server = createServer();
  await new Promise<void>((resolve) => {
    server.listen(join(folder, 'socket'), resolve);
  });
});

afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true, force: true });
});

describe('the access probes', () => {
  it('report no error for a file that this user owns', () => {
    expect(writeAccessError(join(folder, 'file'), false)).toBe(undefined);
    expect(readAccessError(join(folder, 'file'), false)).toBe(undefined);
  });
  it('report ENOENT for a missing file, with or without CAP_DAC_OVERRIDE', () => {
    expect(writeAccessError(join(folder, 'none'), false)).toBe('ENOENT');
    expect(readAccessError(join(folder, 'none'), true)).toBe('ENOENT');
  });
  it.skipIf(IS_ROOT)('report EACCES only without CAP_DAC_OVERRIDE', () => {
    const closed = join(folder, 'closed');
    writeFileSync(closed, '');
    chmodSync(closed, 0o000);
    expect([writeAccessError(closed, false), writeAccessError(closed, true)]).toEqual(['EACCES', undefined]);
    expect([readAccessError(closed, false), readAccessError(closed, true)]).toEqual(['EACCES', undefined]);
  });
  it('report an existing state directory as writable', () => {
    expect(probeStateDirectory(folder, false)).toEqual({ path: folder, state: 'writable' });
  });
  it('report a missing state directory as to-be-made, and do not create it', () => {
    const path = join(folder, 'a/b/c');
    expect(probeStateDirectory(path, false)).toEqual({ path, state: 'to-be-made' });
    expect(readAccessError(join(folder, 'a'), false)).toBe('ENOENT');
  });
  it('report no-folder if the state directory is a file', () => {
    expect(probeStateDirectory(join(folder, 'file'), false).state).toBe('no-folder');
  });
  it('report to-be-made for a state directory below a file', () => {
    const path = join(folder, 'file/state');
    expect(probeStateDirectory(path, false).state).toBe('to-be-made');
  });
  it('report the error code for a path that cannot be inspected', () => {
    symlinkSync('loop', join(folder, 'loop'));
    expect(probeStateDirectory(join(folder, 'loop'), true).state).toEqual({ code: 'ELOOP' });
  });
});

describe('runtime sockets', () => {
  it('are told apart from other files and from missing paths', () => {
    const named = ['socket', 'file', 'none', 'file/below'].map((name) => ({
      path: join(folder, name),
      runtime: 'a runtime',
      from: 'nodeqos.yaml' as const,
    }));
    const looks = runtimeSockets(named, false).slice(0, 4);
    expect(looks.map(({ state }) => state)).toEqual(['open', 'no-socket', 'missing', 'missing']);
  });
  it("are listed with the configured ones first, then the default paths, each once and with its runtime's name", () => {
    const looks = runtimeSockets(
      [{ path: '/run/crio/crio.sock', runtime: 'a runtime', from: 'KubeletConfiguration' }],
      false,
    );
    expect(looks.map(({ path, runtime, from }) => `${from}: ${runtime} ${path}`)).toEqual([
      'KubeletConfiguration: CRI-O /run/crio/crio.sock',
      'usual-place: containerd /run/containerd/containerd.sock',
      'usual-place: cri-dockerd /run/cri-dockerd.sock',
      'usual-place: containerd of k3s /run/k3s/containerd/containerd.sock',
      'usual-place: containerd of microk8s /var/snap/microk8s/common/run/containerd.sock',
      'usual-place: containerd of k0s /run/k0s/containerd.sock',
    ]);
  });
  it.each([
    ['unix:///run/crio/crio.sock', '/run/crio/crio.sock'],
    ['unix:/run/x.sock', '/run/x.sock'],
    ['/run/x.sock', '/run/x.sock'],
    ['tcp://127.0.0.1:1', undefined],
    ['npipe:////./pipe/containerd', undefined],
  ])('the endpoint %s gives a socket path only if it names a Unix socket', (endpoint, path) => {
    expect(socketPath(endpoint)).toBe(path);
  });
});

describe('processes', () => {
  const files = new LiteralTree({
    'proc/1/comm': 'systemd\n',
    'proc/1/cmdline': '/sbin/init\0',
    'proc/30/comm': 'node\n',
    'proc/30/cmdline': '/usr/lib/nodeqos/node\0/usr/lib/nodeqos/nodeqos.mjs\0run\0--enforce\0',
    'proc/4/comm': 'gone\n',
    'proc/4/cmdline': '!EACCES',
    'proc/5/cmdline': 'left\0',
    'proc/self/comm': 'me\n',
  });
  it('are listed by PID, without those that ended meanwhile', () => {
    expect(listProcesses(files, FIRST)).toEqual({
      processes: [
        { pid: 1, comm: 'systemd', argv: ['/sbin/init'] },
        { pid: 4, comm: 'gone', argv: [] },
        {
          pid: 30,
          comm: 'node',
          argv: ['/usr/lib/nodeqos/node', '/usr/lib/nodeqos/nodeqos.mjs', 'run', '--enforce'],
        },
      ],
      isWhole: true,
    });
  });
  it('are marked incomplete if PID 1 is hidden, or inside a PID namespace', () => {
    expect(listProcesses(files, 'pid:[4026532000]').isWhole).toBe(false);
    expect(listProcesses(new LiteralTree({ 'proc/2/comm': 'a\n' }), FIRST)).toEqual({
      processes: [{ pid: 2, comm: 'a', argv: [] }],
      isWhole: false,
    });
    expect(listProcesses(new LiteralTree({}), FIRST)).toEqual({ processes: [], isWhole: false });
  });
  it.each<[string, readonly string[], boolean]>([
    [
      'the packaged bundle with run counts',
      ['/usr/lib/nodeqos/node', '/usr/lib/nodeqos/nodeqos.mjs', 'run'],
      true,
    ],
    ['nodeqos run counts', ['/usr/bin/nodeqos', 'run', '--enforce'], true],
    ['run after an option counts', ['/usr/bin/nodeqos', '--listen', 'none', 'run', '--enforce'], true],
    ['run with an unknown option counts', ['/usr/bin/nodeqos', 'run', '--bogus'], true],
    ['run as the value of an option does not count', ['/usr/bin/nodeqos', '--pods', 'run', 'plan'], false],
    ['nodeqos --help does not count', ['/usr/bin/nodeqos', '--help'], false],
    ['nodeqos status does not count', ['/usr/bin/nodeqos', 'status'], false],
    ['an editor with nodeqos.yaml open does not count', ['vi', '/etc/nodeqos/nodeqos.yaml', 'run'], false],
    ['my-nodeqos run does not count', ['/usr/bin/my-nodeqos', 'run'], false],
    ['an empty command line does not count', [], false],
  ])('count as an agent only if they are nodeqos run: %s', async (_name, argv, isOne) => {
    expect(await runningNodeqos([{ pid: 7, comm: 'x', argv }])).toEqual(isOne ? [7] : []);
  });
});

describe("the doctor's own user", () => {
  const status = (uid: number, hex: string): LiteralTree =>
    new LiteralTree({ 'proc/self/status': `Name:\tnode\nUid:\t1000\t${uid}\t1000\t1000\nCapEff:\t${hex}\n` });
  it('is the effective one, with the capabilities that nodeqos can use', () => {
    expect(readOwnUser(status(0, '000001ffffffffff'))).toEqual({
      uid: 0,
      capabilities: ['CAP_DAC_OVERRIDE', 'CAP_KILL', 'CAP_SYS_RESOURCE'],
    });
    expect(readOwnUser(status(998, '0000000000000022'))).toEqual({
      uid: 998,
      capabilities: ['CAP_DAC_OVERRIDE', 'CAP_KILL'],
    });
    expect(readOwnUser(status(998, '0000000001000000'))).toEqual({
      uid: 998,
      capabilities: ['CAP_SYS_RESOURCE'],
    });
    expect(readOwnUser(status(998, '0000000000000000'))).toEqual({ uid: 998, capabilities: [] });
  });
  it('is undefined if /proc/self/status is missing or incomplete', () => {
    expect(readOwnUser(new LiteralTree({}))).toBe(undefined);
    expect(readOwnUser(new LiteralTree({ 'proc/self/status': 'Uid:\t0\t0\t0\t0\n' }))).toBe(undefined);
  });
});

describe('the probe of the listen address', () => {
  const HEAD = '  sl  local_address rem_address   st tx_queue\n';
  const tcp = (address: string, state = '0A'): LiteralTree =>
    new LiteralTree({ 'proc/net/tcp': `${HEAD}   0: ${address} 00000000:0000 ${state} 00000000:00000000\n` });
  it.each<[string, LiteralTree, string, object | undefined]>([
    [
      'finds it taken by a listener at the same address',
      tcp('0100007F:2505'),
      '127.0.0.1:9477',
      { isTaken: true, isOpen: false },
    ],
    [
      'finds it taken by a listener on all addresses',
      tcp('00000000:2505'),
      '127.0.0.1:9477',
      { isTaken: true, isOpen: false },
    ],
    [
      'finds it free despite a listener at another address',
      tcp('0200007F:2505'),
      '127.0.0.1:9477',
      { isTaken: false, isOpen: false },
    ],
    [
      'finds it free despite a listener on another port',
      tcp('0100007F:2506'),
      '127.0.0.1:9477',
      { isTaken: false, isOpen: false },
    ],
    [
      'finds it free despite an established connection on that port',
      tcp('0100007F:2505', '01'),
      '127.0.0.1:9477',
      { isTaken: false, isOpen: false },
    ],
    [
      'finds a wildcard address taken by a listener at any address',
      tcp('0200007F:2505'),
      ':9477',
      { isTaken: true, isOpen: true },
    ],
    [
      'reports a non-loopback address as open to other hosts',
      tcp('00000000:0001'),
      '10.0.0.7:9477',
      { isTaken: false, isOpen: true },
    ],
    [
      'finds it taken by an IPv6 listener',
      new LiteralTree({
        'proc/net/tcp6': `${HEAD} 0: ${'0'.repeat(32)}:2505 ${'0'.repeat(32)}:0000 0A 0:0\n`,
      }),
      '127.0.0.1:9477',
      { isTaken: true, isOpen: false },
    ],
    ['is undefined without /proc/net/tcp', new LiteralTree({}), '127.0.0.1:9477', undefined],
    ['is undefined for listen: none', tcp('0100007F:2505'), 'none', undefined],
    ['is undefined for an invalid address', tcp('0100007F:2505'), 'x', undefined],
    [
      'finds a Unix socket taken',
      new LiteralTree({ 'proc/net/unix': 'x\n0: 00000002 00000000 00010000 0001 01 12 /run/n.sock\n' }),
      'unix:/run/n.sock',
      { isTaken: true, isOpen: false },
    ],
    [
      'finds a Unix socket free despite a listener on another',
      new LiteralTree({ 'proc/net/unix': 'x\n0: 00000002 00000000 00010000 0001 01 12 /run/m.sock\n' }),
      'unix:/run/n.sock',
      { isTaken: false, isOpen: false },
    ],
    ['is undefined without /proc/net/unix', new LiteralTree({}), 'unix:/run/n.sock', undefined],
  ])('%s', (_name, files, listen, look) => {
    expect(probeListenAddress(files, listen)).toEqual(look);
  });
});

it('a socket named through /var/run is not listed again under /run', () => {
  const sockets = runtimeSockets(
    [{ path: '/var/run/crio/crio.sock', runtime: 'the runtime', from: 'KubeletConfiguration' }],
    false,
  );
  expect(sockets.filter(({ path }) => path.endsWith('crio.sock'))).toMatchObject([{ runtime: 'CRI-O' }]);
});
