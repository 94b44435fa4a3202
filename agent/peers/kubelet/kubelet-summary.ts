import { finishesWithin } from '#agent/deadline.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Clock } from '#agent/ports.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { parseJson } from '#config/text/document.ts';
import { poll } from '../polling.ts';
import { CHECK_ENDPOINT } from './failures.ts';
import type { KubeletClient } from './kubelet-client.ts';

/**
 * The maximum age of a kubelet sample to act on. It samples every 10 to 20 s (cAdvisor's housekeeping with jitter), and the
 * polling interval adds to that.
 */
export const KUBELET_SAMPLE_AGE_MS = 30_000;

/** The polling interval, which gives twice the kubelet's sampling rate. */
const EVERY_MS = 5000;
/** Added to the client's timeout, so that the poll's timeout is only a backstop. */
const TIMEOUT_MARGIN_MS = 1000;

/** Asks a kubelet for its /stats/summary. Throws Failure as KubeletClient.get does, and 65 if the response is not JSON. */
export async function kubeletSummaryText(client: KubeletClient, signal: AbortSignal): Promise<TextFile> {
  const text = (await client.get('/stats/summary', signal)).toString('utf8');
  if (parseJson(text) === undefined) {
    throw new Failure(
      EXIT.badData,
      `${client.name} answers /stats/summary with text that is not JSON; ${CHECK_ENDPOINT}`,
    );
  }
  return { file: `${client.name}, /stats/summary`, text };
}

/** The current content of a SummaryCache. */
export interface CachedSummary {
  /** The same object until the next response; undefined if there is no fresh summary. */
  readonly summary: TextFile | undefined;
  /** Why there is no newer summary. */
  readonly whyUnavailable?: string;
}

/** A kubelet's statistics, polled in the background. */
export interface SummaryCache {
  /** Returns the cached summary without waiting. */
  now(): CachedSummary;
  /** Resolves at the first response or failure, or after `timeoutMs`. */
  firstUpdate(timeoutMs: number): Promise<void>;
  /** Polls until the signal aborts. Throws nothing that a kubelet can cause. */
  watch(signal: AbortSignal): Promise<void>;
}

/**
 * Polls a kubelet's /stats/summary. During an outage the last summary is served up to the maximum sample age, then none:
 * pod usage has no timestamp, and pods must not be ranked by numbers that are hours old.
 */
export function summaryCache(client: KubeletClient, { clock }: { readonly clock: Clock }): SummaryCache {
  let last: { readonly summary: TextFile; readonly atMs: number } | undefined;
  let failure: Failure | undefined;
  const waiters: (() => void)[] = [];
  const onUpdate = (answer: TextFile | Failure): void => {
    if (answer instanceof Failure) failure = answer;
    else {
      failure = undefined;
      last = { summary: answer, atMs: clock.nowMs() };
    }
    for (const notify of waiters.splice(0)) notify();
  };
  return {
    now: () => {
      const isNew = last !== undefined && clock.nowMs() - last.atMs <= KUBELET_SAMPLE_AGE_MS;
      const summary = isNew ? last?.summary : undefined;
      if (failure !== undefined) return { summary, whyUnavailable: failure.message };
      return summary === undefined
        ? { summary, whyUnavailable: `${client.name} has not sent its statistics yet` }
        : { summary };
    },
    firstUpdate: async (timeoutMs) => {
      if (last !== undefined || failure !== undefined) return;
      const first = new Promise<void>((resolve) => waiters.push(resolve));
      await finishesWithin(first, timeoutMs, clock);
    },
    watch: async (signal) => {
      const list = (within: AbortSignal): Promise<TextFile> => kubeletSummaryText(client, within);
      const deadlineMs = client.deadlineMs + TIMEOUT_MARGIN_MS;
      await poll({ name: client.name, list, everyMs: EVERY_MS, deadlineMs, clock }, onUpdate, signal);
    },
  };
}
