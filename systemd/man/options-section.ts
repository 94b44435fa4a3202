import type {
  ArgumentDescription,
  CommandDescription,
  OptionDescription,
} from '#agent/tools/completion/command-tree.ts';
import { roffText, taggedParagraph } from './roff.ts';

/** Placeholders for option values. */
const VALUE_NAMES: Readonly<Record<string, string>> = {
  root: 'DIR',
  'cgroup-root': 'DIR',
  'kubelet-config-dir': 'DIR',
  'kubelet-version': 'RELEASE',
  dir: 'DIR',
  pods: 'SOURCE',
  stats: 'SOURCE',
  listen: 'ADDRESS',
  page: 'ADDRESS',
  'memory-capacity': 'QUANTITY',
  'page-size': 'BYTES',
  'throttling-factor': 'FACTOR',
  'node-name': 'NAME',
  'scheduler-name': 'NAME',
  'from-cluster': 'NODE',
  interval: 'DURATION',
  duration: 'DURATION',
  timeout: 'DURATION',
  at: 'TIME',
  count: 'N',
  kernel: 'RELEASE',
  'cgroup-driver': 'DRIVER',
  'reservation-policy': 'POLICY',
  protection: 'LAYOUT',
  output: 'FORMAT',
  compat: 'RULES',
};

/** How a command is called, for SYNOPSIS. */
export function synopsis(command: CommandDescription): string {
  const required = command.options.filter(({ isRequired }) => isRequired);
  return [
    `.B nodeqos ${roffText(command.name)}`,
    ...required.map((option) => `\\fB${spelling(option)}\\fR \\fI${valueName(option)}\\fR`),
    '[\\fIoptions\\fR]',
    ...command.arguments.map(({ name, isOptional, isRepeated }) => {
      const text = `\\fI${roffText(name.toUpperCase())}\\fR${isRepeated === true ? '...' : ''}`;
      return isOptional === true ? `[${text}]` : text;
    }),
    '',
  ].join('\n');
}

/** One paragraph per option: spellings, value, description, choices and default. */
export function optionParagraphs(options: readonly OptionDescription[]): string {
  return options.map((option) => taggedParagraph(optionTag(option), optionBody(option))).join('');
}

/** One paragraph per argument. */
export function argumentParagraphs(list: readonly ArgumentDescription[]): string {
  return list
    .map(({ name, describe }) => taggedParagraph(`.I ${roffText(name.toUpperCase())}`, sentence(describe)))
    .join('');
}

function optionTag(option: OptionDescription): string {
  const letter = option.letter === undefined ? '' : `\\fB\\-${option.letter}\\fR, `;
  const value = option.value === undefined ? '' : ` \\fI${valueName(option)}\\fR`;
  return `${letter}\\fB${spelling(option)}\\fR${value}`;
}

function optionBody(option: OptionDescription): string {
  const [, text = '', inText] = /^(.*?)(?: \[default: (.*)\])?$/s.exec(option.describe) ?? [];
  const choices = option.value?.choices ?? [];
  const byDefault = inText ?? option.default;
  return [
    sentence(text),
    ...(choices.length === 0 ? [] : [`One of ${listed(choices)}.`]),
    ...(byDefault === undefined ? [] : [`Default: ${roffText(byDefault)}.`]),
    ...(option.isRequired ? ['Required.'] : []),
  ].join('\n');
}

function listed(choices: readonly string[]): string {
  return choices.map((choice) => `\\fB${roffText(choice)}\\fR`).join(', ');
}

function sentence(text: string): string {
  return `${roffText(text)}.`;
}

function spelling({ name }: OptionDescription): string {
  return roffText(`--${name}`);
}

function valueName({ name, value }: OptionDescription): string {
  return VALUE_NAMES[name] ?? (value?.kind === 'file' ? 'FILE' : roffText(name.toUpperCase()));
}
