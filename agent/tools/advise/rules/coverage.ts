// Checks whether the agents saw every replica and revision of the last week, by comparing with kube-state-metrics.
import { workloadKey } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory, WorkloadContainer } from '#agent/model/sizing.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type NodeOf, nodeNames } from '#agent/tools/shared/prometheus/nodes.rules.ts';
import { containerOf, type Row, targetOf } from '#agent/tools/shared/prometheus/queries.rules.ts';
import { BEGAN, type CoverageAnswers } from './coverage-queries.ts';
import type { HistoryAnswers } from './history-queries.ts';
import { type ObservedContainer, otherRevisionFinder } from './revisions.ts';

export interface Scrape {
  readonly nodeOf: NodeOf;
  readonly nowSeconds: number;
  /** Whether every node of the cluster has an agent that Prometheus scrapes. */
  readonly isEveryNode: boolean | undefined;
  /** A label that seems to divide the agents into several clusters. */
  readonly mixedBy: string | undefined;
}

type Coverage = Pick<ContainerHistory, 'coverage' | 'coverageGap'>;

const partial = (coverageGap: string): Coverage => ({ coverage: 'partial', coverageGap });
const unknown = (coverageGap: string): Coverage => ({ coverage: 'unknown', coverageGap });

export function coverageFinder(
  answers: CoverageAnswers & Pick<HistoryAnswers, 'held' | 'replicas'>,
  { nodeOf, isEveryNode, mixedBy }: Scrape,
): (history: ContainerHistory) => Coverage {
  const [held, replicas, changes] = [
    byContainer(answers.held),
    byContainer(answers.replicas),
    byContainer(answers.changes),
  ];
  const [owners, ran] = [byOwner(answers.owners), byOwner(answers.ran)];
  const observedContainer = (one: WorkloadContainer): ObservedContainer => ({
    ...one,
    heldBytes: Math.max(0, ...held(one).map(({ value }) => value)),
    sinceSeconds: changes(one).reduce((first, { atSeconds }) => Math.min(first, atSeconds), Infinity),
    hasPods: replicas(one).some(({ value }) => value > 0),
  });
  const watched = answers.held.map(containerOf);
  const watchedOwners = new Set(watched.map(ownerKey));
  const all = [...watched, ...answers.ran.map(ownerOf).filter((one) => !watchedOwners.has(ownerKey(one)))];
  const otherRevision = otherRevisionFinder(
    [...new Map(all.map((one) => [workloadKey(one), one])).values()].map(observedContainer),
  );

  const ofReplicas = (history: ContainerHistory): Coverage => {
    const nodes = new Set(held(history).map(nodeOf));
    const reports = groupedBy(changes(history), nodeOf);
    const missed = ran(history).filter(
      (pod) => !nodes.has(nodeOf(pod)) || !isEndWatched(pod, reports.get(nodeOf(pod)) ?? []),
    );
    const existing = owners(history).reduce((sum, { value }) => sum + value, 0);
    const isCronJob = history.kind === 'CronJob';
    if (!isCronJob && existing > (history.listed?.replicas ?? 0))
      return partial('some of its replicas run where no agent is scraped');
    if (missed.length > 0)
      return [...nodes].some((node) => node.includes(':'))
        ? unknown("its agents' series need a node label to show that they saw all its replicas")
        : partial(
            `no agent saw this container in some of the pods that ran on ${truncatedList(nodeNames(missed, nodeOf))} in the last week`,
          );
    // A CronJob's short run can fall between two scrapes of kube-state-metrics, so it is confirmed only if every node has an agent.
    const isConfirmed = isCronJob ? isEveryNode === true : existing > 0 && ran(history).length > 0;
    return isConfirmed
      ? { coverage: 'all' }
      : unknown('no series of kube-state-metrics shows that the agents see all its replicas');
  };
  return (history) => {
    if (mixedBy !== undefined)
      return unknown(`its history may mix clusters that differ in the label ${mixedBy}`);
    const other = otherRevision(observedContainer(history));
    if (other !== undefined) return unknown(`${other.kind} ${other.workload} may be another revision of it`);
    return history.isOnlyReplica === true ? { coverage: 'all' } : ofReplicas(history);
  };
}

/** Whether an agent watched the pod when it ended. That is enough, since an agent that starts late still reads memory.peak. */
function isEndWatched(pod: Row, changes: readonly Row[]): boolean {
  const untilSeconds = Number(pod.labels['until']);
  return (
    untilSeconds === 0 ||
    [...groupedBy(changes, targetOf).values()].some(
      (own) => own.findLast(({ atSeconds }) => atSeconds <= untilSeconds)?.value === BEGAN,
    )
  );
}

type RowsOf = (one: WorkloadContainer) => readonly Row[];

function byContainer(rows: readonly Row[]): RowsOf {
  const groups = groupedBy(rows, (row) => workloadKey(containerOf(row)));
  return (one) => groups.get(workloadKey(one)) ?? [];
}

function byOwner(rows: readonly Row[]): RowsOf {
  const groups = groupedBy(rows, (row) => ownerKey(ownerOf(row)));
  return (one) => groups.get(ownerKey(one)) ?? [];
}

/** kube-state-metrics names only a pod's direct owner, so a Rollout looks like a Deployment. */
function ownerKey(one: WorkloadContainer): string {
  return workloadKey({ ...one, kind: one.kind === 'Rollout' ? 'Deployment' : one.kind, container: '' });
}

function ownerOf({ labels: { namespace = '', owner = '' } }: Row): WorkloadContainer {
  const [kind = '', name = ''] = owner.split('/');
  return kind === 'ReplicaSet'
    ? { namespace, kind: 'Deployment', workload: name.replace(/-[^-]*$/, ''), container: '' }
    : { namespace, kind, workload: name, container: '' };
}
