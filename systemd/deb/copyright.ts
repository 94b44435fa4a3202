import { readFileSync } from 'node:fs';
import type { BundledLibrary } from './bundle.ts';

const APACHE = '/usr/share/common-licenses/Apache-2.0';
/** The licences of Node.js and its dependencies. They take 150 KB, so they get a file of their own. */
export const NODE_NOTICES = 'usr/share/doc/nodeqos/nodejs-notices.gz';

/**
 * The copyright file (Debian policy 12.5) for nodeqos and every bundled library. Throws if a library's terms are unknown.
 */
export function copyrightText(nodeVersion: string, libraries: readonly BundledLibrary[]): string {
  return [
    'nodeqos',
    '',
    'Copyright (c) 2026 the nodeqos authors',
    '',
    `Licensed under the Apache License, Version 2.0, which on Debian is in ${APACHE}.`,
    '',
    `The package holds Node.js ${nodeVersion}, copyright Node.js contributors, in /usr/lib/nodeqos/node. Its licence, and those`,
    `of all that is part of it, are in /${NODE_NOTICES}.`,
    '',
    'It holds these libraries, as part of /usr/lib/nodeqos/nodeqos.mjs, of the files in /usr/lib/nodeqos/nodeqos-chunks and',
    'below /usr/lib/nodeqos/node_modules:',
    '',
    ...libraryNotices(libraries, APACHE),
  ].join('\n');
}

/** The lines with each library's terms. `apacheText` says where the reader finds the Apache License. */
export function libraryNotices(libraries: readonly BundledLibrary[], apacheText: string): readonly string[] {
  return libraries.flatMap((library) => [
    '-'.repeat(78),
    `${library.name} ${library.version} (${library.license})`,
    '',
    ...terms(library, apacheText),
    '',
  ]);
}

function terms({ name, license, text, author }: BundledLibrary, apacheText: string): readonly string[] {
  if (license === 'Apache-2.0') {
    return [
      `Copyright ${author ?? `the authors of ${name}`}`,
      '',
      `Licensed under the Apache License, Version 2.0; see ${apacheText}.`,
    ];
  }
  if (text === undefined && license === 'MIT') {
    return [`Copyright (c) ${author ?? `the authors of ${name}`}`, '', mitText()];
  }
  if (text === undefined) throw new Error(`${name}: its licence is ${license}, and there is no text of it`);
  return [text.replaceAll('\r', '').trim()];
}

/** The standard text, for libraries that declare MIT but ship no licence file. */
function mitText(): string {
  return readFileSync('systemd/deb/mit-terms', 'utf8').trim();
}
