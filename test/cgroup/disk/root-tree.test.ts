import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { rootTree } from '#cgroup/disk/root-tree.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

/** A root with these links. Its `srv/note` says "inside", and a `srv/note` beside the root says "outside". */
function rootWith(links: (outside: string, root: string) => Record<string, string>) {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const root = place.path('root');
  const made = (path: string): string => {
    mkdirSync(dirname(path), { recursive: true });
    return path;
  };
  writeFileSync(made(`${root}/srv/note`), 'inside');
  writeFileSync(made(place.path('srv/note')), 'outside');
  for (const [path, target] of Object.entries(links(place.folder, root)))
    symlinkSync(target, made(`${root}/${path}`));
  return { root, tree: rootTree(root) };
}

describe('a symbolic link in a rootTree', () => {
  it.each<[string, Parameters<typeof rootWith>[0]]>([
    ['an absolute one to a file', () => ({ 'opt/app/note': '/srv/note' })],
    ['an absolute one to a directory', () => ({ 'opt/app': '/srv/' })],
    ['a chain of them', () => ({ opt: '/mnt', 'mnt/app': '../data', data: '/srv' })],
    ['a relative one that climbs above the root', () => ({ 'opt/app': '../../srv' })],
    ['an absolute one that climbs above the root', () => ({ 'opt/app': '/../srv' })],
    ["one that spells out the root's directory", (_, root) => ({ 'opt/app': `${root}/srv` })],
    ['one that does so and then climbs', (_, root) => ({ 'opt/app': `${root}/../srv` })],
  ])('resolves to the file inside the root: %s', (_, links) => {
    const { tree } = rootWith(links);

    expect(tree.readFile('opt/app/note')).toEqual({ kind: 'read', text: 'inside' });
    expect(tree.readDirectory('opt/app')).toMatchObject({ files: ['note'] });
    expect(tree.inodeOf('opt/app/note')).toBe(tree.inodeOf('srv/note'));
    expect(tree.sizeOf?.('opt/app/note')).toBe('inside'.length);
    expect(readFileSync(tree.nameOf('opt/app/note'), 'utf8')).toBe('inside');
  });

  it('is dangling if its target exists only outside the root', () => {
    const { tree } = rootWith((outside) => ({ app: `${outside}/srv` }));

    expect(tree.readFile('app/note')).toEqual({ kind: 'missing' });
    expect(() => readFileSync(tree.nameOf('app/note'))).toThrow('ENOENT');
  });

  it('fails if it is a loop in the root, although it is none on this machine', () => {
    const { tree } = rootWith((outside) => ({ app: `${outside}/srv`, [`${outside}/srv`]: '/app' }));

    expect(tree.readFile('app/note')).toEqual({ kind: 'failed', code: 'ELOOP' });
    expect(() => readFileSync(tree.nameOf('app/note'))).toThrow('ENOENT');
  });

  it('keeps its own path in nameOf if it is relative, so that the name survives a new target', () => {
    const { root, tree } = rootWith(() => ({ 'opt/app': '../srv' }));

    expect(tree.nameOf('opt/app/note')).toBe(`${root}/opt/app/note`);
  });

  it('is reported by isLink, unlike a file behind it', () => {
    const { tree } = rootWith(() => ({ opt: '/mnt', 'mnt/app': '/srv' }));

    expect(['opt', 'opt/app', 'opt/app/note'].map((path) => tree.isLink?.(path))).toEqual([
      true,
      true,
      false,
    ]);
  });
});
