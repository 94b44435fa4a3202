import { connect } from 'node:net';
import { sleep } from '#test/kernel/guest/machine.ts';
import type { Work } from '../entries.ts';
import type { Container } from './container.ts';

/** Kubernetes' default timeout, at a tenth of its period. */
const PROBE_MS = 1000;

/** What to say to a server, and where: at a port on loopback, or a socket. */
export interface Request {
  readonly at: number | string;
  readonly text: string;
  /** The end of a whole answer; any, if absent. With null, the answer ends with the connection. */
  readonly until?: string | null;
}

export function httpGet(port: number, path: string): Request {
  return { at: port, text: `GET ${path} HTTP/1.0\r\nHost: localhost\r\n\r\n` };
}

/** Gives the answer. Rejects if the server is not there, hangs up or takes longer. */
export async function ask({ at, text, until = '' }: Request, timeoutMs = 0): Promise<string> {
  const socket = typeof at === 'number' ? connect(at, '127.0.0.1') : connect(at);
  socket.setTimeout(timeoutMs, () => socket.destroy(new Error('timed out')));
  socket.write(text, 'latin1');
  let answer = '';
  for await (const chunk of socket) {
    answer += String(chunk);
    if (until !== null && answer.endsWith(until)) return answer;
  }
  if (until === null) return answer;
  throw new Error(`no answer at ${at}`);
}

async function answers(request: Request): Promise<boolean> {
  return await ask(request, PROBE_MS).then(
    () => true,
    () => false,
  );
}

/** Waits, as a startup probe does, and then probes it each second for as long as it runs. */
export async function probe(container: Container, request: Request): Promise<void> {
  while (!(await answers(request))) {
    if (!container.isRunning) throw new Error(`${container.plan.name} has ended`);
    await sleep(100);
  }
  void keepProbing(container, request);
}

async function keepProbing(container: Container, request: Request): Promise<void> {
  for (let row = 0; container.isRunning; ) {
    const failedProbesInRow = Math.max(row, container.work.failedProbesInRow ?? 0);
    container.work = { ...container.work, failedProbesInRow };
    const [hasAnswered] = await Promise.all([answers(request), sleep(PROBE_MS)]);
    row = hasAnswered ? 0 : row + 1;
  }
}

/** Sends requests one after the other; the job is done with the last answer. */
export async function serve(container: Container, requests: readonly Request[]): Promise<void> {
  const latenciesMs: number[] = [];
  for (const request of requests) {
    const beforeMs = performance.now();
    await ask(request);
    latenciesMs.push(performance.now() - beforeMs);
  }
  container.work = {
    ...container.work,
    ...workOf(latenciesMs),
    jobMs: container.ageMs,
  };
}

/** Of requests that were sent one after the other. */
export function workOf(latenciesMs: readonly number[]): Work {
  const tookMs = latenciesMs.reduce((sum, ms) => sum + ms, 0);
  const p99Ms = Float64Array.from(latenciesMs).sort()[Math.floor(latenciesMs.length * 0.99)];
  return {
    transactions: latenciesMs.length,
    perSecond: Number(((1000 * latenciesMs.length) / tookMs).toFixed(1)),
    ...(p99Ms !== undefined && { p99Ms: Number(p99Ms.toFixed(2)) }),
  };
}
