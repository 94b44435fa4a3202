import { once } from 'node:events';
import { open, stat } from 'node:fs/promises';
import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, POD_OPTIONS, WHAT_IF_OPTIONS } from '#agent/cli/options.ts';
import { optionValue } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { NodeParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import { type Server, startListener } from '#agent/report/http/server.ts';
import { type PageSource, pageRoutes } from '#agent/report/page/routes.ts';
import { checkPageAddress } from '#config/nodeqos/listen-address.ts';
import { nodeParams } from '../shared/options.ts';
import { Progress } from '../shared/progress.ts';
import { captureSource } from './capture-source.ts';
import { traceSource } from './trace-source.ts';

export const viewCommand = defineCommand({
  signature: 'view <file>',
  summary: 'Serve the web page of a capture or a trace',
  positionals: {
    file: { type: 'string', demandOption: true, describe: "A capture, a fake node's directory, or a trace" },
  },
  options: {
    listen: {
      type: 'string',
      requiresArg: true,
      describe: 'Loopback ADDR:PORT or unix:PATH [default: a free port of 127.0.0.1]',
    },
    ...CONFIGURATION_OPTIONS,
    'kubelet-config': {
      ...CONFIGURATION_OPTIONS['kubelet-config'],
      describe: "KubeletConfiguration file [default: the capture's, else the kubelet's defaults]",
    },
    config: {
      ...CONFIGURATION_OPTIONS.config,
      describe: "nodeqos configuration file [default: the capture's]",
    },
    'node-name': POD_OPTIONS['node-name'],
    ...WHAT_IF_OPTIONS,
  },
  run: async (args, io) => {
    const listen = optionValue('listen', checkPageAddress(args.listen ?? '127.0.0.1:0'));
    const server = await serve(await sourceOf(args.file, nodeParams(args), io), listen);
    io.signals?.catch();
    io.out(`${server.address.startsWith('unix:') ? server.address : `http://${server.address}/`}\n`);
    io.err('The page is served there until you press Ctrl-C.\n');
    if (!io.signal.aborted) await once(io.signal, 'abort');
    await server.close();
    return EXIT.ok;
  },
});

const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);

/** Reads a capture, a fake node or a trace. Throws Failure. */
async function sourceOf(file: string, params: NodeParams, io: Io): Promise<PageSource> {
  const progress = new Progress(io, 'Replaying', () => performance.now());
  // Ignore errors here: the trace reader reports why a file cannot be read.
  if (await isCapture(file).catch(() => false)) return await captureSource(file, params, io);
  try {
    return await traceSource(file, params, io, (done) => {
      if (done !== undefined) progress.show(done);
    });
  } finally {
    progress.clear();
  }
}

/** Throws Failure 64 and 69. */
async function serve(source: PageSource, listen: string): Promise<Extract<Server, { kind: 'listening' }>> {
  const server = await startListener(listen, '--listen', pageRoutes(source));
  if (server.kind === 'failed') throw new Failure(EXIT.unavailable, server.message);
  if (server.kind === 'none')
    throw new Failure(EXIT.usage, '--listen none would serve nothing; write 127.0.0.1:PORT or unix:PATH');
  return server;
}

/** Whether a path is a directory or a gzip archive. A pipe is assumed to be a trace, since it can be read only once. */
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
