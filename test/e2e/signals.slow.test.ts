import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, readFileSync, renameSync, writeSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it } from 'vitest';
import { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import { type AgentOnNode, onCalmNode } from './support/agent-on-node.ts';

function fifoAt(path: string): string {
  execFileSync('mkfifo', [`${path}.fifo`]);
  renameSync(`${path}.fifo`, path);
  return path;
}

/** Waits until the command reads the FIFO, and returns a descriptor that writes to it. */
async function openOnceRead(command: RunningNodeqos, fifo: string): Promise<number> {
  let writer = -1;
  const hasReader = (): boolean => {
    try {
      if (writer < 0) writer = openSync(fifo, constants.O_WRONLY | constants.O_NONBLOCK);
      return true;
    } catch {
      return false;
    }
  };
  await command.until(hasReader, 'it opens the FIFO');
  return writer;
}

/** Signals a command once it reads the FIFO, which stays open and empty: only the signal can end it. */
async function expectEndsWhileReading(
  command: RunningNodeqos,
  fifo: string,
  signal: NodeJS.Signals,
): Promise<void> {
  let writer: number | undefined;
  try {
    writer = await openOnceRead(command, fifo);
    command.child.kill(signal);
    await command.until(() => !command.isRunning, 'it ends');
    expect(await command.ended).toEqual({ code: null, signal });
  } finally {
    await command.kill();
    if (writer !== undefined) closeSync(writer);
  }
}

function start(on: AgentOnNode, line: string): RunningNodeqos {
  return new RunningNodeqos(
    `${line} --root NODE`.split(' ').map((word) => word.replace('NODE', on.node.root)),
  );
}

describe('a signal ends a command', () => {
  it.each([
    ['plan', 'SIGINT'],
    ['apply', 'SIGTERM'],
    ['top', 'SIGINT'],
    ['capture NODE/out', 'SIGTERM'],
    ['record --out NODE/out', 'SIGINT'],
    ['run --listen none', 'SIGTERM'],
  ] as const)('that waits for its first input: %s, %s', async (line, signal) => {
    await onCalmNode(async (on) => {
      const fifo = fifoAt(on.node.path('input'));
      await expectEndsWhileReading(start(on, `${line} --pods NODE/input`), fifo, signal);
    })();
  });

  it(
    'that reads its configuration again',
    onCalmNode(async (on) => {
      const config = on.node.write('own.yaml', readFileSync('test/fixtures/node/nodeqos.yaml'));
      const agent = await on.started(['--config', config]);
      fifoAt(config);
      agent.child.kill('SIGHUP');
      await expectEndsWhileReading(agent, config, 'SIGTERM');
    }),
  );

  it(
    'that reads its pods again',
    onCalmNode(async (on) => {
      const pods = on.node.write('own.yaml', readFileSync('test/fixtures/node/pods.yaml'));
      const agent = await on.started(['--pods', pods, '--interval', '1s']);
      await expectEndsWhileReading(agent, fifoAt(pods), 'SIGINT');
    }),
  );

  it(
    'cleanly after it has reloaded a large file',
    onCalmNode(async (on) => {
      const config = on.node.write(
        'own.yaml',
        `${readFileSync('test/fixtures/node/nodeqos.yaml', 'utf8')}#${'x'.repeat(1 << 20)}\n`,
      );
      const agent = await on.started(['--config', config]);
      agent.child.kill('SIGHUP');
      await on.recorded(agent, 'reload');
      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
    }),
  );
});

describe('a second run', () => {
  it(
    'says that the lock is taken and exits, whatever its sources are',
    onCalmNode(async (on) => {
      const server = createServer((_request, response) => response.writeHead(503).end())
        .listen(0, '127.0.0.1')
        .unref();
      await once(server, 'listening');
      const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
      const kubeconfig = on.node.write(
        'kubeconfig',
        JSON.stringify({
          apiVersion: 'v1',
          kind: 'Config',
          'current-context': 'c',
          contexts: [{ name: 'c', context: { cluster: 'c', user: 'u' } }],
          clusters: [{ name: 'c', cluster: { server: `https://${address}` } }],
          users: [{ name: 'u', user: { token: 't' } }],
        }),
      );
      await on.started([]);
      const config = on.node.write(
        'second.yaml',
        `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\napi: {kubeconfig: ${kubeconfig}}\n`,
      );
      const sources = [
        ['--pods', `kubelet:http://${address}`],
        ['--stats', `kubelet:http://${address}`],
        ['--pods', 'api', '--node-name', 'mill-1', '--config', config],
        ['--pods', `cri:${on.node.path('runtime.sock')}`],
      ];
      // All at once, since each waits for the lock before it gives up.
      for (const [source, second] of sources.map((one) => [one, on.start(one)] as const)) {
        await second.until(() => !second.isRunning, `it ends with ${source.join(' ')}`);
        expect((await second.ended).code, second.stderr).toBe(75);
      }
      server.close();
    }),
  );

  it(
    'waits for the lock, and takes over when the first has stopped',
    onCalmNode(async (on) => {
      const first = await on.started([]);
      const [second, interrupted] = [on.start([]), on.start([])];
      const waiting = `PID ${first.child.pid}) holds the lock; waiting`;
      await second.until(
        () => [second, interrupted].every(({ stderr }) => stderr.includes(waiting)),
        'both wait',
      );
      await interrupted.kill('SIGTERM');
      await first.kill('SIGTERM');
      await second.until(() => on.records('start').length === 2, 'the second has started');
      expect(on.records('start').map(({ pid }) => pid)).toEqual([first.child.pid, second.child.pid]);
      expect(await second.kill('SIGTERM')).toEqual({ code: 0, signal: null });
    }),
  );
});

describe('SIGHUP while run starts', () => {
  it(
    'reloads the configuration once the agent runs',
    onCalmNode(async (on) => {
      const fifo = fifoAt(on.node.path('input'));
      const agent = start(on, 'run --listen none --config NODE/input');
      try {
        const writer = await openOnceRead(agent, fifo);
        agent.child.kill('SIGHUP');
        const config = readFileSync('test/fixtures/node/nodeqos.yaml');
        renameSync(on.node.write('own.yaml', config), fifo);
        writeSync(writer, config);
        closeSync(writer);
        expect((await on.recorded(agent, 'reload'))[0]).toMatchObject({ ok: true });
      } finally {
        await agent.kill();
      }
    }),
  );
});
