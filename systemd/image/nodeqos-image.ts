import { readFileSync } from 'node:fs';
import { type Architecture, NODE_ARCHITECTURE } from '../deb/architecture.ts';
import { builtBundle, bundledLibraries, libraryAt } from '../deb/bundle.ts';
import { copyrightText, NODE_NOTICES } from '../deb/copyright.ts';
import { documentationFiles } from '../deb/files.ts';
import type { PackagedFile } from '../deb/packaged-file.ts';
import { nodeRuntime, runtimeFiles } from '../deb/runtime.ts';
import { newestEntry } from '../deb/version.ts';
import { debianFiles, SUITE } from './debian.ts';
import { directoryEntry, fileEntry, type LayerEntry, linkEntry } from './layer.ts';
import { type Image, tagOf } from './oci.ts';
import { SBOM_PATH, sbomText } from './sbom.ts';

const PROGRAM = 'usr/lib/nodeqos';

/** Minimal user, group and host name resolution (nsswitch.conf(5)). */
const SYSTEM_FILES: Readonly<Record<string, string>> = {
  'etc/passwd': 'root:x:0:0:root:/:/usr/sbin/nologin\nnobody:x:65534:65534:nobody:/:/usr/sbin/nologin\n',
  'etc/group': 'root:x:0:\nnogroup:x:65534:\n',
  'etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\n',
};

/** Mount points for the runtime and for the manifests' host volumes. */
const DIRECTORIES = ['dev', 'etc/nodeqos/nodeqos.yaml.d', 'host', 'proc', 'run', 'sys', 'var/lib/nodeqos'];

/**
 * The image in three layers: Debian's libraries, Node.js with the native addon, and the program, so that a new version
 * changes only a small layer. It has no shell or package manager.
 */
export function nodeqosImage(architecture: Architecture, version: string): Image & { readonly sbom: string } {
  const { epochSeconds } = newestEntry(readFileSync('systemd/deb/changelog', 'utf8'));
  const debian = debianFiles(architecture);
  const node = nodeRuntime(architecture);
  const { files: bundle, meta } = builtBundle(version);
  const koffi = libraryAt('node_modules/koffi');
  const libraries = [...bundledLibraries(meta), koffi];
  const base = [...debian.packages].map(([name, of]) => `${name} ${of}`).join(', ');
  const sbom = sbomText({
    version,
    architecture,
    nodeVersion: node.version,
    libraries: [...libraries, { ...koffi, name: `@koromix/koffi-linux-${NODE_ARCHITECTURE[architecture]}` }],
    debianPackages: debian.packages,
    debianSuite: SUITE,
  });
  return {
    sbom,
    name: `localhost/nodeqos:${tagOf(version)}`,
    architecture,
    epochSeconds,
    entrypoint: ['/usr/bin/nodeqos'],
    command: ['run'],
    environment: ['PATH=/usr/bin'],
    labels: {
      'org.opencontainers.image.title': 'nodeqos',
      'org.opencontainers.image.description':
        'Memory QoS and node-pressure eviction for nodes with cgroup v2',
      'org.opencontainers.image.version': version,
      'org.opencontainers.image.licenses': 'Apache-2.0',
      'dev.nodeqos.image.debian': base,
      'dev.nodeqos.image.node': node.version,
    },
    layers: [
      {
        what: `of Debian: ${base}`,
        entries: [
          ...debian.entries,
          ...Object.entries(SYSTEM_FILES).map(([path, text]) => fileEntry(path, text)),
          ...DIRECTORIES.map((path) => directoryEntry(path)),
          directoryEntry('tmp', 0o1777),
        ],
      },
      {
        what: `Node.js ${node.version}`,
        entries: [
          ...runtimeFiles(architecture, node).map(entryOf),
          ...documentationFiles('', node, libraries)
            .filter(({ path }) => path === NODE_NOTICES)
            .map(entryOf),
        ],
      },
      {
        what: `nodeqos ${version}`,
        entries: [
          ...programEntries(bundle),
          fileEntry('etc/nodeqos/nodeqos.yaml', readFileSync('config/nodeqos/nodeqos.yaml')),
          fileEntry('usr/share/doc/nodeqos/copyright', copyrightText(node.version, libraries)),
          fileEntry(SBOM_PATH, sbom),
        ],
      },
    ],
  };
}

/** The program's files. The image has no shell for the package's launcher, so the entry's shebang points at the bundled Node.js. */
function programEntries(bundle: ReadonlyMap<string, string>): readonly LayerEntry[] {
  const files = [...bundle].map(([name, text]) => {
    const isEntry = text.startsWith('#!');
    const runnable = text.replace(/^#!.*\n/, `#!/${PROGRAM}/node\n`);
    return fileEntry(`${PROGRAM}/${name}`, runnable, isEntry ? 0o755 : 0o644);
  });
  return [...files, linkEntry('usr/bin/nodeqos', `../lib/nodeqos/nodeqos.mjs`)];
}

function entryOf({ path, mode, content }: PackagedFile): LayerEntry {
  const isCopied = typeof content === 'object' && 'copyOf' in content;
  return fileEntry(path, isCopied ? readFileSync(content.copyOf) : content, mode);
}
