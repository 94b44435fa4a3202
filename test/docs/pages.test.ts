/** Whatever the documentation names must exist. */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { COMMON_OPTIONS } from '#agent/tools/completion/command-tree.ts';
import { COMMAND_TREE } from '#systemd/command-tree.ts';
import { settingKeys } from '#systemd/man/setting-keys.ts';
import { anchors, captures, codeSnippets, localLinks, type Page, readPages } from './markdown.ts';
import { registeredMetrics } from './reference-tables.ts';

const PAGES = readPages();
const COMMANDS = COMMAND_TREE;
const SETTINGS = settingKeys().map(({ path }) => path);
const METRICS = (await registeredMetrics()).map(({ name }) => name);
const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: object };

function inCode({ text }: Page, pattern: RegExp): readonly string[] {
  return codeSnippets(text).flatMap((snippet) => captures(snippet, pattern));
}

function brokenLinks({ path, text }: Page): readonly string[] {
  return localLinks(text).filter((link) => {
    const [file = '', anchor] = link.split('#');
    const target = file === '' ? path : join(dirname(path), file);
    if (!existsSync(target)) return true;
    return anchor !== undefined && !anchors(readFileSync(target, 'utf8')).includes(anchor);
  });
}

function missingPaths(page: Page): readonly string[] {
  const sources = inCode(page, /(?:^| )((?:agent|cgroup|config|docs|systemd|test|\.ci)\/[\w./-]*)/g);
  const manifests = inCode(page, /^((?:base|components|overlays)\/[\w.-]+)/g);
  return [...sources, ...manifests.map((path) => `systemd/kustomize/${path}`)].filter(
    (path) => !existsSync(path),
  );
}

function invalidCommands(page: Page): readonly string[] {
  return inCode(page, /^nodeqos ([a-z].*)/g).filter((line) => {
    const command = COMMANDS.find(({ name }) => name === line.split(' ')[0]);
    if (command === undefined) return true;
    const known = [...COMMON_OPTIONS, ...command.options].map(({ name }) => name);
    return captures(line, / --([\w-]+)/g).some((option) => !known.includes(option));
  });
}

function unknownScripts(page: Page): readonly string[] {
  return inCode(page, /npm run ([\w:-]+)/g).filter((name) => !(name in scripts));
}

/** A dotted name counts as a setting if it starts with a section of nodeqos.yaml and is not a file name. */
function unknownSettings(page: Page): readonly string[] {
  const exists = (name: string): boolean => SETTINGS.some((key) => `${key}.`.startsWith(`${name}.`));
  return inCode(page, /^(\w+(?:\.\w+)+)(?::|$)/g).filter(
    (name) => exists(name.replace(/\..*/, '')) && !/\.(jsonl?|yaml)$/.test(name) && !exists(name),
  );
}

function unknownMetrics(page: Page): readonly string[] {
  return inCode(page, /\b(nodeqos_[a-z_]+)/g).filter((name) => !METRICS.includes(name));
}

describe('the documentation', () => {
  describe.each([
    { fault: 'broken link', find: brokenLinks, example: '[a](docs/none.md)' },
    { fault: 'broken anchor', find: brokenLinks, example: '[a](docs/guide/eviction.md#none)' },
    { fault: 'missing source path', find: missingPaths, example: '`agent/none.ts`' },
    { fault: 'unknown command or option', find: invalidCommands, example: '    nodeqos plan --none' },
    { fault: 'unknown npm script', find: unknownScripts, example: '`npm run none`' },
    { fault: 'unknown setting', find: unknownSettings, example: '`eviction.none: true`' },
    { fault: 'unknown metric', find: unknownMetrics, example: '`nodeqos_none > 0`' },
  ])('$fault', ({ find, example }) => {
    it('occurs on no page, and the check detects a planted example', () => {
      expect(PAGES.flatMap((page) => find(page).map((name) => `${page.path}: ${name}`))).toEqual([]);
      expect(find({ path: 'README.md', text: example })).toHaveLength(1);
    });
  });

  it.each([
    { index: 'README.md', folder: 'docs/guide/' },
    { index: 'docs/README.md', folder: 'docs/' },
  ])('lists every page of $folder in $index', ({ index, folder }) => {
    const linked = localLinks(readFileSync(index, 'utf8')).map((link) => join(dirname(index), link));
    const paths = PAGES.map(({ path }) => path).filter((path) => path.startsWith(folder) && path !== index);
    expect(paths).toContain('docs/guide/install.md');
    expect(paths.filter((path) => !linked.includes(path))).toEqual([]);
  });

  it('has every page and section that the source, manifests and man pages refer to', () => {
    const files = ['agent', 'cgroup', 'config', 'systemd'].flatMap((folder) =>
      readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile() && !entry.parentPath.includes('/node_modules'))
        .map((entry) => join(entry.parentPath, entry.name)),
    );
    const named = files.flatMap((file) => captures(readFileSync(file, 'utf8'), /\b(docs\/[\w/-]+\.md)/g));
    expect(named).toContain('docs/reference/inputs.md');
    expect(named.filter((path) => !existsSync(path))).toEqual([]);

    const sections = files.flatMap((file) => [
      ...readFileSync(file, 'utf8').matchAll(/"([^"\n]+)" in (docs\/[\w/-]+\.md)/g),
    ]);
    expect(sections.map(([, heading]) => heading)).toContain('Other writers');
    const missing = sections.filter(
      ([, heading, path = '']) => !readFileSync(path, 'utf8').includes(`# ${heading}\n`),
    );
    expect(missing.map(([reference]) => reference)).toEqual([]);
  });
});
