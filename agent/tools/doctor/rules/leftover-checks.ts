import { LEFTOVER_REMEDY, leftoverText } from '#agent/text/leftover-values.ts';
import { type DoctorCheck, problem, type Subject, skipped } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const LEFT_OVER: Subject = { id: 'leftover-values', group: 'nodeqos', title: 'Left over' };

/** Returns no check unless the running agent is in dry-run, and values of nodeqos are or may be still in their files. */
export function leftoverChecks({ own: { leftover } }: DoctorFacts): readonly DoctorCheck[] {
  const found = leftover && leftoverText(leftover);
  if (leftover === undefined || found === undefined) return [];
  const consequence = 'a dry run neither updates nor removes such values, and new pods get none';
  return [
    'error' in leftover
      ? skipped(LEFT_OVER, found, { consequence, remedy: 'run nodeqos doctor as root on the node' })
      : problem(LEFT_OVER, 'warning', found, {
          consequence,
          remedy: `to restore the originals, ${LEFTOVER_REMEDY}`,
        }),
  ];
}
