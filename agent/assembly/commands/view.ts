import { open, stat } from 'node:fs/promises';
import { EXIT, Failure } from '../../exit.ts';
import type { NodeParams } from '../../inputs/params.ts';
import type { Io } from '../../io.ts';
import { type Server, startListener } from '../../report/http/server.ts';
import { pageRoutes } from '../../report/page/routes.ts';
import { captureSource } from '../page/capture-source.ts';
import { traceSource } from '../page/trace-source.ts';
import type { ReplayOutput } from './replay.ts';

interface ViewParams extends NodeParams {
  /** A capture, a fake node or a trace. */
  readonly file: string;
  readonly listen: string;
}

const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);

/** `nodeqos view`: reads the file and starts to serve its page. Throws Failure. */
export async function openView(
  { file, listen, ...params }: ViewParams,
  io: Io,
  onProgress: ReplayOutput['flush'],
): Promise<Extract<Server, { kind: 'listening' }>> {
  // The trace reader explains why a file cannot be read.
  const source = (await isCapture(file).catch(() => false))
    ? await captureSource(file, params, io)
    : await traceSource(file, params, io, onProgress);
  const server = await startListener(listen, '--listen', pageRoutes(source));
  if (server.kind === 'failed') throw new Failure(EXIT.unavailable, server.sentence);
  if (server.kind === 'none')
    throw new Failure(EXIT.usage, '--listen none would serve nothing; write 127.0.0.1:PORT or unix:PATH');
  return server;
}

/** A pipe can be read only once, so it is taken for a trace. */
async function isCapture(path: string): Promise<boolean> {
  const stats = await stat(path);
  if (!stats.isFile()) return stats.isDirectory();
  const handle = await open(path);
  try {
    return (await handle.read(Buffer.alloc(2), 0, 2, 0)).buffer.equals(GZIP_MAGIC);
  } finally {
    await handle.close();
  }
}
