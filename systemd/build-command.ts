import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { makeDirectories } from '../cgroup/disk/directories.ts';
import { errorCode, systemErrorMessage } from '../cgroup/disk/system-error.ts';
import { ARCHITECTURES, type Architecture } from './deb/architecture.ts';
import { versionError } from './deb/version.ts';

/** A command that builds one release artifact per architecture. */
export interface BuildCommand<Compression extends string> {
  /** The npm script name. */
  readonly name: string;
  readonly help: string;
  /** The values of `--compression`. The first is the default. */
  readonly compressions: readonly [Compression, ...Compression[]];
  /** Builds one artifact and returns its path. */
  build(architecture: Architecture, request: BuildRequest<Compression>): Promise<string> | string;
  /** Implements `--push`. Returns a function that pushes the artifacts to `target` and gives the exit status, or an error message. */
  pusher?(target: string): ((request: BuildRequest<Compression>) => Promise<number>) | string;
}

export interface BuildRequest<Compression extends string> {
  readonly architectures: readonly Architecture[];
  readonly compression: Compression;
  /** Overrides the version in package.json. */
  readonly version: string | undefined;
  readonly out: string;
  readonly push: ((request: BuildRequest<Compression>) => Promise<number>) | undefined;
}

/**
 * Builds the requested artifacts and prints a line for each. Returns the exit status: 64 for a usage error, 74 if the
 * output directory cannot be created.
 */
export async function runBuild<Compression extends string>(
  command: BuildCommand<Compression>,
  argv: readonly string[],
): Promise<number> {
  const request = requestOf(command, argv);
  if (typeof request === 'string') {
    process.stderr.write(`${request}; see npm run ${command.name} -- --help\n`);
    return 64;
  }
  if (request === undefined) {
    process.stdout.write(command.help);
    return 0;
  }
  const failure = createOutDirectory(request.out);
  if (failure !== undefined) {
    process.stderr.write(`${failure}; give --out another directory\n`);
    return 74;
  }
  for (const architecture of request.architectures) {
    const startedAt = Date.now();
    const path = await command.build(architecture, request);
    const megabytes = (statSync(path).size / 1e6).toFixed(1);
    const seconds = ((Date.now() - startedAt) / 1000).toFixed(0);
    process.stdout.write(`${path}: ${megabytes} MB, built in ${seconds} s\n`);
  }
  return (await request.push?.(request)) ?? 0;
}

/** Creates the output directory before the slow build starts. Returns an error message on failure. */
function createOutDirectory(out: string): string | undefined {
  try {
    makeDirectories(resolve(out));
    return undefined;
  } catch (error) {
    return systemErrorMessage(`--out ${out}`, errorCode(error));
  }
}

/** The parsed request, undefined for --help, or an error message. */
function requestOf<Compression extends string>(
  command: BuildCommand<Compression>,
  argv: readonly string[],
): BuildRequest<Compression> | string | undefined {
  const { compressions } = command;
  const values = valuesOf(argv, compressions[0]);
  if (typeof values === 'string') return values;
  if (values.help) return undefined;
  const { arch = values.push === undefined ? 'amd64' : 'all' } = values;
  const architectures = ARCHITECTURES.filter((name) => arch === 'all' || arch === name);
  const compression = compressions.find((name) => name === values.compression);
  if (architectures.length === 0) return `--arch ${arch}: give amd64, arm64 or all`;
  if (compression === undefined)
    return `--compression ${values.compression}: give one of ${compressions.join(', ')}`;
  const { version, out } = values;
  const fault = version === undefined ? undefined : versionError(version);
  const push =
    values.push === undefined
      ? undefined
      : (command.pusher?.(values.push) ?? '--push: only an image can be pushed');
  if (typeof push === 'string') return push;
  return fault ?? { architectures, compression, version, out, push };
}

function valuesOf(argv: readonly string[], compression: string): ReturnType<typeof parsedArguments> | string {
  try {
    return parsedArguments(argv, compression);
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function parsedArguments(argv: readonly string[], compression: string) {
  return parseArgs({
    args: [...argv],
    options: {
      arch: { type: 'string' },
      push: { type: 'string' },
      compression: { type: 'string', default: compression },
      version: { type: 'string' },
      out: { type: 'string', default: 'dist' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  }).values;
}
