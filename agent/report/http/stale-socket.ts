import { lstat, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { errorCode } from '#cgroup/disk/system-error.ts';

/**
 * Removes a unix socket that a killed process left behind. If the socket is in use or the path is not a socket, it is left
 * alone and an error message is returned. Rejects with the system's error.
 */
export async function clearStaleSocket(path: string): Promise<string | undefined> {
  const what = await kindOf(path);
  if (what === 'missing') {
    // Node.js would report a missing directory as a permission error.
    const isThere = (await kindOf(dirname(path))) !== 'missing';
    return isThere ? undefined : `unix:${path}: there is no such directory for the socket`;
  }
  if (what === 'other') return `unix:${path} is not a socket, so it is left as it is; move it away`;
  const isInUse = await hasListener(path);
  if (isInUse) return `unix:${path} is in use by another program`;
  await rm(path, { force: true });
  return undefined;
}

async function kindOf(path: string): Promise<'missing' | 'socket' | 'other'> {
  try {
    return (await lstat(path)).isSocket() ? 'socket' : 'other';
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return 'missing';
    throw error;
  }
}

function hasListener(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error) => {
      const code = errorCode(error);
      if (code === 'ECONNREFUSED' || code === 'ENOENT') resolve(false);
      // A full backlog means that a process is listening.
      else if (code === 'EAGAIN') resolve(true);
      else reject(error);
    });
  });
}
