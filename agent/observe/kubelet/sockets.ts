import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';

/** Sockets that every kubelet listens on. Distributions move them, but only to paths that root alone can write. */
const KUBELET_SOCKET = /^\/var\/(?:lib|snap)\/(?:.*\/)?(?:device-plugins|pod-resources)\/kubelet\.sock$/;
/** __SO_ACCEPTCON: a listening socket. The file outlives a killed kubelet; this entry does not. */
const LISTENS = '00010000';
const FLAGS_FIELD = 3;
const PATH_FIELD = 7;

/**
 * The path of a socket that a kubelet listens on. A kubelet opens its sockets before it runs pods, even when microk8s or k3s embeds it
 * under another name. Each net/unix table covers one network namespace; in a hostPID pod, the node's sockets are in the table of PID
 * 1.
 */
export function kubeletSocket(files: FileTree): string | undefined {
  return socketIn(textOf(files, 'proc/1/net/unix')) ?? socketIn(textOf(files, 'proc/net/unix'));
}

/** Fields of a line: address, references, protocol, flags, type, state, inode, path (proc_net_unix(5)). */
function socketIn(table: string): string | undefined {
  for (const line of table.split('\n')) {
    if (!line.endsWith('kubelet.sock')) continue;
    const fields = line.trim().split(/\s+/);
    const path = fields[PATH_FIELD];
    if (fields[FLAGS_FIELD] === LISTENS && path !== undefined && KUBELET_SOCKET.test(path)) return path;
  }
  return undefined;
}
