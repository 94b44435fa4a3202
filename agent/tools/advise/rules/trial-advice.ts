// `trial` points users to `advise`, so each workload that it lists gets an entry, even if none of its containers has advice.
import { workloadKey } from '#agent/decide/sizing/workload.ts';
import type { SizingAdvice, WorkloadContainer } from '#agent/model/sizing.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import { listed } from '#agent/text/sentences.ts';
import { containerOf, type Row } from '#agent/tools/shared/prometheus/queries.rules.ts';
import type { HistoryAnswers } from './history-queries.ts';

export function trialAdvice(
  { evicted, needed, replicas }: HistoryAnswers,
  passes: (one: WorkloadContainer) => boolean,
): readonly SizingAdvice[] {
  const keyOf = (row: Row): string => workloadKey({ ...containerOf(row), container: '' });
  const peaks = groupedBy(
    needed.filter(({ value }) => Number.isFinite(value)),
    keyOf,
  );
  const running = new Set(replicas.filter(({ value }) => value > 0).map(keyOf));
  const workloads = new Map(evicted.map((row) => [keyOf(row), containerOf(row)]));
  return [...workloads]
    .filter(([, one]) => passes(one))
    .map(([key, { namespace, kind, workload: name }]) => {
      const needs = (peaks.get(key) ?? []).map(
        (row) => `container ${containerOf(row).container} needed up to ${size(BigInt(Math.ceil(row.value)))}`,
      );
      const isGone = !running.has(key);
      const usage =
        needs.length === 0 ? 'Its memory was not measured.' : `In the last week, ${listed(needs.sort())}.`;
      const outlook = isGone
        ? 'It has no pod now, so check its requests before it runs again.'
        : 'No change to its current memory sizes is advised.';
      return {
        code: 'evicted-in-trial',
        severity: isGone ? 'medium' : 'low',
        namespace,
        workload: { kind, name },
        sentence: `Dry-run would have evicted one of its pods; nodeqos trial says why. ${usage} ${outlook}`,
        evidence: { isGone: isGone || undefined },
        suggested: null,
      };
    });
}
