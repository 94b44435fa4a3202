import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { comparePods } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { SharedAmounts } from '#agent/observe/files/fields.ts';
import { type PodParseResult, readPod } from '#agent/observe/pods/podspec.ts';
import type { Clock, PodSource, SourcedSnapshot } from '#agent/ports.ts';
import { parseJson } from '#config/text/document.ts';
import { asRecord, asString, isList, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { polledSource } from '../polling.ts';
import { CHECK_ENDPOINT } from './failures.ts';
import type { KubeletClient } from './kubelet-client.ts';
import { withoutFinishedPods } from './unfinished-pods.ts';

export interface PodPollingOptions {
  readonly everyMs: number;
  readonly clock: Clock;
  readonly withFinishedPods?: boolean;
}

/** Added to the client's timeout, so that the client's better message comes first and the poll's timeout is only a backstop. */
const TIMEOUT_MARGIN_MS = 1000;
/** How long a restarted kubelet may take to sync its pods from the API server. */
const SYNC_TIMEOUT_MS = 5 * 60_000;

/** A kubelet's /pods as a pod source. */
export function kubeletPods(
  client: KubeletClient,
  { everyMs, clock, withFinishedPods = false }: PodPollingOptions,
): PodSource<SourcedSnapshot> {
  const source = `kubelet:${client.address.text}`;
  const responses = new PodResponses(client.name, source, clock);
  const filter = withFinishedPods ? undefined : withoutFinishedPods;
  const list = async (signal: AbortSignal): Promise<SourcedSnapshot> => {
    try {
      return responses.read(await client.get('/pods', signal, filter));
    } catch (error) {
      responses.failed();
      throw error;
    }
  };
  const deadlineMs = client.deadlineMs + TIMEOUT_MARGIN_MS;
  return polledSource(source, { name: client.name, list, everyMs, deadlineMs, clock });
}

/** Parses the responses of one kubelet, comparing each with the previous one. */
class PodResponses {
  readonly #name: string;
  readonly #source: string;
  readonly #clock: Clock;
  #last: { readonly digest: string; readonly read: SourcedSnapshot } | undefined;
  /** Whether a request has failed since the last accepted response. */
  #wasUnavailable = false;
  /** Since when the kubelet has been responding without the API server's pods that it had before the outage. */
  #unsyncedSinceMs: number | undefined;

  constructor(name: string, source: string, clock: Clock) {
    this.#name = name;
    this.#source = source;
    this.#clock = clock;
  }

  failed(): void {
    this.#wasUnavailable = true;
  }

  /**
   * Returns the previous snapshot if nothing relevant changed: identical bytes are not parsed again, and order and
   * timestamps do not matter. Throws Failure 65, or 69 for a restarted kubelet that has not synced with the API server yet
   * and lists only static pods.
   */
  read(body: Buffer): SourcedSnapshot {
    const digest = createHash('sha256').update(body).digest('base64');
    const last = this.#last;
    const read =
      last?.digest === digest ? last.read : { ...parsePodList(body, this.#name), source: this.#source };
    if (this.#wasUnavailable && this.#isSyncing(read)) {
      const message = `${this.#name} lists no pods from the API server, which is normal just after a restart; retrying (check its log if this persists)`;
      throw new Failure(EXIT.unavailable, message);
    }
    this.#wasUnavailable = false;
    this.#unsyncedSinceMs = undefined;
    this.#last = {
      digest,
      read: last !== undefined && isDeepStrictEqual(last.read, read) ? last.read : read,
    };
    return this.#last.read;
  }

  #isSyncing(read: PodSnapshot): boolean {
    if (this.#last === undefined || !hasPodsOfApi(this.#last.read) || hasPodsOfApi(read)) return false;
    const nowMs = this.#clock.nowMs();
    this.#unsyncedSinceMs ??= nowMs;
    return nowMs - this.#unsyncedSinceMs <= SYNC_TIMEOUT_MS;
  }
}

function hasPodsOfApi({ pods }: PodSnapshot): boolean {
  return pods.some(({ isStatic }) => !isStatic);
}

/**
 * Parses /pods and sorts it by namespace, name and UID, since the kubelet's order is random. The list has static pods
 * without their mirrors. Throws Failure 65 if it is not a pod list; `name` is for messages.
 */
function parsePodList(body: Buffer, name: string): PodSnapshot {
  const value = parseJson(body.toString('utf8'));
  if (value === undefined)
    throw badData(`${name} answers /pods with text that is not JSON; ${CHECK_ENDPOINT}`);
  const list = asRecord(value);
  const items = valueAt(list, 'items') ?? [];
  // A kubelet without pods sends `items: null`, which counts as an empty list.
  if (asString(valueAt(list, 'kind')) !== 'PodList' || !isList(items)) {
    throw badData(`${name} answers /pods with JSON that is not a pod list; ${CHECK_ENDPOINT}`);
  }
  const amounts = new SharedAmounts();
  const pods = items.map((item) => podOf(item, readPod(item, amounts), name));
  return { pods: pods.toSorted(comparePods), warnings: [] };
}

function podOf(item: PlainValue, reading: PodParseResult, name: string): Pod {
  if (reading.ok) return reading.value;
  throw unreadablePod(item, reading, name);
}

/** The Failure (65) for a pod in a kubelet's list that cannot be parsed. `name` names the kubelet in the message. */
export function unreadablePod(
  item: PlainValue,
  reading: Extract<PodParseResult, { ok: false }>,
  name: string,
): Failure {
  const metadata = asRecord(valueAt(asRecord(item), 'metadata'));
  const parts = [valueAt(metadata, 'namespace'), valueAt(metadata, 'name')].map(asString);
  const pod = parts.every((part) => part !== undefined) ? `the pod ${parts.join('/')}` : 'a pod';
  const path = reading.path.length === 0 ? '' : `${reading.path.join('.')}: `;
  return badData(`${name} lists ${pod} that cannot be read (${path}${reading.message}); correct that pod`);
}

function badData(message: string): Failure {
  return new Failure(EXIT.badData, message);
}
