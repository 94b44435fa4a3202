const TIMEOUT_MS = 30_000;

/** A JSON document of the server, or why there is none. */
export async function request<T extends object>(url: string): Promise<T | string> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    return response.ok ? ((await response.json()) as T) : (await response.text()).trim();
  } catch {
    return 'nodeqos does not answer';
  }
}

/** For a slider: one request is under way at a time, and of those made meanwhile only the last is sent. */
export function latestOnly<T extends object>(onAnswer: (answer: T | string) => void): (url: string) => void {
  let next: string | undefined;
  let isBusy = false;
  const drain = async (): Promise<void> => {
    isBusy = true;
    while (next !== undefined) {
      const url = next;
      next = undefined;
      onAnswer(await request<T>(url));
    }
    isBusy = false;
  };
  return (url) => {
    next = url;
    if (!isBusy) void drain();
  };
}
