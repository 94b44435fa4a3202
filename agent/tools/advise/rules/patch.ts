// The advice as strategic merge patches, for a repository that GitOps applies.
import { workloadKey } from '../../../decide/sizing/workload.ts';
import type { Advice, ContainerHistory } from '../../../model/sizing.ts';
import { groupedBy } from '../../../text/grouped-by.ts';
import { byText } from '../../../text/ordered-by.ts';
import { quantityText } from './amounts.ts';
import { isSettable } from './paste.ts';

/** A container with its entry. */
interface Advised {
  readonly history: ContainerHistory;
  readonly advice: Advice;
}

export interface Patches {
  /** One for each workload, by name, with the entries that it carries out. */
  readonly patches: readonly { readonly document: object; readonly entries: readonly Advice[] }[];
  /** The entries about containers that no patch can carry out. */
  readonly others: readonly Advice[];
}

export function patchesOf(histories: readonly ContainerHistory[], entries: readonly Advice[]): Patches {
  const all = advisedOf(histories, entries).toSorted(byText(({ history }) => workloadKey(history)));
  const fits = ({ history, advice }: Advised): boolean => advice.suggested !== null && isSettable(history);
  const byWorkload = groupedBy(all.filter(fits), ({ history }) => workloadKey({ ...history, container: '' }));
  return {
    patches: [...byWorkload.values()].map((containers) => ({
      document: patchOf(containers),
      entries: containers.map(({ advice }) => advice),
    })),
    others: all.filter((one) => !fits(one)).map(({ advice }) => advice),
  };
}

function advisedOf(histories: readonly ContainerHistory[], entries: readonly Advice[]): readonly Advised[] {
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
    spec: Object.fromEntries([...lists].map(([key, list]) => [key, list.map(resourcesOf)])),
  };
  return {
    apiVersion: kind === 'CronJob' ? 'batch/v1' : 'apps/v1',
    kind,
    metadata: { name, namespace },
    spec: kind === 'CronJob' ? { jobTemplate: { spec: { template } } } : { template },
  };
}

function resourcesOf({ history, advice: { suggested } }: Advised): object {
  const memory = (bytes: bigint | undefined) =>
    bytes === undefined ? undefined : { memory: quantityText(bytes) };
  return {
    name: history.container,
    resources: { requests: memory(suggested?.requestBytes), limits: memory(suggested?.limitBytes) },
  };
}
