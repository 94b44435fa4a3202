import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { KERNEL_FIXES } from '#cgroup/kernel-fixes.ts';
import { auditTables } from './audit-tables.ts';
import { captures } from './markdown.ts';
import { commandTables, exitStatusTable, metricsTable, settingsTable } from './reference-tables.ts';

const MARKER = '<!-- Generated from here on: UPDATE=1 npx vitest run test/docs -->';

const GENERATORS: Readonly<Record<string, () => string | Promise<string>>> = {
  'audit-records.md': auditTables,
  'commands.md': commandTables,
  'exit-statuses.md': exitStatusTable,
  'metrics.md': metricsTable,
  'settings.md': settingsTable,
};

describe('docs/reference', () => {
  it.each(Object.entries(GENERATORS))(
    '%s matches the program; UPDATE=1 rewrites it',
    async (name, generate) => {
      const path = `docs/reference/${name}`;
      const [introduction = ''] = readFileSync(path, 'utf8').split(MARKER);
      const expected = `${introduction}${MARKER}\n\n${await generate()}\n`;
      if (process.env['UPDATE'] === '1') writeFileSync(path, expected);
      expect(readFileSync(path, 'utf8')).toBe(expected);
    },
  );

  it('lists the same kernel fixes as the table that doctor uses', () => {
    const page = readFileSync('docs/reference/memory-qos.md', 'utf8');
    const table = /^### Kernel faults$.*?^\|---.*?\n(.*?)\n\n/ms.exec(page)?.[1] ?? '';
    expect(captures(table, /^\|.*?\| (.*) \|$/gm)).toEqual(
      Object.values(KERNEL_FIXES).map(
        (fix) =>
          `${fix.fixedIn.map((release) => release.join('.')).join(', ') || 'none'} | ${'commit' in fix ? fix.commit : 'none'}`,
      ),
    );
  });

  it('calls an argument required only if its command refuses to run without it', () => {
    const usages = captures(commandTables(), /^\| `(.*?)`/gm);
    expect(usages).toEqual(
      expect.arrayContaining(['check [FILE]', 'fleet [CAPTURES]', 'taints [TAINT]', 'replay TRACE']),
    );
  });
});
