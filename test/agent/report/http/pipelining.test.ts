import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, it } from 'vitest';
import { limitRequestsPerRead } from '#agent/report/http/connection-limit.ts';

it.each([
  { sent: 5, parsed: 5 },
  { sent: 6, parsed: 0 },
])('of $sent requests in one read, $parsed are parsed', async ({ sent, parsed }) => {
  let count = 0;
  const server = createServer((_request, response) => {
    count += 1;
    response.end();
  });
  limitRequestsPerRead(server, 5);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').resume();
  client.end('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(sent));
  await new Promise((resolve) => client.on('error', resolve).on('close', resolve));
  server.close();
  expect(count).toBe(parsed);
});
