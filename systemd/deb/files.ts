import { readdirSync, readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { bashCompletion } from '#agent/tools/completion/bash.ts';
import { fishCompletion } from '#agent/tools/completion/fish.ts';
import { zshCompletion } from '#agent/tools/completion/zsh.ts';
import { COMMAND_TREE } from '../command-tree.ts';
import { manPages } from '../man/pages.ts';
import type { ManPageEdition } from '../man/roff.ts';
import type { BundledLibrary } from './bundle.ts';
import { copyrightText, NODE_NOTICES } from './copyright.ts';
import { dataFile, type PackagedFile, programFile } from './packaged-file.ts';
import type { NodeRuntime } from './runtime.ts';

const DOCUMENTATION = 'usr/share/doc/nodeqos';

/** Install locations by source directory and extension. */
const INSTALL_LOCATIONS: readonly { readonly from: string; readonly ending: string; readonly to: string }[] =
  [
    { from: 'systemd', ending: '.service', to: 'usr/lib/systemd/system' },
    { from: 'systemd', ending: '.slice', to: 'usr/lib/systemd/system' },
    { from: 'systemd', ending: '.sysusers', to: 'usr/lib/sysusers.d' },
    { from: 'systemd/polkit', ending: '.rules', to: 'usr/share/polkit-1/rules.d' },
    { from: 'systemd/drop-ins', ending: '.conf', to: 'usr/share/nodeqos/drop-ins' },
    // The drop-ins are also installed in their original location, which dpkg excludes on minimal systems.
    { from: 'systemd/drop-ins', ending: '.conf', to: `${DOCUMENTATION}/examples` },
  ];

/** The files installed verbatim from the sources. */
export function verbatimFiles(): readonly PackagedFile[] {
  return [
    programFile('usr/bin/nodeqos', readFileSync('systemd/deb/launcher.sh')),
    dataFile('etc/nodeqos/nodeqos.yaml', readFileSync('config/nodeqos/nodeqos.yaml')),
    dataFile('usr/share/nodeqos/nodeqos.schema.json', readFileSync('config/nodeqos/nodeqos.schema.json')),
    ...INSTALL_LOCATIONS.flatMap(({ from, ending, to }) =>
      namesIn(from)
        .filter((name) => name.endsWith(ending))
        .map((name) => dataFile(`${to}/${installedName(name)}`, readFileSync(`${from}/${name}`))),
    ),
  ];
}

/** The bundle without its shebang, since the launcher runs it. */
export function programFiles(bundle: ReadonlyMap<string, string>): readonly PackagedFile[] {
  return [...bundle].map(([name, text]) => dataFile(`usr/lib/nodeqos/${name}`, text.replace(/^#!.*\n/, '')));
}

/** Completions for the shells, each where its shell looks for it. */
export function completionFiles(): readonly PackagedFile[] {
  return [
    dataFile('usr/share/bash-completion/completions/nodeqos', bashCompletion(COMMAND_TREE)),
    dataFile('usr/share/zsh/vendor-completions/_nodeqos', zshCompletion(COMMAND_TREE)),
    dataFile('usr/share/fish/vendor_completions.d/nodeqos.fish', fishCompletion(COMMAND_TREE)),
  ];
}

/** The compressed man pages, at the paths where man(1) looks for them. */
export function manFiles(edition: ManPageEdition): readonly PackagedFile[] {
  return manPages(edition).map(({ name, section, text }) =>
    dataFile(`usr/share/man/man${section}/${name}.${section}.gz`, compressed(text)),
  );
}

/** The documentation that Debian requires in every package. */
export function documentationFiles(
  changelog: string,
  node: NodeRuntime,
  libraries: readonly BundledLibrary[],
): readonly PackagedFile[] {
  return [
    dataFile(`${DOCUMENTATION}/changelog.gz`, compressed(changelog)),
    dataFile(`${DOCUMENTATION}/copyright`, copyrightText(node.version, libraries)),
    dataFile(NODE_NOTICES, compressed(node.license)),
    dataFile('usr/share/lintian/overrides/nodeqos', readFileSync('systemd/deb/lintian-overrides')),
  ];
}

/** Compresses like gzip -9n: without a file name or timestamp, so that the same text gives the same bytes. */
function compressed(text: string): Uint8Array {
  return gzipSync(text, { level: 9 });
}

function installedName(name: string): string {
  return name.endsWith('.sysusers') ? `${name.slice(0, -'.sysusers'.length)}.conf` : name;
}

/** Sorted file names; empty if the directory is missing. */
function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory).toSorted();
  } catch {
    return [];
  }
}
