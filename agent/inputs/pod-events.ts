import { parseJson } from '../../config/text/document.ts';
import { asRecord, asString, isList, valueAt } from '../../config/text/plain-value.ts';
import { Failure } from '../exit.ts';
import type { PodEvent } from '../model/pod-past.ts';
import { byNumber } from '../text/ordered-by.ts';
import { fetchPodEvents } from './from-cluster.ts';
import type { ClusterAccess, LoadContext } from './params.ts';

/** Those of the kubelet, the scheduler, the taint controller and nodeqos that tell how a pod or container ended. */
const REASONS = ['Evicted', 'EvictionFailed', 'OOMKilled', 'Preempted', 'Preempting', 'TaintManagerEviction'];

/** The last Event of each such reason about `namespace/name`, oldest first. Events outlast their pod, by default for an hour. */
export async function podEvents(
  pod: string,
  access: ClusterAccess,
  context: LoadContext,
): Promise<readonly PodEvent[]> {
  const answer = await fetchPodEvents(pod, access, context);
  if (answer instanceof Failure) {
    context.warn(answer.message);
    return [];
  }
  const items = valueAt(asRecord(parseJson(answer.text)), 'items') ?? [];
  const events = (isList(items) ? items : []).flatMap((item) => {
    const [reason = '', message, last, first] = ['reason', 'message', 'lastTimestamp', 'eventTime'].map(
      (key) => asString(valueAt(asRecord(item), key)),
    );
    const time = last ?? first;
    return REASONS.includes(reason) && message !== undefined && time !== undefined
      ? { time, reason, message }
      : [];
  });
  return events
    .toSorted(byNumber(({ time }) => Date.parse(time)))
    .filter((event, _, all) => event === all.findLast(({ reason }) => reason === event.reason));
}
