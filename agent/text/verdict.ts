import type { Open } from '#config/text/open-enum.ts';
import type { Assumption, ReportedVerdict, StorageLimitEntry } from '../model/verdict.ts';
import { withoutFullStop } from './sentences.ts';
import { labelOf, unrecognisedText } from './unrecognised.ts';

const ASSUMED: Readonly<Record<Assumption, string>> = {
  'no-eviction-under-way': 'no eviction under way',
  'no-earlier-eviction': 'no eviction before the trace',
  'no-eviction-refused': 'none refused',
  'no-limit-reached': 'no rate limit reached',
  'no-stop-file': 'no stop file',
};

export function assumptionsText(assumes: readonly Open<Assumption>[]): string {
  return assumes.map((one) => labelOf(ASSUMED, one)).join(', ');
}

/** One line that lists the assumptions; empty if there are none. */
export function assumptionLines(assumes: readonly Open<Assumption>[]): readonly string[] {
  return assumes.length === 0 ? [] : [`Assumed: ${assumptionsText(assumes)}.`];
}

export const IMAGES_FIRST = 'A kubelet deletes unused images first, and evicts only if that is not enough';

/** One line if any of the verdicts evicts a pod for a filesystem with images; otherwise none. */
export function imageLines(verdicts: readonly Pick<ReportedVerdict, 'imagesFirst'>[]): readonly string[] {
  return verdicts.some(({ imagesFirst }) => imagesFirst === true) ? [`${IMAGES_FIRST}.`] : [];
}

/**
 * Whether neither nodeqos nor a kubelet is known to act on a verdict. Without a running agent, a kubelet acts if the thresholds
 * are its own.
 */
export function nobodyEvicts(
  agent: { readonly evictions?: string } | null | undefined,
  isKubeletsPolicy = false,
): boolean {
  return agent ? agent.evictions !== 'on' : !isKubeletsPolicy;
}

/** One line for each pod that exceeds a limit on its own storage. */
export function storageLimitLines(
  entries: readonly StorageLimitEntry[] = [],
  isHypothetical = false,
): readonly string[] {
  const evicted = isHypothetical ? 'would be evicted' : 'is evicted';
  return entries.map(({ pod, message, why }) => {
    const outcome =
      why === null ? `so it ${evicted} now, before any pod for a threshold` : `but is not evicted: ${why}`;
    return `${pod} is over its own storage limit, ${outcome}. ${withoutFullStop(message)}.`;
  });
}

type Occasion = Omit<ReportedVerdict, 'pod' | 'reason' | 'why'>;

/** The first half of a verdict's sentence. */
export function occasionText({ signal, threshold, state, deferred, noThreshold }: Occasion): string {
  if (noThreshold === 'nodeqos')
    return `nodeqos has no threshold for ${signal}, and leaves it to the kubelet. With a threshold`;
  if (noThreshold === 'node') {
    const result =
      signal === 'memory.available' ? 'the OOM killer acts when it runs out' : 'no pod is evicted for it';
    return `No threshold is set for ${signal}, so ${result}. With a threshold`;
  }
  if (noThreshold !== undefined)
    return `The threshold for ${signal} is reported as ${unrecognisedText(noThreshold)}. With a threshold`;
  if (deferred === true)
    return `${signal} is below its threshold, but eviction is deferred. Once the node stalls or memory runs out`;
  if (state === 'ahead' || threshold === null) return `When ${signal} runs short`;
  if (state === 'due') return `Now that ${signal} meets its ${threshold} threshold`;
  if (state === 'grace') return `If ${signal} stays below its soft threshold`;
  return `The ${threshold} threshold of ${signal} is in the state ${unrecognisedText(state)}. Once it is due`;
}

/** The verdict as a sentence. `isHypothetical` means that neither nodeqos nor a kubelet is known to carry out the eviction. */
export function verdictSentence(entry: ReportedVerdict, isHypothetical = false): string {
  // `entry.why` already says that no pod is evicted.
  if (entry.reason === 'all-spared') return `${occasionText(entry)}, ${entry.why}.`;
  const evicted = isHypothetical || entry.noThreshold !== undefined ? 'would be evicted' : 'is evicted';
  const outcome = entry.pod === null ? `no pod ${evicted}` : `${entry.pod} ${evicted} first`;
  return `${occasionText(entry)}, ${outcome}: ${entry.pod === null ? '' : 'it '}${entry.why}.`;
}
