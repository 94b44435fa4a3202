import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { socketPath } from '#agent/observe/node/runtime-socket.ts';
import { muteSocket } from '#test/fakes/peers/cri-server.ts';

it.each([
  ['directory', ['var/run'], 'var/run'],
  ['directory', ['var/run', 'run'], 'var/run'],
  ['directory', [], 'var/run'],
  ['directory', ['run'], 'run'],
  ['link', ['run'], 'run'],
  ['link', [], 'run'],
])(
  'if /var/run is a %s and there are sockets in %j, an endpoint there resolves to %s',
  async (kind, places, expected) => {
    const root = mkdtempSync(join(tmpdir(), 'nodeqos-socket-'));
    for (const name of ['var', 'run']) mkdirSync(join(root, name));
    if (kind === 'link') symlinkSync('../run', join(root, 'var/run'));
    else mkdirSync(join(root, 'var/run'));
    const sockets = await Promise.all(places.map((place) => muteSocket(join(root, place, 'cri.sock'))));
    onTestFinished(() => {
      for (const socket of sockets) socket.close();
      rmSync(root, { recursive: true });
    });
    expect(socketPath('unix:///var/run/cri.sock', (path) => join(root, path))).toBe(
      join(root, expected, 'cri.sock'),
    );
  },
);
