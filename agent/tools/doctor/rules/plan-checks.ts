import { groupedBy } from '#agent/text/grouped-by.ts';
import type { Warning } from '#cgroup/warning.ts';
import { type DoctorCheck, ok, problem, type Subject, warningsCheck } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const PLAN: Subject = { id: 'plan', group: 'nodeqos', title: 'Memory QoS plan' };
const SETTINGS: Subject = { id: 'settings', group: 'nodeqos', title: 'Settings' };

/** Warnings that another check reports in more detail. */
const CHECKED_ELSEWHERE: ReadonlySet<string> = new Set([
  'kernel-too-old',
  'kubepods-not-found',
  'memory-qos-gate',
  'memory-recursiveprot-unknown',
  'swap-not-counted',
]);

/** Reports a check only if a setting does not suit the node, or another setting. */
export function settingChecks({ settingWarnings = [] }: DoctorFacts): readonly DoctorCheck[] {
  const messages = settingWarnings.flatMap(({ code, message }) =>
    CHECKED_ELSEWHERE.has(code) ? [] : message,
  );
  return messages.length === 0 ? [] : [warningsCheck(SETTINGS, 'on this node, they cause', messages)];
}

/** One check for each kind of warning that `apply` would give. */
export function planChecks({ plan }: DoctorFacts): readonly DoctorCheck[] {
  if (plan === undefined) return [];
  if ('whyUnavailable' in plan) {
    return [
      problem(PLAN, 'not-known', `the pods could not be listed: ${plan.whyUnavailable}`, {
        consequence: 'whether their values put a pod at risk is not known',
        remedy: 'run nodeqos doctor again once the pod source answers',
      }),
    ];
  }
  const warnings = plan.warnings.filter(({ code }) => !CHECKED_ELSEWHERE.has(code));
  if (warnings.length === 0) return [ok(PLAN, 'no warnings')];
  return [...groupedBy(warnings, ({ code }) => code)].map(([code, ofKind]) => warningCheck(code, ofKind));
}

/** Splits the warning at its first semicolon into the problem and the remedy. */
function warningCheck(code: string, [first, ...others]: readonly Warning[]): DoctorCheck {
  const [, found = first?.message ?? '', remedy] = /^(.*?); (.*)$/s.exec(first?.message ?? '') ?? [];
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
  return problem({ ...PLAN, id: `plan-${code}` }, 'warning', `${found}${more}`, {
    consequence: 'the values may not protect the pods as intended',
    remedy: remedy ?? 'run nodeqos plan for details',
  });
}
