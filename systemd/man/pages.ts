import { readFileSync } from 'node:fs';
import { COMMON_OPTIONS, type CommandDescription } from '#agent/tools/completion/command-tree.ts';
import { COMMAND_TREE } from '../command-tree.ts';
import { exitStatusParagraphs } from './exit-statuses.ts';
import { argumentParagraphs, optionParagraphs, synopsis } from './options-section.ts';
import { type ManPageEdition, roffText, taggedParagraph, titleLine } from './roff.ts';
import { settingKeys, settingParagraphs } from './setting-keys.ts';

const DIRECTORY = 'systemd/man';

/** A man page. Its name and section give its path, such as `nodeqos.8` in man8. */
export interface ManPage {
  readonly name: string;
  readonly section: 5 | 8;
  readonly text: string;
}

/**
 * All man pages. The prose is in the templates next to this file; commands, options, exit statuses and settings are
 * generated from the program.
 */
export function manPages(edition: ManPageEdition): readonly ManPage[] {
  return [
    {
      name: 'nodeqos',
      section: 8,
      text: filled('nodeqos.8.in', {
        TITLE: titleLine('nodeqos', 8, edition),
        COMMANDS: COMMAND_TREE.map(commandParagraph).join(''),
        OPTIONS: optionParagraphs(COMMON_OPTIONS),
        'EXIT STATUS': exitStatusParagraphs(),
        'SEE ALSO': seeAlso(['nodeqos.yaml (5)', ...COMMAND_TREE.map(({ name }) => `nodeqos-${name} (8)`)]),
      }),
    },
    {
      name: 'nodeqos.yaml',
      section: 5,
      text: filled('nodeqos.yaml.5.in', {
        TITLE: titleLine('nodeqos.yaml', 5, edition),
        KEYS: settingParagraphs(settingKeys()),
      }),
    },
    ...COMMAND_TREE.map((command) => commandPage(command, edition)),
  ];
}

function commandPage(command: CommandDescription, edition: ManPageEdition): ManPage {
  const name = `nodeqos-${command.name}`;
  const given = [...command.options].sort((a, b) => Number(b.isRequired) - Number(a.isRequired));
  return {
    name,
    section: 8,
    text: [
      titleLine(name, 8, edition),
      `.SH NAME\n${roffText(name)} \\- ${roffText(lowerFirst(command.summary))}\n`,
      `.SH SYNOPSIS\n${synopsis(command)}`,
      readFileSync(`${DIRECTORY}/commands/${command.name}.in`, 'utf8'),
      command.arguments.length === 0 ? '' : `.SH ARGUMENTS\n${argumentParagraphs(command.arguments)}`,
      `.SH OPTIONS\n${optionParagraphs([...given, ...COMMON_OPTIONS])}`,
      '.SH EXIT STATUS\nSee\n.BR nodeqos (8).\n',
      `.SH SEE ALSO\n${seeAlso(['nodeqos (8)', 'nodeqos.yaml (5)'])}`,
    ].join(''),
  };
}

function commandParagraph({ name, summary }: CommandDescription): string {
  return taggedParagraph(
    `.B ${roffText(name)}`,
    `${roffText(summary)}.\nSee\n.BR ${roffText(`nodeqos-${name}`)} (8).`,
  );
}

function seeAlso(pages: readonly string[]): string {
  return `${pages.map((page) => `.BR ${roffText(page)}`).join(',\n')}\n`;
}

/** Fills a template's placeholder lines, such as `@COMMANDS@`. Throws for an unknown placeholder. */
function filled(template: string, parts: Readonly<Record<string, string>>): string {
  return readFileSync(`${DIRECTORY}/${template}`, 'utf8').replaceAll(
    /^@([A-Z ]+)@\n/gm,
    (_line, name: string) => {
      const part = parts[name];
      if (part === undefined) throw new Error(`${template}: nothing is known for @${name}@`);
      return part;
    },
  );
}

/** The NAME summary starts in lower case, unless it starts with an acronym. */
function lowerFirst(text: string): string {
  return /^[A-Z][a-z]/.test(text) ? `${text.slice(0, 1).toLowerCase()}${text.slice(1)}` : text;
}
