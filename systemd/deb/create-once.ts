import { existsSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { makeDirectories } from '#cgroup/disk/directories.ts';

/**
 * Creates a cached file or directory unless it exists. `create` writes it under the same name in a private directory, from
 * which it is renamed into place, so concurrent builds never see or disturb each other's unfinished work.
 */
export function createOnce(path: string, create: (staged: string) => void): void {
  if (existsSync(path)) return;
  makeDirectories(dirname(path));
  const staging = mkdtempSync(`${path}.unfinished-`);
  try {
    const staged = join(staging, basename(path));
    create(staged);
    renameSync(staged, path);
  } catch (error) {
    // Renaming a directory fails if another build has finished first.
    if (!existsSync(path)) throw error;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}
