import type { Architecture } from '../deb/architecture.ts';
import type { BundledLibrary } from '../deb/bundle.ts';

/** The SBOM's path in the image. Scanners recognise it by the extension `.cdx.json`. */
export const SBOM_PATH = 'usr/share/doc/nodeqos/sbom.cdx.json';

export interface SbomContents {
  readonly version: string;
  readonly architecture: Architecture;
  readonly nodeVersion: string;
  /** The libraries in the bundle, and the native addon. */
  readonly libraries: readonly Pick<BundledLibrary, 'name' | 'version' | 'license'>[];
  /** The version of each Debian package, by package name. */
  readonly debianPackages: ReadonlyMap<string, string>;
  readonly debianSuite: string;
}

/** The image's bill of materials in CycloneDX 1.5. It has no serial number and no time, so the image stays reproducible. */
export function sbomText(contents: SbomContents): string {
  const { version, architecture, nodeVersion, libraries, debianPackages, debianSuite } = contents;
  const ofDebian = [...debianPackages].map(([name, of]) => ({
    type: 'library',
    name,
    version: of,
    purl: `pkg:deb/debian/${encodeURIComponent(name)}@${encodeURIComponent(of)}?arch=${architecture}&distro=${debianSuite}`,
  }));
  const node = {
    type: 'application',
    name: 'node',
    version: nodeVersion,
    purl: `pkg:generic/node@${nodeVersion}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${nodeVersion}:*:*:*:*:*:*:*`,
    licenses: [{ expression: 'MIT' }],
  };
  const ofNpm = libraries.map(({ name, version: of, license }) => ({
    type: 'library',
    name,
    version: of,
    purl: `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(of)}`,
    licenses: [{ expression: license }],
  }));
  const document = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: {
      component: { type: 'container', name: 'nodeqos', version, licenses: [{ expression: 'Apache-2.0' }] },
    },
    components: [...ofDebian, node, ...ofNpm],
  };
  return `${JSON.stringify(document, undefined, 2)}\n`;
}
