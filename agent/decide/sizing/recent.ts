// The part of a node's history that is exported as metrics. Prometheus keeps the week, so a value only has to last until it is
// scraped.

import type { Pod } from '#agent/model/pod.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { byNumber, byText, orderedBy, reversed, whereFirst } from '#agent/text/ordered-by.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { isFinished } from '../pods/pod.ts';
import { byContainer } from './history.ts';
import { type KillContext, statusKills, withListedPods } from './listed-pods.ts';
import { workloadKey } from './workload.ts';

/** How long a workload that has left the node, or a day that has ended, is still exported. */
export const LINGER_MS = 60 * MINUTE_MS;

/** The histories to export: running containers first, then the most recent. `histories` are given oldest first. */
export function recentHistories(
  histories: readonly ContainerHistory[],
  pods: readonly Pod[],
  allocatableBytes: bigint | undefined,
  wallMs: number,
  oomCounters: KillContext['oomCounters'],
): readonly ContainerHistory[] {
  const listed = pods.filter((pod) => !isFinished(pod));
  const killed = statusKills(listed, histories, { seenMs: wallMs, todayMs: wallMs, oomCounters });
  const all = byContainer([...histories, ...killed]);
  return withListedPods(all, listed, allocatableBytes)
    .filter(({ isGone, lastSeenMs }) => isGone === undefined || wallMs - lastSeenMs < LINGER_MS)
    .sort(
      orderedBy(
        whereFirst(({ isGone }) => isGone === undefined),
        reversed(byNumber(({ isGone, lastSeenMs }) => (isGone === undefined ? 0 : lastSeenMs))),
        byText(workloadKey),
      ),
    );
}
