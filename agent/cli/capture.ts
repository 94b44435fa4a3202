import { writeCapture } from '../assembly/commands/capture.ts';
import { EXIT } from '../exit.ts';
import { defineCommand } from './console/command.ts';
import { ON_NODE_OPTIONS, STATS_OPTIONS } from './options.ts';
import { onNodeQuestion } from './question.ts';

export const captureCommand = defineCommand({
  signature: 'capture <archive>',
  summary: 'Capture this node, without secrets, into a .tar.gz for --root',
  positionals: {
    archive: { type: 'string', demandOption: true, describe: 'The archive to write, such as node.tar.gz' },
  },
  options: {
    ...ON_NODE_OPTIONS,
    ...STATS_OPTIONS,
    force: { type: 'boolean', default: false, describe: 'Overwrite an existing archive' },
  },
  run: async (args, io) => {
    const { archive, force } = args;
    await writeCapture({ ...onNodeQuestion(args), archive, force }, io);
    io.out(`${archive}\n`);
    return EXIT.ok;
  },
});
