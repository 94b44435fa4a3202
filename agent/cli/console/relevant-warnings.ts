import type { Io } from '#agent/io.ts';
import type { Subject } from '#cgroup/warning.ts';

/** An Io that leaves out the warnings about any other subject. A warning without a subject is always passed on. */
export function warningOnlyAbout(subjects: readonly Subject[], io: Io): Io {
  const relevant = new Set(subjects);
  const withheld = new Map<string, Subject>();
  return {
    ...io,
    out: io.out.bind(io),
    err: io.err.bind(io),
    warn: (message, subject) => {
      if (subject === undefined || relevant.has(subject)) io.warn(message);
      else withheld.set(message, subject);
    },
    alsoWarnAbout: (added) => {
      relevant.add(added);
      for (const [message, subject] of withheld) if (subject === added) io.warn(message);
    },
  };
}
