import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, MACHINE_OPTIONS, ROOT_OPTIONS } from '#agent/cli/options.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { reportWarnings } from '#agent/io.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { printApplyResult } from './apply-result.ts';
import { resetLimits } from './reset.ts';

export const resetCommand = defineCommand({
  signature: 'reset',
  summary: 'Restore the original values from the journal',
  subjects: [],
  positionals: {},
  options: {
    ...ROOT_OPTIONS,
    ...CONFIGURATION_OPTIONS,
    'cgroup-driver': MACHINE_OPTIONS['cgroup-driver'],
    ...OUTPUT_OPTIONS,
    neutral: {
      type: 'boolean',
      default: false,
      describe: 'Set min and low to 0 and high to max on every kubepods cgroup, even where no journal exists',
    },
    'thaw-only': {
      type: 'boolean',
      default: false,
      describe: 'Only thaw the pods that a killed agent left frozen',
    },
    'after-stop': {
      type: 'boolean',
      default: false,
      describe:
        'Only thaw those pods, and lift memory.high if the settings enforce safe or protect, or are invalid',
    },
    'dry-run': { type: 'boolean', default: false, describe: 'Print what would be written, write nothing' },
  },
  run: async (args, io) => {
    const { neutral, dryRun, thawOnly, afterStop } = args;
    const params = { ...onNodeParams(args), neutral, dryRun, thawOnly, afterStop };
    const { result, status } = await resetLimits(params, io);
    // Print no empty table: the systemd unit runs this at every stop, and the table would only fill its log.
    const isQuiet = (thawOnly || afterStop) && result.entries.length === 0 && args.output === 'table';
    if (isQuiet) reportWarnings(io, result.warnings);
    else printApplyResult(io, args.output, result, afterStop ? 'lift' : 'reset');
    return status;
  },
});
