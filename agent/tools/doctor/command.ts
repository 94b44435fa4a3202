import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, MACHINE_OPTIONS, ROOT_OPTIONS } from '#agent/cli/options.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { API_VERSION } from '#config/api-version.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { printDocument } from '../shared/print.ts';
import { gatherFacts } from './gather.ts';
import { doctorText } from './report-text.ts';
import { doctorReport, firstBlocker } from './rules/report.ts';

export const doctorCommand = defineCommand({
  signature: 'doctor',
  summary: 'Say whether Memory QoS can work on a node, and list its problems',
  positionals: {},
  options: {
    ...ROOT_OPTIONS,
    ...CONFIGURATION_OPTIONS,
    ...MACHINE_OPTIONS,
    'node-name': { type: 'string', requiresArg: true, describe: 'The name of this node in its cluster' },
    ...OUTPUT_OPTIONS,
    all: {
      type: 'boolean',
      default: false,
      describe: 'List every feature and check, and not only the problems',
    },
  },
  run: async (args, io) => {
    const report = doctorReport(await gatherFacts(onNodeParams(args), io));
    printDocument(io, args.output, { apiVersion: API_VERSION, kind: 'DoctorReport', ...report }, () =>
      doctorText(report, {
        columns: io.columns,
        inColour: io.isTerminal && (io.env['NO_COLOR'] ?? '') === '',
        nowMs: Date.now(),
        showsAll: args.all,
      }),
    );
    const blocker = firstBlocker(report.checks);
    if (blocker === undefined) return EXIT.ok;
    throw new Failure(
      EXIT.unavailable,
      `nodeqos cannot work on this node: ${blocker.title}: ${blocker.found}; ${blocker.remedy ?? 'there is no known remedy'}`,
    );
  },
});
