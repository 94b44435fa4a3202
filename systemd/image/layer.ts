import { buffer } from 'node:stream/consumers';
import { type Header, pack } from 'tar-stream';

/** A file, symbolic link or directory in an image, owned by root. */
export type LayerEntry =
  /** `mode` holds the permission bits. */
  | { readonly kind: 'file'; readonly path: string; readonly mode: number; readonly content: Uint8Array }
  | { readonly kind: 'link'; readonly path: string; readonly target: string }
  | { readonly kind: 'directory'; readonly path: string; readonly mode: number };

/** A file, world-readable by default. */
export function fileEntry(path: string, content: string | Uint8Array, mode = 0o644): LayerEntry {
  return { kind: 'file', path, mode, content: typeof content === 'string' ? Buffer.from(content) : content };
}

/** A symbolic link; `target` is stored verbatim. */
export function linkEntry(path: string, target: string): LayerEntry {
  return { kind: 'link', path, target };
}

/** A directory. Parents of other entries are added automatically. */
export function directoryEntry(path: string, mode = 0o755): LayerEntry {
  return { kind: 'directory', path, mode };
}

/**
 * A reproducible tar archive of the entries and their parent directories: sorted by path, owned by root, with one
 * timestamp. Throws for a duplicate or absolute path, or one with `..`.
 */
export async function tarOf(entries: readonly LayerEntry[], epochSeconds: number): Promise<Uint8Array> {
  const archive = pack();
  for (const entry of sortedWithParents(entries)) {
    const header = { ...headerOf(entry), uid: 0, gid: 0, mtime: new Date(epochSeconds * 1000) };
    if (entry.kind === 'file') archive.entry(header, Buffer.from(entry.content));
    else archive.entry(header);
  }
  archive.finalize();
  return await buffer(archive);
}

function headerOf(entry: LayerEntry): Partial<Header> & { name: string } {
  switch (entry.kind) {
    case 'file':
      return { name: entry.path, type: 'file', mode: entry.mode };
    case 'link':
      return { name: entry.path, type: 'symlink', mode: 0o777, linkname: entry.target };
    case 'directory':
      return { name: `${entry.path}/`, type: 'directory', mode: entry.mode };
  }
}

function sortedWithParents(entries: readonly LayerEntry[]): readonly LayerEntry[] {
  const found = new Map<string, LayerEntry>();
  for (const entry of entries) {
    const parts = entry.path.split('/');
    if (parts.some((part) => part === '' || part === '.' || part === '..'))
      throw new Error(`${entry.path} is not a valid image path`);
    if (found.has(entry.path)) throw new Error(`${entry.path} is in the image twice`);
    found.set(entry.path, entry);
  }
  for (const path of [...found.keys()]) {
    const parts = path.split('/');
    for (let depth = 1; depth < parts.length; depth += 1) {
      const directory = parts.slice(0, depth).join('/');
      if (!found.has(directory)) found.set(directory, directoryEntry(directory));
    }
  }
  return [...found.values()].toSorted((a, b) => (a.path < b.path ? -1 : 1));
}
