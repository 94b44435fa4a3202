import { ancestorAdvice } from '../../../decide/memory-qos/ancestor-warnings.ts';
import { humanBytes } from '../../../text/human.ts';
import { type DoctorCheck, problem, type Subject } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const ANCESTORS: Subject = { id: 'protected-ancestors', group: 'cgroup', title: 'Parent cgroups' };

/** A finding if an ancestor takes protection away; on most nodes there is no such cgroup, and nothing to check. */
export function ancestorChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  const known = ancestorAdvice(facts.cgroup.shortfalls ?? []);
  const advice = [
    ...known,
    ...beforeWrites(facts).filter(({ cgroup }) => !known.some((one) => one.cgroup === cgroup)),
  ];
  if (advice.length === 0) return [];
  const all = (part: 'found' | 'consequence' | 'remedy'): string =>
    [...new Set(advice.map((one) => one[part]))].join('; ');
  return [
    problem(ANCESTORS, 'warning', all('found'), { consequence: all('consequence'), remedy: all('remedy') }),
  ];
}

/** The ancestors of kubepods without any protection, if pods are to have some. */
export function unprotectedAncestors({ cgroup, own }: DoctorFacts): readonly string[] {
  const open = own.policy.protects ? cgroup.ancestors.filter(({ min, low }) => min === 0n && low === 0n) : [];
  return open.map((one) => one.cgroup);
}

/** Until kubepods has its values, only a list of pods gives the exact need. */
function beforeWrites(facts: DoctorFacts): ReturnType<typeof ancestorAdvice> {
  const capacity = facts.kernel.memoryCapacityBytes;
  const most = capacity === undefined ? '' : `, at most ${humanBytes(capacity)}`;
  return unprotectedAncestors(facts).map((cgroup) => ({
    cgroup,
    found: `${cgroup} has memory.min and memory.low 0, and needs the sum of the pods' requests${most}`,
    consequence: `protection of ${facts.cgroup.kubepods} would not hold against node-wide reclaim`,
    remedy: 'nodeqos plan names the values for the present pods, and how to set them',
  }));
}
