import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { lacking } from './support/tools.ts';

const { spec } = parse(readFileSync('systemd/kustomize/overlays/alerts/rules.yaml', 'utf8')) as {
  spec: { groups: { rules: { expr: string }[] }[] };
};

describe('the shipped alerts', () => {
  it('are documented, which also checks the names of their metrics', () => {
    const page = readFileSync('docs/monitoring.md', 'utf8').replaceAll('\\|', '|');
    for (const { expr } of spec.groups.flatMap(({ rules }) => rules)) expect(page).toContain(`\`${expr}\``);
  });

  it.skipIf(lacking('the syntax of the alerts', { promtool: 'prometheus' }))('pass promtool', () => {
    const folder = mkdtempSync(join(tmpdir(), 'nodeqos-alerts-'));
    onTestFinished(() => {
      rmSync(folder, { recursive: true });
    });
    const file = join(folder, 'rules.yaml');
    writeFileSync(file, JSON.stringify(spec));
    expect(execFileSync('promtool', ['check', 'rules', file], { encoding: 'utf8' })).toContain(
      '5 rules found',
    );
  });
});
