import { once } from 'node:events';
import { checkPageAddress } from '../../config/nodeqos/listen-address.ts';
import { EXIT } from '../exit.ts';
import { defineCommand } from './console/command.ts';
import { Progress } from './console/progress.ts';
import { CONFIGURATION_OPTIONS, POD_OPTIONS, WHAT_IF_OPTIONS } from './options.ts';
import { nodeParams, optionValue } from './parse-params.ts';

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
    const params = { ...nodeParams(args), file: args.file, listen };
    // The help of all commands loads this file, and has no use for the page's assets.
    const { openView } = await import('../assembly/commands/view.ts');
    const progress = new Progress(io, 'Replaying', () => performance.now());
    const server = await openView(params, io, (done) => {
      if (done !== undefined) progress.show(done);
    }).finally(() => {
      progress.clear();
    });
    io.signals?.catch();
    io.out(`${server.address.startsWith('unix:') ? server.address : `http://${server.address}/`}\n`);
    io.err('The page is served there until you press Ctrl-C.\n');
    if (!io.signal.aborted) await once(io.signal, 'abort');
    await server.close();
    return EXIT.ok;
  },
});
