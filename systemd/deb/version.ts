import { readFileSync } from 'node:fs';

/** An upstream version as defined in deb-version(7). The package has no epoch or revision, so neither is accepted. */
const VERSION = /^[0-9][0-9A-Za-z.+~]*$/;

/** Returns an error message for an invalid package version, or undefined for a valid one. */
export function versionError(version: string): string | undefined {
  return VERSION.test(version)
    ? undefined
    : `--version ${JSON.stringify(version)}: give a Debian version without epoch and revision, such as 1.2.3 or 1.3.0~rc1: a digit, then letters, digits and . + ~`;
}

/** The version in package.json. */
export function packageVersion(): string {
  return (JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }).version;
}

/** The newest entry of a Debian changelog (deb-changelog(5)). */
export interface ChangelogEntry {
  readonly version: string;
  /** Seconds since 1970: the time that every file of the package gets. */
  readonly epochSeconds: number;
  readonly maintainer: string;
}

/** Parses the newest entry. Throws if its header or trailer line violates deb-changelog(5). */
export function newestEntry(changelog: string): ChangelogEntry {
  const [, version] = /^nodeqos \(([^)]+)\) \S+; urgency=\S+$/m.exec(changelog) ?? [];
  const [, maintainer, date] = /^ -- (.+ <[^>]+>) {2}(.+)$/m.exec(changelog) ?? [];
  const epochMs = Date.parse(date ?? '');
  if (version === undefined || maintainer === undefined || Number.isNaN(epochMs)) {
    throw new Error('systemd/deb/changelog: the newest entry is not as deb-changelog(5) says');
  }
  return { version, epochSeconds: epochMs / 1000, maintainer };
}
