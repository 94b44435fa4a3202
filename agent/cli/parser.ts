import yargs, { type Argv } from 'yargs';
import { EXIT, Failure } from '../exit.ts';
import type { Io } from '../io.ts';
import { VERSION } from '../version.ts';
import type { AnyCommand, Command } from './console/command.ts';
import { examples, optionGroups, overview } from './console/help.ts';
import { isFileSource, podArguments } from './console/pod-arguments.ts';
import { rejectDroppedArguments, rejectWrongTypes, withDeclaredNames } from './console/spellings.ts';
import { lastOfRepeated, rejectEmptyValues, SEVERAL_POD_FILES, usageMessage } from './console/usage.ts';
import { withNodeVariables } from './options.ts';

/** A command with its validated arguments. */
export interface Invocation {
  readonly command: AnyCommand;
  readonly args: Readonly<Record<string, unknown>>;
}

/** Thrown by a command's handler to end the parsing. If the handler returned, yargs would lay out the whole help page, just in case. */
const PARSED = new Error('the command line is parsed');

/** The one array option that can name standard input. */
const FILE_LIST = '--snapshot';

/** Returns the command to run, or undefined after printing the help or the version. Throws Failure 64. */
export async function parseArguments(
  words: readonly string[],
  commands: readonly AnyCommand[],
  io: Pick<Io, 'columns' | 'env' | 'out' | 'warn'>,
): Promise<Invocation | undefined> {
  const { argv, morePods, earlierPods } = podArguments(withDeclaredNames(words, commands));
  let invocation: Invocation | undefined;
  let selected: AnyCommand | undefined;
  const columns = Math.min(io.columns, 110);
  const parser = yargs()
    .scriptName('nodeqos')
    .detectLocale(false)
    .exitProcess(false)
    .showHelpOnFail(false)
    .wrap(columns)
    .parserConfiguration({
      'parse-numbers': false,
      'dot-notation': false,
    })
    .version(VERSION)
    .help()
    .alias('help', 'h')
    .strict()
    .strictCommands()
    .demandCommand(1, 'a command is missing')
    .fail((message, error) => {
      throw new Failure(EXIT.usage, usageMessage(message || error.message, { argv, commands, selected }));
    });

  for (const command of commands) {
    parser.command(
      command.signature,
      command.summary,
      (builder) => {
        selected = command;
        rejectWrongTypes(argv, command);
        return withOptions(builder, command);
      },
      (parsed) => {
        const args = { ...lastOfRepeated(parsed, command) };
        // Restore a positional `-`, which yargs turns into an empty string.
        if (argv.includes('-'))
          for (const name of Object.keys(command.positionals)) if (args[name] === '') args[name] = '-';
        rejectEmptyValues(args, command as Command);
        rejectDroppedArguments(argv, args, command);
        const merges = command.mergesPods === true && [...earlierPods, args['pods']].every(isFileSource);
        const more = merges ? [...earlierPods, ...morePods] : morePods;
        if (more.length > 0) args['morePods'] = more;
        if (earlierPods.length > 0 && !merges)
          io.warn(`only the last --pods counts, so the earlier ones are ignored; ${SEVERAL_POD_FILES}`);
        invocation = { command, args: withNodeVariables(args, (command as Command).options, io.env) };
        throw PARSED;
      },
    );
  }
  try {
    await parser.parseAsync(withStandardInput(argv), {}, (_error, _args, output) => {
      if (output === '') return;
      const help =
        selected === undefined ? overview(commands, columns) : `${output}\n\n${examples(selected)}`;
      io.out(`${output === VERSION ? output : help}\n`);
    });
  } catch (error) {
    if (error !== PARSED) throw error;
  }
  return invocation;
}

/** Rewrites `--snapshot -` as `--snapshot=-`, because yargs would end the list of values at a lone `-`. */
function withStandardInput(argv: readonly string[]): readonly string[] {
  let option = '';
  return argv.flatMap((word, at) => {
    if (word === '-' && option === FILE_LIST) return `${FILE_LIST}=-`;
    if (word.startsWith('-')) option = word.split('=')[0] ?? '';
    return word === FILE_LIST && argv[at + 1] === '-' ? [] : word;
  });
}

function withOptions(builder: Argv, command: AnyCommand): Argv {
  for (const [name, option] of Object.entries(command.positionals)) {
    builder.positional(name, option as Parameters<typeof builder.positional>[1]);
  }
  for (const [title, names] of Object.entries(optionGroups(command))) builder.group([...names], title);
  return builder.options(command.options);
}
