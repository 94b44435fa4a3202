/** The generated parts of docs/reference, from the program's own tables. */

import { Registry } from 'prom-client';
import { vi } from 'vitest';
import { z } from 'zod';
import { createMetrics } from '#agent/report/metrics/metrics.ts';
import { type CommandDescription, type OptionDescription } from '#agent/tools/completion/command-tree.ts';
import { COMMAND_TREE } from '#systemd/command-tree.ts';
import { exitStatuses } from '#systemd/man/exit-statuses.ts';
import { settingKeys } from '#systemd/man/setting-keys.ts';
import { codeList, escaped, table } from './markdown.ts';

/** An option that this many commands declare alike is described once. */
const SHARED_FROM = 4;

const METRIC = z.object({
  name: z.string(),
  type: z.string(),
  help: z.string(),
  labelNames: z.array(z.string()),
});

export function settingsTable(): string {
  return table(
    ['Key', 'Values', 'Default', 'Meaning'],
    settingKeys().map((key) => [
      `\`${key.path}\``,
      key.values,
      key.default === undefined ? '' : `\`${key.default}\``,
      escaped(key.description ?? ''),
    ]),
  );
}

export function exitStatusTable(): string {
  return table(
    ['Status', 'Meaning'],
    exitStatuses().map(({ status, meaning }) => [String(status), meaning]),
  );
}

/** Taken at registration, since the exposition format shows no labels for a metric without series. */
export async function registeredMetrics(): Promise<readonly z.infer<typeof METRIC>[]> {
  const register = vi.spyOn(Registry.prototype, 'registerMetric');
  try {
    await createMetrics('0');
    return register.mock.calls.map(([metric]) => METRIC.parse(metric));
  } finally {
    register.mockRestore();
  }
}

export async function metricsTable(): Promise<string> {
  const metrics = (await registeredMetrics()).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return table(
    ['Metric', 'Type', 'Labels', 'Meaning'],
    metrics.map(({ name, type, labelNames, help }) => [
      `\`${name}\``,
      type,
      codeList(labelNames),
      escaped(help),
    ]),
  );
}

export function commandTables(): string {
  const shared = sharedOptions(COMMAND_TREE.flatMap(({ options }) => options));
  return [
    table(
      ['Command', 'What it does', 'Its own options'],
      COMMAND_TREE.map((command) => commandRow(command, shared)),
    ),
    '## Shared options',
    table(['Option', 'Meaning', 'Default'], shared.map(optionRow)),
  ].join('\n\n');
}

function sharedOptions(all: readonly OptionDescription[]): readonly OptionDescription[] {
  return all
    .filter((option) => all.filter((other) => isSame(option, other)).length >= SHARED_FROM)
    .filter((option, index, common) => common.findIndex(({ name }) => name === option.name) === index);
}

function isSame(a: OptionDescription, b: OptionDescription): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function commandRow(command: CommandDescription, shared: readonly OptionDescription[]): readonly string[] {
  const own = command.options.filter((option) => !shared.some((other) => isSame(option, other)));
  const usage = [
    command.name,
    ...command.arguments.map(({ name, isOptional }) =>
      isOptional ? `[${name.toUpperCase()}]` : name.toUpperCase(),
    ),
    ...own.filter(({ isRequired }) => isRequired).map(({ name }) => `--${name} …`),
  ];
  return [
    `\`${usage.join(' ')}\``,
    escaped(command.summary),
    codeList(own.filter(({ isRequired }) => !isRequired).map(({ name }) => `--${name}`)),
  ];
}

function splitDefault(describe: string): { meaning: string; describedDefault: string | undefined } {
  const [, meaning = '', describedDefault] = /^(.*?)(?: \[default: (.*)\])?$/s.exec(describe) ?? [];
  return { meaning, describedDefault };
}

function optionRow(option: OptionDescription): readonly string[] {
  const { meaning, describedDefault } = splitDefault(option.describe);
  const choices = option.value?.choices ?? [];
  const fallback = option.value === undefined ? 'off' : '';
  return [
    codeList([...(option.letter === undefined ? [] : [`-${option.letter}`]), `--${option.name}`]),
    `${escaped(meaning)}${choices.length === 0 ? '' : `. One of ${codeList(choices)}`}`,
    option.isRequired ? 'required' : escaped(describedDefault ?? option.default ?? fallback),
  ];
}
