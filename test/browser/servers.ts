import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { onTestFinished } from 'vitest';
import { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';

/** Forwards a free port to a socket, as ssh -L does, and returns its URL. It outlasts an agent. */
export async function forwarded(socket: string): Promise<string> {
  const server = createServer((client) => pipeline(client, connect(socket), client, () => undefined));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

export function started(...args: readonly string[]): RunningNodeqos {
  const program = new RunningNodeqos(args);
  onTestFinished(async () => {
    await program.kill();
  });
  return program;
}

export async function viewed(...args: readonly string[]): Promise<string> {
  const view = started('view', ...args);
  await view.says(/^http:.*\/$/m);
  return view.stdout.trim();
}
