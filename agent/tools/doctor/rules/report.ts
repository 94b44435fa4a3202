import type { AgentView } from '#agent/model/agent-state.ts';
import { cgroupChecks } from './cgroup-checks.ts';
import type { CheckState, DoctorCheck, DoctorFeature } from './check.ts';
import { type DoctorConclusion, doctorConclusion } from './conclusion.ts';
import { EVICTION_FEATURES, evictionFeatures, inactiveEvictionsRow } from './eviction-features.ts';
import type { DoctorFacts } from './facts.ts';
import { keepFreeChecks } from './keep-free-checks.ts';
import { kernelChecks } from './kernel-checks.ts';
import { kubeletChecks } from './kubelet-checks.ts';
import { leftoverChecks } from './leftover-checks.ts';
import { memoryQosFeatures } from './memory-qos-features.ts';
import { nodeqosChecks, runningAgent } from './nodeqos-checks.ts';
import { planChecks, settingChecks } from './plan-checks.ts';
import { pressureChecks } from './pressure-checks.ts';
import { requestChecks } from './request-checks.ts';
import { reservationChecks } from './reservation-checks.ts';
import { runtimeChecks } from './runtime-checks.ts';
import { systemdChecks } from './systemd-checks.ts';
import { checkUnlessUnread, featureUnlessUnread } from './unread-settings.ts';
import { writerChecks } from './writer-checks.ts';

/** DoctorReport without its envelope, in the order of its fields. */
export interface DoctorReport {
  readonly conclusion: DoctorConclusion;
  /** Absent unless an agent is known to run. */
  readonly agent?: AgentView;
  readonly checks: readonly DoctorCheck[];
  readonly works: readonly DoctorFeature[];
  /** Set while nodeqos evicts no pod. The table shows it in place of the eviction features in `works`. */
  readonly evictions?: DoctorFeature;
  readonly summary: {
    readonly ok: number;
    readonly warning: number;
    readonly missing: number;
    readonly notKnown: number;
  };
}

/** Prerequisites for planning, writing and evicting. */
const NEEDED: ReadonlySet<string> = new Set([
  'kernel-release',
  'memory-capacity',
  'cgroup-mount',
  'memory-controller',
  'memory-handed-down',
  'kubelet-configuration',
  'configuration',
  'pods-source',
]);

/** Prerequisites for evictions only. */
const NEEDED_TO_EVICT: ReadonlySet<string> = new Set(['stats-source', 'evictor']);

/** Runs all checks in a fixed order, and derives which features will work. */
export function doctorReport(facts: DoctorFacts): DoctorReport {
  const checks = [
    ...kernelChecks(facts),
    ...cgroupChecks(facts),
    ...pressureChecks(facts),
    ...systemdChecks(facts),
    ...kubeletChecks(facts),
    ...reservationChecks(facts),
    ...runtimeChecks(facts),
    ...writerChecks(facts),
    ...nodeqosChecks(facts),
    ...leftoverChecks(facts),
    ...settingChecks(facts),
    ...planChecks(facts),
    ...requestChecks(facts),
    ...keepFreeChecks(facts),
  ].map((check) => checkUnlessUnread(check, facts));
  const because = blockerText(missingOf(checks, NEEDED));
  const noEvictions = because ?? blockerText(missingOf(checks, new Set(['stats-source'])));
  const count = (state: CheckState): number => checks.filter((check) => check.state === state).length;
  return {
    conclusion: doctorConclusion(facts, because),
    agent: runningAgent(facts.own),
    checks,
    works: [...memoryQosFeatures(facts, because), ...evictionFeatures(facts, noEvictions)].map((feature) =>
      featureUnlessUnread(feature, facts),
    ),
    evictions: noEvictions === undefined ? inactiveEvictionsRow(facts) : undefined,
    summary: {
      ok: count('ok'),
      warning: count('warning'),
      missing: count('missing'),
      notKnown: count('not-known'),
    },
  };
}

/** The opening rows of the table. */
export function shownFeatures({ works, evictions }: DoctorReport): readonly DoctorFeature[] {
  return evictions === undefined
    ? works
    : [...works.filter(({ id }) => !EVICTION_FEATURES.has(id)), evictions];
}

/** The first missing prerequisite; undefined if all are met. */
export function firstBlocker(checks: readonly DoctorCheck[]): DoctorCheck | undefined {
  return missingOf(checks, NEEDED) ?? missingOf(checks, NEEDED_TO_EVICT);
}

function missingOf(checks: readonly DoctorCheck[], needed: ReadonlySet<string>): DoctorCheck | undefined {
  return checks.find(({ id, state }) => needed.has(id) && state === 'missing');
}

function blockerText(blocker: DoctorCheck | undefined): string | undefined {
  return blocker === undefined ? undefined : `${blocker.title}: ${blocker.found}`;
}
