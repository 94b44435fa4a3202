/**
 * A controller that is also aborted when `parent` is. Its owner must abort it when the work is over, which detaches it.
 *
 * Used instead of AbortSignal.any: Node.js keeps such a signal, and all that its listeners hold, as long as the parent lives.
 */
export function childController(parent: AbortSignal): AbortController {
  const child = new AbortController();
  const abort = (): void => {
    child.abort();
  };
  const detach = (): void => {
    parent.removeEventListener('abort', abort);
  };
  parent.addEventListener('abort', abort, { once: true });
  child.signal.addEventListener('abort', detach, { once: true });
  if (parent.aborted) abort();
  return child;
}
