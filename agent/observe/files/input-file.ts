import { constants, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { EXIT, Failure } from '#agent/exit.ts';
import { readStandardInput, readTextFile } from '#cgroup/disk/bounded-read.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';
import type { DirectoryRead, FileRead, FileTree } from '#cgroup/tree/file-tree.ts';
import type { Diagnostic, TextFile } from '#config/diagnostic.ts';
import { aboutToParse, aboutToRead } from './slow-input.ts';

const TOO_LARGE = 'is too large or does not end: the limit is 64 MB for YAML and 512 MB for JSON';

/** The path that stands for standard input. */
export const STANDARD_INPUT = '-';

/** A file above its size limit. `check` reports it as an ordinary diagnostic. */
export class OversizedInput extends Failure {
  readonly diagnostic: Diagnostic;

  constructor(file: string, remedy = 'check that it is the right file') {
    super(EXIT.badData, `${file}: ${TOO_LARGE}; ${remedy}`);
    this.diagnostic = { file, path: '', message: `${TOO_LARGE}; ${remedy}` };
  }
}

/** The part of a FileTree that is needed to read inputs. */
export type InputTree = Pick<FileTree, 'readFile' | 'readDirectory' | 'isLink' | 'nameOf'>;

/** Host paths as given on the command line: absolute, or relative to the working directory. */
export const HOST_PATHS: InputTree = {
  readFile: readHostFile,
  readDirectory: readHostDirectory,
  nameOf: (path) => (path === STANDARD_INPUT ? 'standard input' : path),
};

/** Like HOST_PATHS, for configuration files, which a reload reads again. A pipe would then be empty or block, so its text is cached. */
export const CONFIGURATION_PATHS: InputTree = { ...HOST_PATHS, readFile: readKeepingPipes };

const keptPipes = new Map<string, FileRead>();

/** Whether a configuration came from a pipe at this path, and so cannot change. */
export function isKeptPipe(path: string): boolean {
  return keptPipes.has(path);
}

/**
 * Reads a file named by the user. Throws Failure: 66 if it is missing or a directory (`instead` is the remedy for that), 77
 * if not permitted, 65 if too large, 74 for any other error.
 */
export function readInputFile(
  path: string,
  tree: InputTree = HOST_PATHS,
  instead = 'a file was expected',
): TextFile {
  const file = tree.nameOf(path);
  const read = tree.readFile(path);
  switch (read.kind) {
    case 'read':
      aboutToParse(read.text);
      return { file, text: read.text };
    case 'missing':
      throw new Failure(EXIT.noInput, `${file}: there is no such file; check the path`);
    case 'failed':
      throw failedRead(file, read.code, instead);
  }
}

/** Maps the errno from reading a user's file to a Failure. */
export function failedRead(file: string, code: string, instead = 'a file was expected'): Failure {
  switch (code) {
    case 'EISDIR':
      return new Failure(EXIT.noInput, `${file}: this is a directory; ${instead}`);
    case 'ENOTDIR':
      return new Failure(
        EXIT.noInput,
        `${file}: there is no such file; a part of the path is not a directory`,
      );
    case 'EACCES':
    case 'EPERM':
      return new Failure(EXIT.notPermitted, `${file}: not permitted to read it; run as a user who may`);
    case 'EFBIG':
      return new OversizedInput(file);
    default:
      return new Failure(EXIT.ioError, `${file}: reading it failed (${code})`);
  }
}

/** Cached, since standard input can be read only once, but several options may name it, and `top` and `run` reread their inputs. */
let standardInput: string | undefined;

function readKeepingPipes(path: string): FileRead {
  const kept = keptPipes.get(path);
  if (kept !== undefined) return kept;
  // Check before reading, since the writer may remove a named pipe as soon as it has written.
  const isOnce = isPipe(path);
  const read = readHostFile(path);
  if (isOnce) keptPipes.set(path, read);
  return read;
}

/** A character device, such as a terminal, counts as a pipe. */
function isPipe(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isFIFO() || stats.isCharacterDevice();
  } catch {
    return false;
  }
}

function readHostFile(path: string): FileRead {
  try {
    if (path === STANDARD_INPUT) {
      aboutToRead(standardInput?.length ?? Infinity);
      standardInput ??= readStandardInput();
      return { kind: 'read', text: standardInput };
    }
    const stats = statSync(path);
    aboutToRead(stats.isFile() || stats.isDirectory() ? stats.size : Infinity);
    // Blocks on a pipe on purpose: --pods <(kubectl get pods -o json).
    return { kind: 'read', text: readTextFile(path, constants.O_RDONLY) };
  } catch (error) {
    return missingOrFailed(error);
  }
}

/** Symbolic links are followed. Pipes, sockets and devices are listed as neither file nor directory. */
function readHostDirectory(path: string): DirectoryRead {
  try {
    const entries = readdirSync(path).map((name) => ({ name, stats: statOf(join(path, name)) }));
    const directories = entries.filter(({ stats }) => stats?.isDirectory() === true);
    const files = entries.filter(({ stats }) => stats?.isFile() === true);
    return { kind: 'read', directories: sortedNames(directories), files: sortedNames(files) };
  } catch (error) {
    return missingOrFailed(error);
  }
}

function statOf(path: string): ReturnType<typeof statSync> {
  return statSync(path, { throwIfNoEntry: false });
}

function sortedNames(entries: readonly { readonly name: string }[]): readonly string[] {
  return entries.map(({ name }) => name).sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}

function missingOrFailed(error: unknown): { kind: 'missing' } | { kind: 'failed'; code: string } {
  const code = codeOf(error);
  if (code === undefined) {
    throw error;
  }
  return code === 'ENOENT' ? { kind: 'missing' } : { kind: 'failed', code };
}
