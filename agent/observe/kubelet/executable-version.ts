import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';

const CHUNK_BYTES = 256 * 1024;
const MAX_VERSION_BYTES = 96;

/**
 * The minor release of a kubelet binary, without running it. The linker stores the version as a NUL-terminated string, once
 * for client-go and once for component-base. Other Go strings, such as the versions of dependencies, have no terminator.
 */
export function executableMinor(path: string): number | undefined {
  try {
    const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      return scanForMinor(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return undefined;
  }
}

function scanForMinor(descriptor: number): number | undefined {
  const { size } = fstatSync(descriptor);
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES + MAX_VERSION_BYTES);
  const seen = new Set<string>();
  for (let offset = 0; offset < size; offset += CHUNK_BYTES) {
    const chunk = buffer.subarray(0, readSync(descriptor, buffer, 0, buffer.length, offset));
    for (let at = chunk.indexOf('v1.'); at !== -1 && at < CHUNK_BYTES; at = chunk.indexOf('v1.', at + 1)) {
      const [version, minor] =
        /^v1\.([0-9]{2})\.[0-9][\w.+-]*\0/.exec(chunk.toString('latin1', at, at + MAX_VERSION_BYTES)) ?? [];
      if (version === undefined) continue;
      if (seen.has(version)) return Number(minor);
      seen.add(version);
    }
  }
  return undefined;
}
