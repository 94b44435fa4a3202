import type { RequestListener } from 'node:http';
import type { Server, Socket } from 'node:net';

/**
 * Limits the open connections to `max`. A new one is never refused: instead, the address with the most connections loses its
 * oldest. Clients that never finish a request therefore displace each other, and not a health probe.
 */
export function limitConnections(server: Server, max: number): void {
  /** The open sockets with their remote addresses, oldest first. */
  const open = new Map<Socket, string | undefined>();
  server.on('connection', (socket) => {
    open.set(socket, socket.remoteAddress);
    socket.once('close', () => open.delete(socket));
    const displaced = open.size > max ? oldestOfBusiest(open) : undefined;
    if (displaced === undefined) return;
    open.delete(displaced);
    displaced.destroy();
  });
}

/**
 * Closes a connection that has pipelined more than `max` requests. Node.js would otherwise queue a response to each, so that a
 * single read from the socket could cost megabytes.
 */
export function limitPipelining(onRequest: RequestListener, max: number): RequestListener {
  const counts = new WeakMap<Socket, number>();
  return (request, response) => {
    const { socket } = request;
    // A response has no socket while it waits for an earlier one.
    const count = (counts.get(socket) ?? 0) + (response.socket === null ? 1 : 0);
    counts.set(socket, count);
    if (count > max) socket.destroy();
    else onRequest(request, response);
  };
}

/** Closes a connection whose single read holds more than `max` requests, before any of them is parsed. */
export function limitRequestsPerRead(server: Server, max: number): void {
  server.on('connection', (socket) => {
    socket.prependListener('data', (chunk: Buffer) => {
      const requests = chunk.toString('latin1').split(/\n\r?\n/, max + 2).length - 1;
      if (requests <= max) return;
      socket.destroy();
      // Node.js still parses the chunk, and would build objects for each request. Zeroing it makes the parser stop at the first
      // byte.
      chunk.fill(0);
    });
  });
}

function oldestOfBusiest(open: ReadonlyMap<Socket, string | undefined>): Socket | undefined {
  const counts = new Map<string | undefined, number>();
  for (const address of open.values()) counts.set(address, (counts.get(address) ?? 0) + 1);
  const highest = Math.max(...counts.values());
  return [...open].find(([, address]) => counts.get(address) === highest)?.[0];
}
