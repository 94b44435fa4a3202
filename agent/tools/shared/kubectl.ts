import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { isatty } from 'node:tty';
import { errorCode } from '../../../cgroup/disk/system-error.ts';
import { EXIT, Failure } from '../../exit.ts';
import { humanDuration } from '../../text/human.ts';
import { shellWord } from '../../text/shell-word.ts';
import { visible } from '../../text/visible.ts';

export interface KubectlOptions {
  /** Such as `--context=prod`. */
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly timeoutMs: number;
  /** Gets the command line, then kubectl's stderr as it arrives: a credential plugin may be asking for a login. */
  readonly log: (text: string) => void;
}

/** The response body, or why kubectl failed. Its own message has been logged. */
export type KubectlResult = { readonly body: string } | { readonly error: KubectlError };
export type KubectlError = 'forbidden' | 'unauthorized' | 'not-found' | 'not-served' | 'other';

const MAX_BODY_BYTES = 64 * 1024 * 1024;
const KEPT_STDERR_CHARACTERS = 4096;

/**
 * Runs `kubectl get` with the `words`, without a shell. This is the only program that nodeqos runs: it brings every
 * credential plugin and proxy that a kubeconfig can name. Throws Failure 69 if it cannot be started or times out, and 65
 * for an oversized response.
 */
export async function kubectlGet(
  words: readonly string[],
  { flags, env, timeoutMs, log }: KubectlOptions,
): Promise<KubectlResult> {
  const args = [...flags, 'get', ...words];
  const what = subjectOf(words);
  log(`+ kubectl ${visible(args.map(shellWord).join(' '))}\n`);
  // A terminal is passed on for login prompts; a pipe may hold another input.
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
        new Failure(EXIT.badData, `${what}: the response is larger than 64 MB; save it and give the file`),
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
    // A credential plugin may outlive kubectl and hold the pipes open.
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

/** kubectl exits with 1 for every error, and names the API's reason in its message. */
function errorOf(stderr: string): KubectlError {
  if (stderr.includes('(Forbidden)')) return 'forbidden';
  if (stderr.includes('(NotFound)')) return 'not-found';
  if (stderr.includes("doesn't have a resource type")) return 'not-served';
  return /\(Unauthorized\)|must be logged in|getting credentials/.test(stderr) ? 'unauthorized' : 'other';
}
