import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { fileEntry, type LayerEntry, tarOf } from './layer.ts';

/** Layer compression: gzip for releases, none for testing. */
export const LAYER_COMPRESSIONS = ['gzip', 'none'] as const;
export type LayerCompression = (typeof LAYER_COMPRESSIONS)[number];

/** The subset of the OCI Image Format Specification v1.1 used here. */
export interface Image {
  /** The reference after import, such as `localhost/nodeqos:0.17.0`. */
  readonly name: string;
  readonly architecture: string;
  readonly epochSeconds: number;
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  readonly environment: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /** The history entry and files of each layer, lowest first. */
  readonly layers: readonly { readonly what: string; readonly entries: readonly LayerEntry[] }[];
}

interface Blob {
  readonly descriptor: { readonly mediaType: string; readonly digest: string; readonly size: number };
  readonly content: Uint8Array;
}

const LAYER_TYPE = {
  gzip: 'application/vnd.oci.image.layer.v1.tar+gzip',
  none: 'application/vnd.oci.image.layer.v1.tar',
} as const satisfies Record<LayerCompression, string>;

const INDEX_TYPE = 'application/vnd.oci.image.index.v1+json';
const TAG = 'org.opencontainers.image.ref.name';

/** An image packed into content-addressed blobs: its config, manifest and layers. */
export interface PackedImage extends Pick<Image, 'name' | 'epochSeconds'> {
  /** The manifest's descriptor, as listed in an image index. */
  readonly manifest: object;
  readonly blobs: readonly Blob[];
}

/** Packs an image into blobs reproducibly: the same image gives the same bytes. */
export async function packedImage(image: Image, compression: LayerCompression): Promise<PackedImage> {
  const created = new Date(image.epochSeconds * 1000).toISOString().replace('.000Z', 'Z');
  const layers: Blob[] = [];
  const unpackedDigests: string[] = [];
  for (const { entries } of image.layers) {
    const tar = await tarOf(entries, image.epochSeconds);
    unpackedDigests.push(digestOf(tar));
    layers.push(blobOf(LAYER_TYPE[compression], compression === 'gzip' ? gzipSync(tar) : tar));
  }
  const config = jsonBlob('application/vnd.oci.image.config.v1+json', {
    created,
    architecture: image.architecture,
    os: 'linux',
    config: {
      Env: image.environment,
      Entrypoint: image.entrypoint,
      Cmd: image.command,
      WorkingDir: '/',
      Labels: image.labels,
    },
    rootfs: { type: 'layers', diff_ids: unpackedDigests },
    history: image.layers.map(({ what }) => ({ created, created_by: what })),
  });
  const manifest = jsonBlob('application/vnd.oci.image.manifest.v1+json', {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.manifest.v1+json',
    config: config.descriptor,
    layers: layers.map(({ descriptor }) => descriptor),
    annotations: image.labels,
  });
  const { name, architecture, epochSeconds } = image;
  return {
    name,
    epochSeconds,
    manifest: { ...manifest.descriptor, platform: { architecture, os: 'linux' } },
    blobs: [config, manifest, ...layers],
  };
}

/** Turns a version into an image tag, replacing the characters that a tag does not allow. */
export function tagOf(version: string): string {
  return version.replaceAll(/[^\w.-]/g, '-');
}

/** The image as an archive of an image layout (`oci-layout`, `index.json`, `blobs/`), which containerd, podman and skopeo read. */
export async function archiveOfOne({
  name,
  epochSeconds,
  manifest,
  blobs,
}: PackedImage): Promise<Uint8Array> {
  // containerd uses the first, non-standard annotation; the second is only the tag.
  const annotations = { 'io.containerd.image.name': name, [TAG]: name.slice(name.lastIndexOf(':') + 1) };
  return await layoutArchive({ ...manifest, annotations }, blobs, epochSeconds);
}

/** Like `archiveOfOne`, for several architectures under one tag. `digest` identifies the index, from which a node picks its image. */
export async function archiveOfAll(
  images: readonly PackedImage[],
  tag: string,
): Promise<{ readonly archive: Uint8Array; readonly digest: string }> {
  const index = jsonBlob(INDEX_TYPE, indexOf(images.map(({ manifest }) => manifest)));
  const archive = await layoutArchive(
    { ...index.descriptor, annotations: { [TAG]: tag } },
    [index, ...images.flatMap(({ blobs }) => blobs)],
    Math.max(...images.map(({ epochSeconds }) => epochSeconds)),
  );
  return { archive, digest: index.descriptor.digest };
}

async function layoutArchive(top: object, blobs: readonly Blob[], epochSeconds: number): Promise<Uint8Array> {
  const byDigest = new Map(blobs.map(({ descriptor, content }) => [descriptor.digest, content]));
  const files = [
    fileEntry('oci-layout', JSON.stringify({ imageLayoutVersion: '1.0.0' })),
    fileEntry('index.json', JSON.stringify(indexOf([top]))),
    ...[...byDigest].map(([digest, content]) => fileEntry(`blobs/${digest.replace(':', '/')}`, content)),
  ];
  return await tarOf(files, epochSeconds);
}

function indexOf(manifests: readonly object[]): object {
  return { schemaVersion: 2, mediaType: INDEX_TYPE, manifests };
}

function jsonBlob(mediaType: string, value: object): Blob {
  return blobOf(mediaType, Buffer.from(JSON.stringify(value)));
}

function blobOf(mediaType: string, content: Uint8Array): Blob {
  return { descriptor: { mediaType, digest: digestOf(content), size: content.length }, content };
}

function digestOf(content: Uint8Array): string {
  return `sha256:${createHash('sha256').update(content).digest('hex')}`;
}
