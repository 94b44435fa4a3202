import { renameSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type BuildRequest, runBuild } from '../build-command.ts';
import type { Architecture } from '../deb/architecture.ts';
import { packageVersion } from '../deb/version.ts';
import { nodeqosImage } from './nodeqos-image.ts';
import {
  archiveOfAll,
  archiveOfOne,
  LAYER_COMPRESSIONS,
  type LayerCompression,
  type PackedImage,
  packedImage,
  tagOf,
} from './oci.ts';
import { lacksSkopeo, push, pushTarget } from './push.ts';

const HELP = `npm run image -- [options]

Builds dist/nodeqos-VERSION-ARCH.oci.tar, the image localhost/nodeqos:VERSION, and beside it its SBOM, which the image holds too.
Requires apt-get with a Debian mirror.

  --push REPOSITORY[:TAG] also pushes the architectures under one tag, by default VERSION; requires skopeo
  --arch amd64|arm64|all  target architecture [default: amd64, or all with --push]
  --compression gzip|none none is quick to build and to import [default: gzip]
  --version V             a Debian version without epoch and revision, instead of the one in package.json
  --out DIR               output directory [default: dist]
`;

type Request = BuildRequest<LayerCompression>;

/** `npm run image`: see runBuild. */
export async function main(argv: readonly string[]): Promise<number> {
  const built: PackedImage[] = [];
  const build = async (architecture: Architecture, request: Request): Promise<string> => {
    const { sbom, ...image } = nodeqosImage(architecture, request.version ?? packageVersion());
    const packed = await packedImage(image, request.compression);
    built.push(packed);
    write(request, `-${architecture}.cdx.json`, sbom);
    return write(request, `-${architecture}.oci.tar`, await archiveOfOne(packed));
  };
  const pusher = (text: string): ((request: Request) => Promise<number>) | string => {
    const target = pushTarget(text);
    if (typeof target === 'string') return target;
    if (lacksSkopeo()) return '--push needs skopeo, which Debian has as a package of that name';
    return async (request) => {
      const tag = target.tag ?? tagOf(request.version ?? packageVersion());
      const { archive, digest } = await archiveOfAll(built, tag);
      const path = write(request, '.oci.tar', archive);
      if (!push(path, `${target.repository}:${tag}`)) {
        process.stderr.write(
          `${path} was not pushed; if the registry asks for credentials, use skopeo login\n`,
        );
        return 69;
      }
      const values = `image.repository=${target.repository},image.digest=${digest}`;
      process.stdout.write(`Pushed ${target.repository}:${tag}. For the chart:\n  --set ${values}\n`);
      return 0;
    };
  };
  return await runBuild({ name: 'image', help: HELP, compressions: LAYER_COMPRESSIONS, build, pusher }, argv);
}

/** Writes a file atomically, and returns its path. */
function write({ out, version }: Request, ending: string, content: string | Uint8Array): string {
  const path = resolve(out, `nodeqos-${version ?? packageVersion()}${ending}`);
  const unfinished = `${path}.${process.pid}`;
  writeFileSync(unfinished, content);
  renameSync(unfinished, path);
  return path;
}
