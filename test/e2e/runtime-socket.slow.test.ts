import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { FakeCriServer } from '../fakes/peers/cri-server.ts';
import { nodeqos } from './support/binary.ts';

const NOBODY = 65_534;
const NAME_IT =
  'correct the path in the pod source cri:SOCKET if it comes from there, or else set runtime.endpoint';

const folder = mkdtempSync(join(tmpdir(), 'cri-'));
let server: FakeCriServer;

beforeAll(async () => {
  chmodSync(folder, 0o755);
  server = await FakeCriServer.started();
});

afterAll(() => {
  server.remove();
  rmSync(folder, { recursive: true });
});

/** The last thing that a command says about a socket, and its status. */
function asked(socket: string, uid?: number): readonly [number | null, string | undefined] {
  const options = uid === undefined ? {} : { uid, cwd: '/' };
  const { status, stderr } = nodeqos(['qos', '--pods', `cri:${socket}`], options);
  return [status, stderr.trimEnd().split('\n').at(-1)];
}

describe('a command that needs the container runtime', () => {
  it('reports a socket that does not exist', () => {
    const socket = `${folder}/none.sock`;
    expect(asked(socket)).toEqual([
      69,
      `nodeqos: there is no container runtime socket at ${socket}; start the runtime, or ${NAME_IT}`,
    ]);
  });

  it('reports a path that is not a socket', () => {
    const socket = `${folder}/file`;
    writeFileSync(socket, '');
    expect(asked(socket)).toEqual([69, `nodeqos: ${socket} is not a socket; ${NAME_IT}`]);
  });

  it.runIf(process.getuid?.() === 0)('reports a socket that it may not use', () => {
    chmodSync(server.folder, 0o755);
    chmodSync(server.socket, 0o600);
    expect(asked(server.socket, NOBODY)).toEqual([
      77,
      `nodeqos: the container runtime's socket ${server.socket} is not accessible to this user; run nodeqos as root, or add its user to the socket's group`,
    ]);
  });
});
