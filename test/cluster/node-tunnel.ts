import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { connect, type NetConnectOpts } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';

/**
 * The API server's way to the test's kubelet. A Node with a loopback address is not proxied to, so the server is set up like
 * that of a managed cluster: its traffic to nodes goes to an egress proxy on a Unix socket. This one leads to `kubeletPort` on
 * the loopback, and to the sockets in `podSockets`, by a pod's address and port. It leads nowhere else: the addresses are only names,
 * and are never dialled. The caller closes the server.
 */
export async function startNodeTunnel(
  folder: string,
  nodeAddress: string,
  kubeletPort: number,
  podSockets: ReadonlyMap<string, string> = new Map(),
): Promise<{ readonly server: Server; readonly serverFlags: Readonly<Record<string, string>> }> {
  const udsName = join(folder, 'egress.sock');
  const server = createServer().on('connect', ({ url = '' }, client) => {
    const path = podSockets.get(url);
    if (path === undefined && url !== `${nodeAddress}:${kubeletPort}`) {
      client.destroy();
      return;
    }
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    const target: NetConnectOpts = path === undefined ? { port: kubeletPort, host: '127.0.0.1' } : { path };
    pipeline(client, connect(target), client, () => client.destroy());
  });
  await once(server.listen(udsName), 'listening');
  const file = join(folder, 'egress.json');
  const connection = { proxyProtocol: 'HTTPConnect', transport: { uds: { udsName } } };
  writeFileSync(
    file,
    JSON.stringify({
      apiVersion: 'apiserver.k8s.io/v1beta1',
      kind: 'EgressSelectorConfiguration',
      egressSelections: [{ name: 'cluster', connection }],
    }),
  );
  return {
    server,
    serverFlags: { 'egress-selector-config-file': file, 'kubelet-preferred-address-types': 'InternalIP' },
  };
}
