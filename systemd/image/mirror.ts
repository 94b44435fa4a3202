import { execFileSync } from 'node:child_process';

const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

/** A sources.list line for a Debian suite, using this machine's mirror. Throws if apt has no Debian mirror. */
export function debianSource(suite: string): string {
  const found = /^(\S+) Debian$/m.exec(targets()) ?? /^(\S+\/debian\/?) /m.exec(targets());
  if (found?.[1] === undefined)
    throw new Error('apt-get knows no mirror of Debian; give it one in its sources');
  return sourceLine(found[1], suite);
}

/** The line for a suite's security updates; empty if this machine has no such mirror. */
export function securitySource(suite: string): readonly string[] {
  const [, mirror] = /^(\S+) Debian-Security$/m.exec(targets()) ?? [];
  return mirror === undefined ? [] : [sourceLine(mirror, `${suite}-security`)];
}

function sourceLine(mirror: string, suite: string): string {
  return `deb [signed-by=${KEYRING}] ${mirror} ${suite} main`;
}

/** Lists apt's sources as lines of `SITE LABEL`. The labels are missing until the machine has fetched its package lists. */
function targets(): string {
  try {
    return execFileSync('apt-get', ['indextargets', '--format', '$(SITE) $(LABEL)'], { encoding: 'utf8' });
  } catch {
    throw new Error('there is no apt-get to fetch packages of Debian with');
  }
}
