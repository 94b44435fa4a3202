import { EXIT, Failure } from '../../exit.ts';
import { visible } from '../../text/visible.ts';
import type { Command } from './command.ts';

type OptionsOf = Pick<Command, 'options'>;

/** Rejects `--check=foo`, which yargs would coerce to a boolean. `argv` is what follows `nodeqos`. Throws Failure 64. */
export function rejectFlagValues(argv: readonly string[], commands: readonly OptionsOf[]): void {
  const switches = new Set(
    commands
      .flatMap(({ options }) => Object.entries(options))
      .filter(([, { type }]) => type === 'boolean')
      .map(([name]) => name),
  );
  const end = argv.indexOf('--');
  for (const argument of end === -1 ? argv : argv.slice(0, end)) {
    const [, name = '', value = ''] = /^--([^=]+)=(.*)$/s.exec(argument) ?? [];
    if (switches.has(name) && value !== 'true' && value !== 'false') {
      throw new Failure(EXIT.usage, `--${name} takes no value, and ${JSON.stringify(value)} was given`);
    }
  }
}

/** Keeps the last value of each repeated single-value option. */
export function lastOfRepeated(
  args: Readonly<Record<string, unknown>>,
  { options }: OptionsOf,
): Readonly<Record<string, unknown>> {
  const single = Object.entries(options).filter(([, { array }]) => array !== true);
  const names = new Set(single.flatMap(([name, { alias }]) => [name, camelCase(name), alias]));
  const last = (value: unknown): unknown => (Array.isArray(value) ? (value as unknown[]).at(-1) : value);
  return Object.fromEntries(
    Object.entries(args).map(([name, value]) => [name, names.has(name) ? last(value) : value]),
  );
}

function camelCase(name: string): string {
  return name.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());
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

/** Rewrites a yargs error as one line that names the option, the problem and where to find help. */
export function usageMessage(message: string): string {
  const sentence = message.replaceAll(/\s*\n\s*/g, ' ').trim();
  if (sentence.includes('--help')) return sentence;
  if (sentence.endsWith('?')) return `unknown command. ${sentence} See nodeqos --help`;
  return `${rephrased(sentence)}; see nodeqos --help`;
}

function rephrased(sentence: string): string {
  const choice = /^Invalid values: Argument: (\S+), Given: "(.*?)", Choices: (.*)$/s.exec(sentence);
  if (choice !== null) {
    const [, name = '', given = '', choices = ''] = choice;
    return `--${name} ${visible(given)}: give one of ${choices.replaceAll('"', '')}`;
  }
  const [, missing] = /^Missing required arguments?: (.*)$/s.exec(sentence) ?? [];
  if (missing !== undefined) return `missing: ${missing.replaceAll(/[^ ,]+/g, '--$&')}`;
  const [, valueless] = /^Not enough arguments following: (.*)$/s.exec(sentence) ?? [];
  if (valueless !== undefined) return `${valueless.length === 1 ? '-' : '--'}${valueless} needs a value`;
  if (sentence.startsWith('Not enough non-option arguments'))
    return 'an argument is missing after the command';
  return sentence.replace(/^Unknown (arguments?|commands?): /, 'unknown $1: ');
}

/**
 * A yargs `coerce` for options that name the subject of a command. Normally the last of a repeated option wins, so that
 * overrides can be appended; here a result for the last would be mistaken for one about all. Throws Failure 64.
 */
export function singleValue<T>(option: string): (value: T) => T {
  return (value) => {
    if (!Array.isArray(value)) return value;
    throw new Failure(
      EXIT.usage,
      `--${option} is given ${value.length} times; give it once, and ask again for the other`,
    );
  };
}
