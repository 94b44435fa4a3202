import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';

/** Entries are large, so one that has not been used for this long is removed. */
const KEPT_MS = 14 * 24 * 3_600_000;

function cacheFolder(): string {
  const base = process.env['XDG_CACHE_HOME'] ?? '';
  return join(isAbsolute(base) ? base : join(homedir(), '.cache'), 'nodeqos/machines');
}

/**
 * The folder that `build` fills for these inputs, shared by all clones. It is built once: other processes wait meanwhile, and
 * an interrupted build is never used.
 */
export async function cached(
  name: string,
  inputs: unknown,
  build: (folder: string) => Promise<void>,
): Promise<string> {
  const cache = cacheFolder();
  const folder = join(cache, `${name}-${hashOf(JSON.stringify(inputs))}`);
  mkdirSync(cache, { recursive: true });
  if (!existsSync(folder))
    await withLock(join(cache, `${name}.lock`), async () => {
      if (existsSync(folder)) return;
      const partial = `${folder}.partial`;
      rmSync(partial, { recursive: true, force: true });
      mkdirSync(partial);
      await build(partial);
      renameSync(partial, folder);
      removeUnused(cache, name);
    });
  utimesSync(folder, new Date(), new Date());
  return folder;
}

/** Node.js is 100 MB, and asked for at every boot. */
const fileHashes = new Map<string, string>();

/** A hash of a file, or of the names and contents of everything in a folder. */
export function contentHash(path: string): string {
  if (!statSync(path).isDirectory()) {
    const hash = fileHashes.get(path) ?? hashOf(readFileSync(path));
    fileHashes.set(path, hash);
    return hash;
  }
  const names = readdirSync(path).sort();
  return hashOf(JSON.stringify(names.map((name) => [name, contentHash(join(path, name))])));
}

function hashOf(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex').slice(0, 16);
}

/** The holder of the lock reads from this process, so the lock is released however this process ends. */
async function withLock(file: string, act: () => Promise<void>): Promise<void> {
  const holder = spawn('flock', [file, 'sh', '-c', 'echo; read -r _'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  try {
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    if (holder.exitCode !== null) throw new Error(`${file} cannot be locked`);
    await act();
  } finally {
    holder.stdin.end();
  }
}

function removeUnused(cache: string, name: string): void {
  const ofName = new RegExp(`^${name}-[0-9a-f]{16}`);
  for (const entry of readdirSync(cache).filter((one) => ofName.test(one))) {
    const path = join(cache, entry);
    if (Date.now() - statSync(path).mtimeMs > KEPT_MS) rmSync(path, { recursive: true, force: true });
  }
}
