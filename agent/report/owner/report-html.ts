import { createHash } from 'node:crypto';
import type { EvictionReport } from '#agent/decide/explain/eviction-report.ts';
import { visible } from '#agent/text/visible.ts';

const STYLE = `
:root { color-scheme: light dark; --text: #1b1f24; --page: #fff; --line: #d0d7de; --card: #f3f6fa; --accent: #0b5cad }
@media (prefers-color-scheme: dark) { :root { --text: #e6edf3; --page: #0f141a; --line: #39424c; --card: #1a222c; --accent: #79b8ff } }
body { margin: 0 auto; padding: 1rem; max-width: 50rem; font: 1rem/1.5 system-ui, sans-serif; color: var(--text); background: var(--page); overflow-wrap: anywhere }
h1 { font-size: 1.6rem; line-height: 1.25 }
h2 { margin-top: 2rem; font-size: 1.2rem }
ul { padding: 0; list-style: none }
li { margin: .5rem 0; padding: .6rem .9rem; border-left: .25rem solid var(--accent); background: var(--card); break-inside: avoid }
li strong { display: block }
table { width: 100%; border-collapse: collapse }
th, td { padding: .35rem .5rem; border-bottom: 1px solid var(--line); text-align: left; vertical-align: top }
th { width: 38%; font-weight: 600 }
.victim { background: var(--card); color: var(--accent) }
`;

/** A report as one page that runs no script and loads nothing, so that it can be sent as a file. */
export function reportHtml(report: EvictionReport): string {
  const styleHash = createHash('sha256').update(STYLE).digest('base64');
  const considered = report.considered.map(({ pod, isVictim, why }) =>
    isVictim ? `<tr class="victim">${cells(`${pod} (this pod)`, why)}</tr>` : `<tr>${cells(pod, why)}</tr>`,
  );
  const { happened, advice, numbers, rankingRule } = report;
  const items = advice.map(
    ({ title, detail }) => `<li><strong>${escaped(title)}</strong> ${escaped(detail)}</li>`,
  );
  const sections: readonly (readonly [heading: string, isShown: boolean, body: string])[] = [
    ['What happened', true, happened.map((sentence) => `<p>${escaped(sentence)}</p>`).join('\n')],
    ['What to change', advice.length > 0, `<ul>\n${items.join('\n')}\n</ul>`],
    [
      'The numbers',
      numbers.length > 0,
      table(numbers.map(({ label, value }) => `<tr>${cells(label, value)}</tr>`)),
    ],
    ['Pods that were considered', rankingRule !== '', `<p>${escaped(rankingRule)}</p>\n${table(considered)}`],
  ];
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'sha256-${styleHash}'">
<title>${escaped(report.title)}</title>
<style>${STYLE}</style>
</head>
<body>
<main>
<h1>${escaped(report.title)}</h1>
${sections.flatMap(([heading, isShown, body]) => (isShown ? `<h2>${heading}</h2>\n${body}` : [])).join('\n')}
</main>
</body>
</html>
`;
}

function table(rows: readonly string[]): string {
  return rows.length === 0 ? '' : `<table>\n${rows.join('\n')}\n</table>`;
}

function cells(heading: string, value: string): string {
  return `<th scope="row">${escaped(heading)}</th><td>${escaped(value)}</td>`;
}

function escaped(text: string): string {
  return visible(text).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
