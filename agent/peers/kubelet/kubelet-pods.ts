import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { parseJson } from '../../../config/text/document.ts';
import { asRecord, asString, isList, type PlainValue, valueAt } from '../../../config/text/plain-value.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { Pod, PodSnapshot } from '../../model/pod.ts';
import { SharedAmounts } from '../../observe/files/fields.ts';
import { type PodReading, readPod } from '../../observe/pods/podspec.ts';
import type { Clock, PodSource, SourcedSnapshot } from '../../ports.ts';
import { watchByPolling } from '../polling.ts';
import type { KubeletClient } from './kubelet-client.ts';

/** How a list of pods is asked for again and again. */
export interface PodPollingOptions {
  readonly everyMs: number;
  readonly clock: Clock;
}

/** The client has a deadline of its own, whose sentence says more: this one is for what it does not see. */
const AFTER_DEADLINE_MS = 1000;
/** How long a kubelet that is back is given to learn of its pods from the API server. */
const LEARNING_MS = 5 * 60_000;

/** The pods that a kubelet knows, by its /pods. */
export function kubeletPods(
  client: KubeletClient,
  { everyMs, clock }: PodPollingOptions,
): PodSource<SourcedSnapshot> {
  const source = `kubelet:${client.address.text}`;
  const answers = new Answers(client.name, source, clock);
  const list = async (signal: AbortSignal): Promise<SourcedSnapshot> => {
    try {
      return answers.read(await client.get('/pods', signal));
    } catch (error) {
      answers.failed();
      throw error;
    }
  };
  const deadlineMs = client.deadlineMs + AFTER_DEADLINE_MS;
  return {
    name: source,
    list,
    watch: async (told, signal) => {
      await watchByPolling({ name: client.name, list, everyMs, deadlineMs, clock }, told, signal);
    },
  };
}

/** Answers of one kubelet, each seen beside the one before. */
class Answers {
  readonly #name: string;
  readonly #source: string;
  readonly #clock: Clock;
  #last: { readonly digest: string; readonly read: SourcedSnapshot } | undefined;
  /** Whether it has not answered since. */
  #wasAway = false;
  /** Since when it answers without the pods that it knew before it was away. */
  #learnsSinceMs: number | undefined;

  constructor(name: string, source: string, clock: Clock) {
    this.#name = name;
    this.#source = source;
    this.#clock = clock;
  }

  failed(): void {
    this.#wasAway = true;
  }

  /**
   * The very list of the last time where nothing that counts has changed: the same bytes are not read again, and the same pods
   * in another order, or with other times in them, are the same pods. Throws Failure 65, and 69 for a kubelet that was
   * started anew: it answers before it has heard from the API server, and then lists static pods alone.
   */
  read(body: Buffer): SourcedSnapshot {
    const digest = createHash('sha256').update(body).digest('base64');
    const last = this.#last;
    const read =
      last?.digest === digest ? last.read : { ...readPodsAnswer(body, this.#name), source: this.#source };
    if (this.#wasAway && this.#isLearning(read)) {
      const message = `${this.#name} does not know the pods of its API server any more, as after its start; it is asked again, and its log says what it waits for`;
      throw new Failure(EXIT.unavailable, message);
    }
    this.#wasAway = false;
    this.#learnsSinceMs = undefined;
    this.#last = {
      digest,
      read: last !== undefined && isDeepStrictEqual(last.read, read) ? last.read : read,
    };
    return this.#last.read;
  }

  #isLearning(read: PodSnapshot): boolean {
    if (this.#last === undefined || !hasPodsOfApi(this.#last.read) || hasPodsOfApi(read)) return false;
    const nowMs = this.#clock.nowMs();
    this.#learnsSinceMs ??= nowMs;
    return nowMs - this.#learnsSinceMs <= LEARNING_MS;
  }
}

function hasPodsOfApi({ pods }: PodSnapshot): boolean {
  return pods.some(({ isStatic }) => !isStatic);
}

/**
 * Reads a kubelet's /pods, sorted by namespace, name and UID: the kubelet lists them in another order each time, as its maps
 * have them. The static pods are in it as its files have them, without their mirrors, and all that have ended as long as it
 * knows them. Throws Failure 65 for what is no list of pods; `name` says who answered.
 */
export function readPodsAnswer(body: Buffer, name: string): PodSnapshot {
  const value = parseJson(body.toString('utf8'));
  if (value === undefined) throw wrong(`${name} answers /pods with text that is not JSON; ${CHECK_WHO}`);
  const list = asRecord(value);
  const items = valueAt(list, 'items') ?? [];
  // A kubelet without pods writes null.
  if (asString(valueAt(list, 'kind')) !== 'PodList' || !isList(items)) {
    throw wrong(`${name} answers /pods with JSON that is no list of pods; ${CHECK_WHO}`);
  }
  const amounts = new SharedAmounts();
  const pods = items.map((item) => podOf(item, readPod(item, amounts), name));
  return { pods: pods.toSorted(byName), warnings: [] };
}

const CHECK_WHO = 'check that a kubelet listens there, and not something in front of it';

function podOf(item: PlainValue, reading: PodReading, name: string): Pod {
  if (reading.ok) return reading.value;
  const metadata = asRecord(valueAt(asRecord(item), 'metadata'));
  const parts = [valueAt(metadata, 'namespace'), valueAt(metadata, 'name')].map(asString);
  const pod = parts.every((part) => part !== undefined) ? `the pod ${parts.join('/')}` : 'a pod';
  const path = reading.path.length === 0 ? '' : `${reading.path.join('.')}: `;
  throw wrong(`${name} lists ${pod} that cannot be read (${path}${reading.message}); correct that pod`);
}

function byName(one: Pod, other: Pod): number {
  return (
    compared(one.namespace, other.namespace) ||
    compared(one.name, other.name) ||
    compared(one.uid ?? '', other.uid ?? '')
  );
}

function compared(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}

function wrong(sentence: string): Failure {
  return new Failure(EXIT.badData, sentence);
}
