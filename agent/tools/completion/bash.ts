import { COMMON_OPTIONS, type CommandDescription, type OptionDescription } from './command-tree.ts';

/** The bash completion script. The bash-completion package loads it, but the script uses none of that package's helpers. */
export function bashCompletion(tree: readonly CommandDescription[]): string {
  const names = tree.map(({ name }) => name);
  return `# bash completion for nodeqos(8), made from its own commands and options

_nodeqos_options() {
  case $1 in
${tree.map((command) => `    ${command.name}) echo '${dashed([...command.options, ...COMMON_OPTIONS])}' ;;`).join('\n')}
  esac
}

# The values of option $2 of command $1: its choices, or @kind.
_nodeqos_values() {
  case "$1 $2" in
${tree.flatMap(valueCases).join('\n')}
  esac
}

# The same for the positional argument of command $1.
_nodeqos_arguments() {
  case $1 in
${tree.flatMap(argumentCases).join('\n')}
  esac
}

_nodeqos() {
  local cur=\${COMP_WORDS[COMP_CWORD]} prev=\${COMP_WORDS[COMP_CWORD - 1]} command='' values i
  # --output=json is three words here.
  if [[ $cur == '=' ]]; then
    cur=''
  elif [[ $prev == '=' ]]; then
    prev=\${COMP_WORDS[COMP_CWORD - 2]}
  fi
  for ((i = 1; i < COMP_CWORD; i++)); do
    case \${COMP_WORDS[i]} in
      ${names.join(' | ')})
        command=\${COMP_WORDS[i]}
        break
        ;;
    esac
  done

  if [[ -z $command ]]; then
    values='${[...names, dashed(COMMON_OPTIONS)].join(' ')}'
  else
    values=$(_nodeqos_values "$command" "$prev")
    if [[ -z $values && $cur != -* ]]; then
      values=$(_nodeqos_arguments "$command")
    fi
    if [[ -z $values ]]; then
      values=$(_nodeqos_options "$command")
    fi
  fi

  COMPREPLY=()
  case $values in
    @text) ;;
    @file)
      compopt -o filenames 2>/dev/null
      mapfile -t COMPREPLY < <(compgen -f -- "$cur")
      ;;
    @directory)
      compopt -o filenames 2>/dev/null
      mapfile -t COMPREPLY < <(compgen -d -- "$cur")
      ;;
    *) mapfile -t COMPREPLY < <(compgen -W "$values" -- "$cur") ;;
  esac
}

complete -F _nodeqos nodeqos
`;
}

function dashed(options: readonly OptionDescription[]): string {
  return options.flatMap(spellings).join(' ');
}

function spellings({ name, letter }: OptionDescription): readonly string[] {
  return [`--${name}`, ...(letter === undefined ? [] : [`-${letter}`])];
}

function valueCases(command: CommandDescription): readonly string[] {
  return command.options.flatMap((option) => {
    if (option.value === undefined) return [];
    const patterns = spellings(option).map((spelling) => `'${command.name} ${spelling}'`);
    const { choices, kind } = option.value;
    return [`    ${patterns.join(' | ')}) echo '${choices.length > 0 ? choices.join(' ') : `@${kind}`}' ;;`];
  });
}

function argumentCases(command: CommandDescription): readonly string[] {
  return command.arguments
    .slice(0, 1)
    .map(
      ({ kind, choices }) =>
        `    ${command.name}) echo '${choices.length > 0 ? choices.join(' ') : `@${kind}`}' ;;`,
    );
}
