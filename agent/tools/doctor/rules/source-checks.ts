import { evictionMode } from '../../../decide/eviction/mode.ts';
import { type DoctorCheck, ok, problem, type Subject } from './check.ts';
import { chosenEvictor } from './eviction-features.ts';
import type { DoctorFacts, SourceFacts } from './facts.ts';

const group = 'nodeqos' as const;
const PODS: Subject = { id: 'pods-source', group, title: 'Source of pods' };
const STATS: Subject = { id: 'stats-source', group, title: 'Source of usage' };
const EVICTOR: Subject = { id: 'evictor', group, title: 'Evictor in enforce' };

const NO_PODS = 'without pods nothing can be planned, written or evicted';
const NO_USAGE = 'without usage pods cannot be ranked, and none is evicted';

/** Checks the configured pod source, statistics source and evictor. */
export function sourceChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  return [
    sourceCheck(PODS, facts.own.podsProbe, NO_PODS),
    sourceCheck(STATS, facts.own.statsProbe, NO_USAGE),
    evictorCheck(facts),
  ];
}

function sourceCheck(subject: Subject, facts: SourceFacts, consequence: string): DoctorCheck {
  switch (facts.kind) {
    case 'there':
      return ok(subject, facts.found);
    case 'lacking':
      return problem(subject, 'missing', facts.found, { consequence, remedy: facts.remedy });
    case 'none':
      return problem(subject, 'warning', facts.found, {
        consequence,
        remedy: 'give --pods to each command, or set pods.source in nodeqos.yaml',
      });
  }
}

/** Checks the evictor that enforce would use, regardless of the current mode. None is needed if the kubelet evicts. */
function evictorCheck(facts: DoctorFacts): DoctorCheck {
  const { own, kubelet } = facts;
  const { eviction } = own.settings;
  const evictor = chosenEvictor(facts);
  const { because } = evictionMode({
    eviction,
    mode: 'enforce',
    kubelet: kubelet.alive ?? undefined,
    evictor,
  });
  if (evictor.unavailable === undefined || because !== evictor.unavailable) {
    return ok(EVICTOR, because === undefined ? evictor.name : `none: ${because}`);
  }
  return problem(EVICTOR, 'missing', evictor.unavailable, {
    consequence: 'no pod is evicted, however low memory is',
    remedy:
      evictor.name === 'api'
        ? 'name a valid kubeconfig in api.kubeconfig, or set eviction.evictor: cgroup'
        : 'name the socket of the runtime in runtime.endpoint, or set eviction.evictor: cgroup',
  });
}
