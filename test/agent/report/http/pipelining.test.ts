import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { startListener } from '../../../../agent/report/http/server.ts';

it('closes a connection that sends many requests ahead of their answers', async () => {
  let taken = 0;
  const server = await startListener('127.0.0.1:0', '', () => {
    taken += 1;
  });
  if (server.kind !== 'listening') throw new Error('not listening');
  onTestFinished(() => server.close());
  const client = connect(Number(server.address.split(':')[1]), '127.0.0.1').on('error', () => undefined);
  client.resume().write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(50));
  await new Promise((resolve) => client.once('close', resolve));
  expect(taken).toBe(5);
});
