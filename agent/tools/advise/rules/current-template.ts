import { templateContainers } from '#agent/decide/sizing/template.ts';
import { workloadKey } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { byNumber, orderedBy } from '#agent/text/ordered-by.ts';

/** A pod that exists but has not started yet sorts as the newest. */
const oldestFirst = orderedBy<ContainerHistory>(
  byNumber(({ isGone }) => Number(isGone === undefined)),
  byNumber(
    ({ podStartMs, isGone, lastSeenMs }) =>
      podStartMs ?? (isGone === true ? lastSeenMs : Number.MAX_SAFE_INTEGER),
  ),
);

/**
 * Gives each container the pod template of its workload's newest pod, and marks the containers that were removed from that
 * template.
 */
export function withCurrentTemplates(histories: readonly ContainerHistory[]): readonly ContainerHistory[] {
  const keyOf = (one: ContainerHistory): string => workloadKey({ ...one, container: '' });
  const templates = new Map(histories.toSorted(oldestFirst).map((one) => [keyOf(one), one.template]));
  const isListed = (one: ContainerHistory): boolean | undefined =>
    templateContainers(one)?.includes(one.container);
  return histories.map((one) => {
    const current = { ...one, template: templates.get(keyOf(one)) };
    return isListed(one) !== false && isListed(current) === false ? { ...current, isRemoved: true } : current;
  });
}
