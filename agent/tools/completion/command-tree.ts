import type { Options } from 'yargs';
import type { AnyCommand } from '#agent/cli/console/command.ts';
import { defined } from '#config/text/defined.ts';

/** How a shell completes an option value or positional argument. */
export type ValueKind = 'file' | 'directory' | 'text';

/** One command-line option. */
export interface OptionDescription {
  /** Without dashes. */
  readonly name: string;
  readonly letter?: string;
  readonly describe: string;
  /** Undefined for a switch. */
  readonly value?: { readonly kind: ValueKind; readonly choices: readonly string[] };
  readonly default?: string;
  readonly isRequired: boolean;
}

/** A positional argument. */
export interface ArgumentDescription {
  readonly name: string;
  readonly describe: string;
  readonly kind: ValueKind;
  readonly choices: readonly string[];
  readonly isOptional?: true;
  readonly isRepeated?: true;
}

export interface CommandDescription {
  readonly name: string;
  readonly summary: string;
  readonly arguments: readonly ArgumentDescription[];
  readonly options: readonly OptionDescription[];
}

/** Options and arguments that take a path. A test checks that every option with a value is classified. */
const FILES: readonly string[] = [
  'kubelet-config',
  'config',
  'pods',
  'node',
  'api-kubeconfig',
  'audit-log',
  'out',
  'compare',
  'usage',
  'trace',
  'archive',
  'captures',
  'snapshot',
  'file',
  'kubeconfig',
  'prometheus-header-file',
  'prometheus-token-file',
];
const DIRECTORIES: readonly string[] = ['kubelet-config-dir', 'cgroup-root', 'dir'];
/** `root` is a directory or an archive, and `pod` is a file or a pod name, depending on the command. Both complete as files. */
const EITHER: readonly string[] = ['root', 'pod'];

/** The options that every command takes. */
export const COMMON_OPTIONS: readonly OptionDescription[] = [
  { name: 'help', letter: 'h', describe: 'Show help', isRequired: false },
  { name: 'version', describe: 'Show version number', isRequired: false },
];

/** The whole command line as data: the program's own commands and options, in the order of its help. */
export function commandTree(commands: readonly AnyCommand[]): readonly CommandDescription[] {
  return commands.map(({ signature, summary, positionals, options }) => ({
    name: signature.split(' ', 1)[0] ?? signature,
    summary,
    arguments: Object.entries(positionals).map(([name, { describe, choices = [] }]) => ({
      name,
      describe: describe ?? '',
      kind: kindOf(name),
      choices: choices.map(String),
      ...(signature.includes(`[${name}]`) ? { isOptional: true } : {}),
      ...(signature.includes(`[${name}..]`) ? { isOptional: true, isRepeated: true } : {}),
    })),
    options: Object.entries(options)
      .filter(([, { hidden }]) => hidden !== true)
      .map(([name, option]) => describeOption(name, option)),
  }));
}

function describeOption(name: string, option: Options): OptionDescription {
  const { alias, describe = '', type, choices = [], demandOption } = option;
  const byDefault: unknown = option.default;
  const letter = typeof alias === 'string' && alias.length === 1 ? alias : undefined;
  return {
    name,
    ...defined({ letter }),
    describe,
    ...(type === 'boolean' ? {} : { value: { kind: kindOf(name), choices: choices.map(String) } }),
    ...(typeof byDefault === 'string' ? { default: byDefault } : {}),
    isRequired: demandOption === true,
  };
}

function kindOf(name: string): ValueKind {
  if (DIRECTORIES.includes(name)) return 'directory';
  return FILES.includes(name) || EITHER.includes(name) ? 'file' : 'text';
}
