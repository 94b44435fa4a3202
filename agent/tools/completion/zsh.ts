import {
  COMMON_OPTIONS,
  type CommandDescription,
  type OptionDescription,
  type ValueKind,
} from './command-tree.ts';

const ACTIONS: Readonly<Record<ValueKind, string>> = { file: '_files', directory: '_files -/', text: '' };

/** The zsh completion script, which uses _arguments; see zshcompsys(1). */
export function zshCompletion(tree: readonly CommandDescription[]): string {
  return `#compdef nodeqos
# Made from the program's own commands and options.

local curcontext="$curcontext" state line
typeset -A opt_args
local -a nodeqos_commands
nodeqos_commands=(
${tree.map(({ name, summary }) => `  ${quoted(`${name}:${summary}`)}`).join('\n')}
)

_arguments -C ${COMMON_OPTIONS.flatMap(exclusiveSpecs).join(' ')} '1:command:->command' '*::argument:->argument'

case $state in
  command) _describe -t commands 'nodeqos command' nodeqos_commands ;;
  argument)
    case $words[1] in
${tree.map(commandCase).join('\n')}
    esac
    ;;
esac
`;
}

function commandCase(command: CommandDescription): string {
  const specs = [
    ...command.options.flatMap(optionSpecs),
    ...COMMON_OPTIONS.flatMap(exclusiveSpecs),
    ...command.arguments.map((argument) =>
      quoted(`${argument.isRepeated === true ? '*' : ''}:${argument.name}:${action(argument)}`),
    ),
  ];
  return `      ${command.name})
        _arguments \\
${specs.map((spec) => `          ${spec}`).join(' \\\n')}
        ;;`;
}

/** The _arguments specs for an option that excludes all others, such as --help. */
function exclusiveSpecs({ name, letter, describe }: OptionDescription): readonly string[] {
  return [`--${name}`, ...(letter === undefined ? [] : [`-${letter}`])].map((spelling) =>
    quoted(`(- *)${spelling}[${inBrackets(describe)}]`),
  );
}

function optionSpecs({ name, letter, describe, value }: OptionDescription): readonly string[] {
  const both = letter === undefined ? '' : `(--${name} -${letter})`;
  const after = value === undefined ? '' : `:${name}:${action(value)}`;
  return [
    quoted(`${both}--${name}${value === undefined ? '' : '='}[${inBrackets(describe)}]${after}`),
    ...(letter === undefined
      ? []
      : [quoted(`${both}-${letter}${value === undefined ? '' : '+'}[${inBrackets(describe)}]${after}`)]),
  ];
}

function action({ kind, choices }: NonNullable<OptionDescription['value']>): string {
  return choices.length > 0 ? `(${choices.join(' ')})` : ACTIONS[kind];
}

function inBrackets(text: string): string {
  return text.replaceAll(/[[\]\\]/g, '\\$&');
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
