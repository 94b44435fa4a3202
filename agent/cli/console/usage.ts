import { existsSync } from 'node:fs';
import { Parser } from 'yargs/helpers';
import { EXIT, Failure } from '#agent/exit.ts';
import { isManifestName } from '#agent/observe/pods/source-name.ts';
import { likelyWord } from '#agent/text/near-names.ts';
import { type AnyCommand, type Command, commandName } from './command.ts';

type OptionsOf = Pick<Command, 'options'>;

export const SEVERAL_POD_FILES = 'to read several files, write --pods A.yaml B.yaml, or --pods DIRECTORY';

/** Keeps the last value of each repeated single-value option. */
export function lastOfRepeated(
  args: Readonly<Record<string, unknown>>,
  { options }: OptionsOf,
): Readonly<Record<string, unknown>> {
  const single = Object.entries(options).filter(([, { array }]) => array !== true);
  const names = new Set(single.flatMap(([name, { alias }]) => [name, Parser.camelCase(name), alias]));
  const last = (value: unknown): unknown => (Array.isArray(value) ? (value as unknown[]).at(-1) : value);
  return Object.fromEntries(
    Object.entries(args).map(([name, value]) => [name, names.has(name) ? last(value) : value]),
  );
}

/**
 * Rejects an empty option or argument, usually an unset shell variable: an empty node name would select no pod, and an
 * empty root the working directory. Throws Failure 64.
 */
export function rejectEmptyValues(args: Readonly<Record<string, unknown>>, command: Command): void {
  for (const name of Object.keys(command.positionals)) {
    if (args[name] === '') throw new Failure(EXIT.usage, `${name} is empty; give a value`);
  }
  for (const name of Object.keys(command.options)) {
    const value = args[name];
    if (value === '' || (Array.isArray(value) && value.includes(''))) {
      throw new Failure(EXIT.usage, `--${name} is empty; give a value or leave it out`);
    }
  }
}

/** A command line that the parser has rejected. */
interface RejectedLine {
  readonly argv: readonly string[];
  readonly commands: readonly AnyCommand[];
  /** undefined if the line names no command. */
  readonly selected: AnyCommand | undefined;
}

/** Rewrites a yargs error as one line with the problem, a spelling suggestion and the help page to read. */
export function usageMessage(message: string, { argv, commands, selected }: RejectedLine): string {
  const line = message.replaceAll(/\s*\n\s*/g, ' ').trim();
  // The message is already rewritten: when the failure handler throws, yargs calls it again with that error.
  if (line.endsWith(' --help')) return line;
  if (selected === undefined) {
    const [, word] = /^Unknown commands?: ([^,]*)/.exec(line) ?? [];
    const anyOption = Object.fromEntries(commands.flatMap(({ options }) => Object.entries(options)));
    const problem =
      word === undefined
        ? (unknownOptions(argv, { options: anyOption }) ?? 'a command is missing')
        : `unknown command ${word}${suggestion(word, commands.map(commandName))}`;
    return `${problem}; see nodeqos --help`;
  }
  // Report a mistyped option first, since it also explains a missing required option or a leftover argument.
  return `${unknownOptions(argv, selected) ?? rephrased(line, selected, argv)}; see nodeqos ${commandName(selected)} --help`;
}

function suggestion(typed: string, words: readonly string[], prefix = ''): string {
  const word = likelyWord(typed, words);
  return word === undefined ? '' : ` (did you mean ${prefix}${word}?)`;
}

/** Options that are easily confused: `fake-tree --dir` builds the directory that other commands take as `--root`. */
const COUNTERPARTS: ReadonlyMap<string, string> = new Map([
  ['dir', 'root'],
  ['root', 'dir'],
]);

/** A message that names each unknown option once, as it was typed; undefined if there is none. */
function unknownOptions(argv: readonly string[], { options }: OptionsOf): string | undefined {
  const names = [...Object.keys(options), 'help', 'version'];
  const letters = ['h', ...Object.values(options).flatMap(({ alias }) => alias ?? [])];
  const known = new Set([
    ...names.flatMap((name) => [`--${name}`, `--no-${name}`]),
    ...letters.map((letter) => `-${letter}`),
  ]);
  const typed = argv.flatMap((word) => /^(?:--?|[–—])[a-z][^=]*/i.exec(word)?.[0] ?? []);
  const offered = names.filter((name) => options[name]?.hidden !== true);
  const unknown = [...new Set(typed)]
    .filter((word) => !known.has(word))
    .map((word) => {
      const format = word.replace(/^-o|^--/, '');
      if (options['output']?.choices?.includes(format) === true)
        return `${word}${suggestion(format, [format], '-o ')}`;
      const name = word.replace(/^\W+/, '');
      const meant = COUNTERPARTS.get(name);
      return `${word}${suggestion(meant !== undefined && offered.includes(meant) ? meant : name, offered, '--')}`;
    });
  return unknown.length === 0
    ? undefined
    : `unknown option${unknown.length === 1 ? '' : 's'} ${unknown.join(', ')}`;
}

function rephrased(line: string, command: AnyCommand, argv: readonly string[]): string {
  const choice = /^Invalid values: Argument: (\S+), Given: "(.*?)", Choices: (.*?)(?: Argument: |$)/s.exec(
    line,
  );
  if (choice !== null) {
    const [, name = '', given = '', quoted = ''] = choice;
    const choices = quoted.replaceAll('"', '');
    const isOfPlan = commandName(command) === 'apply' && name === 'output' && ['sh', 'diff'].includes(given);
    const meant = isOfPlan
      ? ` (did you mean nodeqos plan -o ${given}?)`
      : suggestion(given, choices.split(', '));
    return `${name in command.positionals ? '' : '--'}${name} ${given}${meant}: give one of ${choices}`;
  }
  const [, missing] = /^Missing required arguments?: (.*)$/s.exec(line) ?? [];
  if (missing !== undefined) return `missing: ${missing.replaceAll(/[^ ,]+/g, '--$&')}`;
  const [, valueless] = /^Not enough arguments following: (.*)$/s.exec(line) ?? [];
  if (valueless !== undefined) return `${valueless.length === 1 ? '-' : '--'}${valueless} needs a value`;
  if (line.startsWith('Not enough non-option arguments'))
    return `an argument is missing: nodeqos ${command.signature}`;
  const [, extra] = /^Unknown (?:argument|command)s?: ([^,]*)/.exec(line) ?? [];
  return extra === undefined ? line : unexpectedArgument(extra, command, argv);
}

/** Guesses which option a stray argument was meant for. */
function likelyOption(word: string): string | undefined {
  if (/\.(?:tgz|tar\.gz)$/.test(word) || existsSync(`${word}/sys/fs/cgroup`)) return 'root';
  if (isManifestName(word) || existsSync(word)) return 'pods';
  return word.includes('/') ? undefined : 'from-cluster';
}

/** The message for a stray argument. It suggests the option that is missing in lines such as `plan worker-3` or `qos pods.json`. */
function unexpectedArgument(word: string, { options }: OptionsOf, argv: readonly string[]): string {
  const option = likelyOption(word);
  // Do not suggest a second --pods, which would replace the first.
  if (option === 'pods' && argv.some((given) => /^--pods(?:=|$)/.test(given)))
    return `unexpected argument ${word} (${existsSync(word) ? SEVERAL_POD_FILES : 'there is no such file'})`;
  const meant = Object.hasOwn(options, word)
    ? word
    : option !== undefined && option in options
      ? `${option} ${word}`
      : undefined;
  return `unexpected argument ${word}${meant === undefined ? '' : ` (did you mean --${meant}?)`}`;
}
