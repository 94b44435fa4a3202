/** The parsed value of `--pods` or `pods.source`. */
export type PodSourceName =
  | { readonly kind: 'auto' }
  | { readonly kind: 'api' }
  | { readonly kind: 'file' | 'dir'; readonly path: string }
  | { readonly kind: 'kubelet'; readonly url: string }
  | { readonly kind: 'cri' | 'pods-api'; readonly socket: string };

/**
 * Parses `auto`, `api`, `kubelet:URL`, `pods-api:SOCKET`, `cri:SOCKET`, `dir:PATH` or `file:PATH`. Anything else is a path. The part
 * after the colon may be empty.
 */
export function parseSourceName(name: string): PodSourceName {
  if (name === 'auto' || name === 'api') return { kind: name };
  const [, scheme, rest] = /^(file|dir|kubelet|pods-api|cri):(.*)$/s.exec(name) ?? [];
  if (rest === undefined) return { kind: 'file', path: name };
  if (scheme === 'kubelet') return { kind: 'kubelet', url: rest };
  if (scheme === 'cri' || scheme === 'pods-api') return { kind: scheme, socket: rest };
  return { kind: scheme === 'dir' ? 'dir' : 'file', path: rest };
}

/** Whether a file has one of the extensions that kubectl reads from a directory. */
export function isManifestName(name: string): boolean {
  return /\.(?:json|ya?ml)$/i.test(name);
}

/** Whether a source is queried over a connection and not read from files. */
export function isRemote(name: PodSourceName): boolean {
  return name.kind === 'api' || name.kind === 'kubelet' || name.kind === 'pods-api' || name.kind === 'cri';
}
