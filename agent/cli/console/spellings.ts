// Checks the spelling of options. Even in strict mode, yargs accepts some arguments that it then drops or misreads. For `--dry-run`,
// that would mean a real write.

import { Parser } from 'yargs/helpers';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Command } from './command.ts';

type Declared = Pick<Command, 'options' | 'positionals'>;

/** The switches that yargs adds to every command. */
const BUILT_IN: readonly string[] = ['help', 'h', 'version'];

/**
 * The command line with each option under its declared name, and without a trailing `--`. yargs also knows `--dryRun` and
 * `--DRY-RUN`, but forgets the type of the latter. Throws Failure 64 for words after `--`, which yargs would ignore.
 */
export function withDeclaredNames(
  words: readonly string[],
  commands: readonly Declared[],
): readonly string[] {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const ignored = words[end + 1];
  if (ignored !== undefined)
    throw new Failure(
      EXIT.usage,
      `nothing may follow --, but ${JSON.stringify(ignored)} does; leave out the --`,
    );
  const names = commands.flatMap(({ options, positionals }) => Object.keys({ ...options, ...positionals }));
  const declared = new Map([...names, ...BUILT_IN].map((name) => [Parser.camelCase(name), name]));
  return words.slice(0, end).map((word) =>
    word.replace(/^(--(?:no-)?)([^=]+)/, (_all, prefix: string, name: string) => {
      return prefix + (declared.get(name.includes('-') ? Parser.camelCase(name) : name) ?? name);
    }),
  );
}

/** Rejects `--check=yes` and `--no-pods`, both of which yargs would read as false. Throws Failure 64. */
export function rejectWrongTypes(argv: readonly string[], { options, positionals }: Declared): void {
  const isSwitch = new Map([
    ...BUILT_IN.map((name) => [name, true] as const),
    ...Object.entries({ ...options, ...positionals }).flatMap(([name, { alias = [], type }]) =>
      [name, alias].flat().map((one) => [one, type === 'boolean'] as const),
    ),
  ]);
  for (const word of argv) {
    const [, option = '', negation, name = '', value] = /^(--?(no-)?([^=]+))(?:=(.*))?$/s.exec(word) ?? [];
    if (isSwitch.get(name) === false && negation !== undefined)
      throw new Failure(
        EXIT.usage,
        `${option}: only a switch can be negated; give --${name} a value, or leave it out`,
      );
    if (isSwitch.get(name) !== true || value === undefined) continue;
    if (negation !== undefined)
      throw new Failure(EXIT.usage, `${option} takes no value; give --${name}=true or --${name}=false`);
    if (value !== 'true' && value !== 'false')
      throw new Failure(
        EXIT.usage,
        `${option} takes only true or false, but ${JSON.stringify(value)} was given`,
      );
  }
}

/**
 * Rejects a positional argument that is given as an option and then dropped: yargs reads `check --file A` as `check A`, but
 * ignores the option in `check B --file A`. Throws Failure 64.
 */
export function rejectDroppedArguments(
  argv: readonly string[],
  args: Readonly<Record<string, unknown>>,
  { positionals }: Declared,
): void {
  for (const [at, word] of argv.entries()) {
    const [, name = '', value = argv[at + 1]] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (!Object.hasOwn(positionals, name)) continue;
    const read = positionals[name]?.array === true ? [args[name]].flat() : [args[name]];
    if (!read.includes(value))
      throw new Failure(EXIT.usage, `${name} is an argument, not an option; give it without --${name}`);
  }
}
