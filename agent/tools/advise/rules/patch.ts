// Turns the advice into strategic merge patches, for a GitOps repository.
import { templateContainers } from '#agent/decide/sizing/template.ts';
import { workloadKey } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory, SizingAdvice } from '#agent/model/sizing.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { quantityText } from './amounts.ts';
import { withCurrentTemplates } from './current-template.ts';
import { isSettable } from './paste.ts';
import { isAboutPod } from './pod-advice.ts';

/** A container's history and the advice for it. */
interface Advised {
  readonly history: ContainerHistory;
  readonly advice: SizingAdvice;
}

export interface Patches {
  /** One patch per workload, sorted by name, with the advice that it applies. */
  readonly patches: readonly { readonly document: object; readonly entries: readonly SizingAdvice[] }[];
  /** The advice about pods and containers that no patch can apply. */
  readonly others: readonly SizingAdvice[];
}

const UNKNOWN_TEMPLATE = 'Its current pod template is not known, so a patch could add or reorder containers.';

export function patchesOf(histories: readonly ContainerHistory[], entries: readonly SizingAdvice[]): Patches {
  const all = advisedOf(withCurrentTemplates(histories), entries).toSorted(
    byText(({ history }) => workloadKey(history)),
  );
  const hasValue = ({ history, advice }: Advised): boolean =>
    advice.suggested !== null && isSettable(history);
  const fits = (one: Advised): boolean => hasValue(one) && isTemplateKnown(one.history);
  const byWorkload = groupedBy(all.filter(fits), ({ history }) => workloadKey({ ...history, container: '' }));
  return {
    patches: [...byWorkload.values()].map((containers) => ({
      document: patchOf(containers),
      entries: containers.map(({ advice }) => advice),
    })),
    others: all
      .filter((one) => !fits(one))
      .map((one) =>
        hasValue(one)
          ? { ...one.advice, sentence: `${one.advice.sentence} ${UNKNOWN_TEMPLATE}` }
          : one.advice,
      )
      .concat(entries.filter(isAboutPod)),
  };
}

/**
 * A workload that has left the node may have changed its template since, so that template counts as unknown. A CronJob is the
 * exception, since its last run is the best evidence there is.
 */
function isTemplateKnown(history: ContainerHistory): boolean {
  return (
    templateContainers(history) !== undefined && (history.isGone === undefined || history.kind === 'CronJob')
  );
}

function advisedOf(
  histories: readonly ContainerHistory[],
  entries: readonly SizingAdvice[],
): readonly Advised[] {
  const byKey = new Map(histories.map((one) => [workloadKey(one), one]));
  return entries.flatMap((advice) => {
    const { namespace = '', container = '', workload: { kind = '', name = '' } = {} } = advice;
    const history = byKey.get(workloadKey({ namespace, kind, workload: name, container }));
    return history === undefined ? [] : [{ history, advice }];
  });
}

function patchOf(containers: readonly Advised[]): object {
  const { kind, workload: name, namespace } = containers[0]?.history ?? {};
  const lists = groupedBy(containers, ({ history }) =>
    history.isInit === true ? 'initContainers' : 'containers',
  );
  const template = {
    spec: Object.fromEntries([...lists].map(([key, list]) => [key, inTemplateOrder(list)])),
  };
  return {
    apiVersion: kind === 'CronJob' ? 'batch/v1' : 'apps/v1',
    kind,
    metadata: { name, namespace },
    spec: kind === 'CronJob' ? { jobTemplate: { spec: { template } } } : { template },
  };
}

/**
 * kustomize moves the containers that a patch names to the front. To keep their order, the patch also names every container that
 * precedes a changed one.
 */
function inTemplateOrder(advised: readonly Advised[]): readonly object[] {
  const names = (advised[0] && templateContainers(advised[0].history)) ?? [];
  const changes = new Map(advised.map((one) => [one.history.container, resourcesOf(one)]));
  return names
    .slice(0, names.findLastIndex((name) => changes.has(name)) + 1)
    .map((name) => changes.get(name) ?? { name });
}

function resourcesOf({ history, advice: { suggested } }: Advised): object {
  const memory = (bytes: bigint | undefined) =>
    bytes === undefined ? undefined : { memory: quantityText(bytes) };
  return {
    name: history.container,
    resources: { requests: memory(suggested?.requestBytes), limits: memory(suggested?.limitBytes) },
  };
}
