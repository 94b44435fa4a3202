import { counted } from '../../text/human.ts';
import type { ConfigurationFacts } from './facts.ts';

/** `missing`: a thing that is needed, or that would be of use, is not there. `not-known`: it could not be looked at. */
export type CheckState = 'ok' | 'warning' | 'missing' | 'not-known';

/** The groups, in the order in which they are told. */
export const CHECK_GROUPS = [
  'kernel',
  'cgroup',
  'pressure',
  'systemd',
  'kubelet',
  'runtime',
  'writers',
  'nodeqos',
] as const;

export type CheckGroup = (typeof CHECK_GROUPS)[number];

/** One thing that was looked at. Nothing has to be done about one that is `ok`. */
export interface DoctorCheck {
  readonly id: string;
  readonly group: CheckGroup;
  readonly title: string;
  readonly state: CheckState;
  /** What was found, as a part of a sentence. */
  readonly found: string;
  /** Why that matters; null where nothing follows. */
  readonly consequence: string | null;
  /** What to do; null where nothing has to be done. */
  readonly remedy: string | null;
}

/** What a check is about. */
export type Subject = Pick<DoctorCheck, 'id' | 'group' | 'title'>;

/** What follows from what was found, and what to do about it. */
export interface Advice {
  readonly consequence: string;
  readonly remedy: string;
}

/** A check of something that is as it should be. */
export function ok(subject: Subject, found: string): DoctorCheck {
  return { ...subject, state: 'ok', found, consequence: null, remedy: null };
}

/** A check of something that is not as it should be, or of which that is not known. */
export function problem(
  subject: Subject,
  state: Exclude<CheckState, 'ok'>,
  found: string,
  { consequence, remedy }: Advice,
): DoctorCheck {
  return { ...subject, state, found, consequence, remedy };
}

/** What only a running machine tells, and where it would be seen: on the node, or by who sees all of its processes. */
export function notObservable(isHost: boolean): Pick<DoctorCheck, 'found'> & { readonly remedy: string } {
  return isHost
    ? {
        found: 'the processes of the node are not seen from here',
        remedy: 'run the doctor as root, in a container with the PIDs of the host (hostPID)',
      }
    : { found: 'only the node itself tells', remedy: 'run the doctor on the node' };
}

/** Something that nodeqos does, and whether it will work on the node. */
export interface DoctorFeature {
  readonly id: string;
  readonly title: string;
  readonly works: 'yes' | 'partly' | 'no';
  /** The reason, as a part of a sentence. */
  readonly because: string;
}

/** What something that nodeqos does is called. */
export type Feature = Pick<DoctorFeature, 'id' | 'title'>;

export function yes(job: Feature, because: string): DoctorFeature {
  return { ...job, works: 'yes', because };
}

export function partly(job: Feature, because: string): DoctorFeature {
  return { ...job, works: 'partly', because };
}

export function no(job: Feature, because: string): DoctorFeature {
  return { ...job, works: 'no', because };
}

/** What to say of a configuration. */
export interface ConfigurationMessages {
  /** Where there is none; absent: that is as good as one. */
  readonly absent?: Advice;
  /** What follows from one that is refused. */
  readonly refused: string;
}

/** How a configuration was read: a broken one is a finding like any other. */
export function configurationCheck(
  subject: Subject,
  look: ConfigurationFacts,
  words: ConfigurationMessages,
): DoctorCheck {
  switch (look.kind) {
    case 'valid':
      return look.warnings === 0
        ? ok(subject, `${look.file} is good`)
        : problem(subject, 'warning', `${look.file} is taken, with ${warnings(look.warnings)}`, {
            consequence: 'something in it is surely not meant as it is read',
            remedy: 'nodeqos check says what, with line and column',
          });
    case 'absent':
      return words.absent === undefined
        ? ok(subject, `${look.place} is not there: the defaults count`)
        : problem(subject, 'warning', `${look.place} is not there`, words.absent);
    case 'refused': {
      const more = look.more === 0 ? '' : ` (and ${look.more} more)`;
      return problem(subject, 'missing', `${look.message}${more}`, {
        consequence: words.refused,
        remedy: 'mend the file; nodeqos check lists all that is wrong with it',
      });
    }
    case 'unreadable':
      return problem(subject, 'missing', look.message, {
        consequence: words.refused,
        remedy: 'mend the path or its permissions',
      });
  }
}

function warnings(count: number): string {
  return counted(BigInt(count), 'warning', 'warnings');
}
