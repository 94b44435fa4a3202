import { counted } from '#agent/text/human.ts';
import type { ConfigurationFacts } from './facts.ts';

/** `missing`: something required or useful is absent. `not-known`: it could not be inspected. */
export type CheckState = 'ok' | 'warning' | 'missing' | 'not-known';

/** The check groups with their headings, in report order. */
export const CHECK_GROUPS = {
  kernel: 'Kernel and machine',
  cgroup: 'Cgroups',
  pressure: 'Memory pressure',
  systemd: 'Driver and systemd',
  kubelet: 'Kubelet',
  runtime: 'Container runtime',
  writers: 'Other programs that write limits or kill processes',
  nodeqos: 'nodeqos itself',
} as const;

/** The result of one check. `ok` needs no action. */
export interface DoctorCheck {
  readonly id: string;
  readonly group: keyof typeof CHECK_GROUPS;
  readonly title: string;
  readonly state: CheckState;
  /** The finding, as a sentence fragment. */
  readonly found: string;
  /** Why it matters; null if it has no consequence. */
  readonly consequence: string | null;
  /** The fix; null if none is needed. */
  readonly remedy: string | null;
  /** The single findings, if `found` only counts them. */
  readonly details?: readonly string[];
  /** Set if the check cannot be made from here. Its state is then `not-known`, but it has found no problem. */
  readonly isSkipped?: true;
}

/** A check before it is reported. */
export interface EvaluatedCheck extends DoctorCheck {
  /** It passed only because the settings do not need its subject. */
  readonly isNotNeeded?: true;
}

/** Identifies a check. */
export type Subject = Pick<DoctorCheck, 'id' | 'group' | 'title'>;

/** The consequence of a finding, and its fix. */
export interface CheckAdvice {
  readonly consequence: string;
  readonly remedy: string;
}

/** The advice for when the running agent reports a state or reason that this version does not know. */
export const NEWER_AGENT: CheckAdvice = {
  consequence: 'the agent is newer than this command, which cannot tell whether that needs your attention',
  remedy: "run doctor with the agent's own version of nodeqos",
};

/** A check that passed. */
export function ok(subject: Subject, found: string): DoctorCheck {
  return { ...subject, state: 'ok', found, consequence: null, remedy: null };
}

/** A check of something that the settings do not need. */
export function notNeeded(subject: Subject, because: string): EvaluatedCheck {
  return { ...ok(subject, `not needed: ${because}`), isNotNeeded: true };
}

/** A check that failed or was inconclusive. */
export function problem(
  subject: Subject,
  state: Exclude<CheckState, 'ok'>,
  found: string,
  { consequence, remedy }: CheckAdvice,
): DoctorCheck {
  return { ...subject, state, found, consequence, remedy };
}

/** A check that cannot be made with these inputs or permissions. */
export function skipped(subject: Subject, found: string, advice: CheckAdvice): DoctorCheck {
  return { ...problem(subject, 'not-known', found, advice), isSkipped: true };
}

/** A check that a capture or a directory cannot answer. */
export function onlyOnNode(
  subject: Subject,
  consequence: string,
  found = 'can only be checked on the node',
): DoctorCheck {
  return skipped(subject, found, { consequence, remedy: 'run nodeqos doctor on the node' });
}

/** A check that needs a live node with all of its processes visible. */
export function notObservable(subject: Subject, isHost: boolean, consequence: string): DoctorCheck {
  if (!isHost) return onlyOnNode(subject, consequence);
  return skipped(subject, 'the processes of the node are not visible from here', {
    consequence,
    remedy: 'run nodeqos doctor as root, in a container with the PIDs of the host (hostPID)',
  });
}

/** A feature of nodeqos, and whether it will work on the node. */
export interface DoctorFeature {
  readonly id: string;
  readonly title: string;
  readonly works: 'yes' | 'partly' | 'no';
  /** The reason, as a sentence fragment. */
  readonly because: string;
}

/** Identifies a feature. */
export type Feature = Pick<DoctorFeature, 'id' | 'title'>;

export function yes(feature: Feature, because: string): DoctorFeature {
  return { ...feature, works: 'yes', because };
}

export function partly(feature: Feature, because: string): DoctorFeature {
  return { ...feature, works: 'partly', because };
}

export function no(feature: Feature, because: string): DoctorFeature {
  return { ...feature, works: 'no', because };
}

/** The messages that differ between configuration files. */
export interface ConfigurationMessages {
  /** Advice for a missing file; omitted if the file is optional. */
  readonly absent?: CheckAdvice;
  /** The consequence of a rejected file. */
  readonly refused: string;
}

/** Reports how a configuration file loaded. An invalid one is a finding like any other. */
export function configurationCheck(
  subject: Subject,
  facts: ConfigurationFacts,
  messages: ConfigurationMessages,
): DoctorCheck {
  switch (facts.kind) {
    case 'valid':
      return acceptedCheck(subject, facts.file, facts.warnings);
    case 'absent':
      return messages.absent === undefined
        ? ok(subject, `${facts.place} does not exist: the defaults apply`)
        : problem(subject, 'warning', `${facts.place} is not there`, messages.absent);
    case 'refused': {
      const more = facts.more === 0 ? '' : ` (and ${facts.more} more)`;
      return problem(subject, 'missing', `${facts.message}${more}`, {
        consequence: messages.refused,
        remedy: 'fix the file; nodeqos check lists all errors',
      });
    }
    case 'unreadable':
      return problem(subject, 'missing', facts.message, {
        consequence: messages.refused,
        remedy: 'fix the path or its permissions',
      });
  }
}

function acceptedCheck(subject: Subject, file: string, warnings: readonly string[]): DoctorCheck {
  if (warnings.length === 0) return ok(subject, `${file} is valid`);
  return warningsCheck(subject, `${file} is accepted, with`, warnings);
}

/** A check that lists warnings about settings. Their number follows `opening`. */
export function warningsCheck(subject: Subject, opening: string, warnings: readonly string[]): DoctorCheck {
  const found = `${opening} ${counted(BigInt(warnings.length), 'warning', 'warnings')}`;
  const advice = {
    consequence: 'a setting probably does not do what was intended',
    remedy: `change it as the ${warnings.length === 1 ? 'warning says' : 'warnings say'}`,
  };
  return { ...problem(subject, 'warning', found, advice), details: warnings };
}
