import type { EvictionReport } from '#agent/decide/explain/eviction-report.ts';
import { visible } from '#agent/text/visible.ts';

/** A report as plain text. A paragraph is one line, so that a mail or a ticket can wrap it. */
export function reportText(report: EvictionReport): string {
  const labelWidth = Math.max(...report.numbers.map(({ label }) => label.length));
  const section = (heading: string, lines: readonly string[]): readonly string[] =>
    lines.join('') === '' ? [] : ['', heading, ...lines.map((line) => `  ${line}`)];
  const lines = [
    report.title,
    ...section('What happened', report.happened),
    ...section(
      'What to change',
      report.advice.map(({ title, detail }) => `- ${title}. ${detail}`),
    ),
    ...section(
      'The numbers',
      report.numbers.map(({ label, value }) => `${label.padEnd(labelWidth)}  ${value}`),
    ),
    ...section('Pods that were considered', [
      report.rankingRule,
      ...report.considered.map(
        ({ pod, isVictim, why }) => `- ${pod}${isVictim ? ' (this pod)' : ''}: ${why}`,
      ),
    ]),
  ];
  return `${lines.map(visible).join('\n')}\n`;
}
