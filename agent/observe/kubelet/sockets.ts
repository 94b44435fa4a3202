import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';

/** Sockets that every kubelet listens on. Distributions move them, but only to paths that root alone can write. */
const KUBELET_SOCKET = /^\/var\/(?:lib|snap)\/(?:.*\/)?(?:device-plugins|pod-resources)\/kubelet\.sock$/;
/** __SO_ACCEPTCON: a listening socket. The file outlives a killed kubelet; this entry does not. */
const LISTENS = '00010000';
const FLAGS_FIELD = 3;
const PATH_FIELD = 7;

/**
 * A socket that a kubelet listens on. It opens them before it runs pods, also where microk8s and k3s embed it under another name.
 * Each table covers one network namespace; in a hostPID pod, the node's sockets are in that of PID 1.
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
