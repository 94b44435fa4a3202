import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { isatty } from 'node:tty';
import { EXIT, Failure } from '#agent/exit.ts';
import { humanDuration } from '#agent/text/human.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import { visible } from '#agent/text/visible.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';

export interface KubectlOptions {
  /** kubectl's global flags, such as `--context=prod`. */
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly timeoutMs: number;
  /** Receives the command line, and then kubectl's stderr as it arrives, since a credential plugin may be asking for a login. */
  readonly log: (text: string) => void;
}

/** The response body, or why kubectl failed. kubectl's own error message has already been logged. */
export type KubectlResult = { readonly body: string } | { readonly error: KubectlError };
export type KubectlError = 'forbidden' | 'unauthorized' | 'not-found' | 'not-served' | 'other';

export class ResponseTooLarge extends Failure {}

const MAX_BODY_BYTES = 64 * 1024 * 1024;
const KEPT_STDERR_CHARACTERS = 4096;

/**
 * Runs `kubectl get` with `words` as its arguments, without a shell. kubectl is the only program that nodeqos runs, and is used
 * because it supports every credential plugin and proxy that a kubeconfig can name. Throws Failure 69 if it cannot be started or
 * times out, and 65 for an oversized response.
 */
export async function kubectlGet(words: readonly string[], options: KubectlOptions): Promise<KubectlResult> {
  const args = [...options.flags, 'get', ...words];
  options.log(`+ kubectl ${visible(args.map(shellWord).join(' '))}\n`);
  return await kubectl(args, subjectOf(words), options);
}

/** The first kubectl whose `--raw` keeps the path of the server's URL. */
const KEEPS_PATH_SINCE_MINOR = 34;
/** The results of `droppedPath`, by environment and flags, so that `fleet` runs its kubectl commands only once. */
const droppedPaths = new WeakMap<KubectlOptions['env'], Map<string, Promise<string>>>();

/**
 * Prefixes a `--raw` request with the path of the server's URL if this kubectl would drop it. Rancher and Lens serve each cluster
 * below such a path, so an older kubectl would query the cluster at the root instead. Throws as `kubectlGet` does.
 */
export async function withServerPath(
  words: readonly string[],
  options: KubectlOptions,
): Promise<readonly string[]> {
  const [first, path = ''] = words;
  if (first !== '--raw') return words;
  const known = droppedPaths.get(options.env) ?? new Map<string, Promise<string>>();
  const key = options.flags.join('\0');
  const dropped = known.get(key) ?? droppedPath(options);
  droppedPaths.set(options.env, known.set(key, dropped));
  return [first, `${await dropped}${path}`];
}

/**
 * The path of the server's URL if this kubectl would drop it, else ''. Neither command contacts the cluster. Errors are ignored,
 * since the real request fails the same way and reports why.
 */
async function droppedPath(options: KubectlOptions): Promise<string> {
  const ask = async (...words: readonly string[]): Promise<string> => {
    const result = await kubectl([...options.flags, ...words], words.join(' '), {
      ...options,
      log: () => undefined,
    });
    return 'body' in result ? result.body : '';
  };
  const server = await ask('config', 'view', '--minify', '-o', 'jsonpath={.clusters[0].cluster.server}');
  const path = /^https?:\/\/[^/]+(\/[^?#\s]*)/.exec(server)?.[1]?.replace(/\/+$/, '') ?? '';
  if (path === '') return '';
  // Treat an unknown version as old: a doubled path only finds nothing, while a missing one reaches another cluster.
  const minor = /"gitVersion":\s*"v1\.(\d+)/.exec(await ask('version', '--client', '-o', 'json'))?.[1];
  return Number(minor) >= KEEPS_PATH_SINCE_MINOR ? '' : path;
}

async function kubectl(
  args: readonly string[],
  what: string,
  { env, timeoutMs, log }: KubectlOptions,
): Promise<KubectlResult> {
  // Pass stdin on only if it is a terminal, for login prompts. A pipe may carry another of the command's inputs.
  const child = spawn('kubectl', args, { env, stdio: [isatty(0) ? 'inherit' : 'ignore', 'pipe', 'pipe'] });
  const stopped = new AbortController();
  const timer = setTimeout(() => {
    const message = `kubectl got no answer for ${what} within ${humanDuration(timeoutMs)}; check the connection to the cluster, and that the node is Ready`;
    stopped.abort(new Failure(EXIT.unavailable, message));
  }, timeoutMs);
  const chunks: Buffer[] = [];
  let bodyBytes = 0;
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => {
    bodyBytes += chunk.length;
    if (bodyBytes <= MAX_BODY_BYTES) chunks.push(chunk);
    else
      stopped.abort(
        new ResponseTooLarge(
          EXIT.badData,
          `${what}: the response is larger than 64 MB; save it and give the file`,
        ),
      );
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-KEPT_STDERR_CHARACTERS);
    log(text.split(/\r?\n/).map(visible).join('\n'));
  });
  try {
    await once(child, 'close', { signal: stopped.signal });
    return child.exitCode === 0
      ? { body: Buffer.concat(chunks).toString('utf8') }
      : { error: errorOf(stderr) };
  } catch (error) {
    if (!stopped.signal.aborted) throw notStarted(errorCode(error));
    child.kill('SIGKILL');
    // Close the pipes, since a credential plugin may outlive kubectl and keep them open.
    child.stdout.destroy();
    child.stderr.destroy();
    throw stopped.signal.reason as Failure;
  } finally {
    clearTimeout(timer);
  }
}

/** The path or the kinds that `kubectl get` is asked for. */
export function subjectOf(words: readonly string[]): string {
  return words.find((word) => !word.startsWith('-')) ?? '';
}

function notStarted(code: string): Failure {
  const why = code === 'ENOENT' ? 'is not on the PATH' : `cannot be started (${code})`;
  return new Failure(
    EXIT.unavailable,
    `reading a cluster needs kubectl, which ${why}; install it, or work from saved files or captures`,
  );
}

/** Classifies an error by kubectl's message, which names the API's reason. The exit status is 1 for every error. */
function errorOf(stderr: string): KubectlError {
  if (stderr.includes('(Forbidden)')) return 'forbidden';
  if (stderr.includes('(NotFound)')) return 'not-found';
  if (stderr.includes("doesn't have a resource type")) return 'not-served';
  return /\(Unauthorized\)|must be logged in|getting credentials/.test(stderr) ? 'unauthorized' : 'other';
}
