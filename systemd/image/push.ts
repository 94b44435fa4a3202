import { spawnSync } from 'node:child_process';

/**
 * Matches HOST/PATH[:TAG], where the host is localhost or has a dot or a port. The host is required, since skopeo would otherwise
 * push to Docker Hub.
 */
const TARGET =
  /^((?:localhost|[\w-]+(?:\.[\w-]+)+|[\w-]+(?=:))(?::\d+)?(?:\/[a-z0-9][a-z0-9._-]*)+)(?::(\w[\w.-]*))?$/;

export interface PushTarget {
  readonly repository: string;
  readonly tag: string | undefined;
}

/** The target of `--push`, or an error message. */
export function pushTarget(text: string): PushTarget | string {
  const [, repository, tag] = TARGET.exec(text) ?? [];
  return repository === undefined
    ? `--push ${text}: give a repository with its registry, such as registry.example/tools/nodeqos, and perhaps a tag`
    : { repository, tag };
}

export function lacksSkopeo(): boolean {
  return spawnSync('skopeo', ['--version']).error !== undefined;
}

/** Pushes an archive unchanged, so that it keeps its digest in the registry. Returns false on failure; skopeo prints the reason. */
export function push(archive: string, reference: string): boolean {
  const args = ['copy', '--all', '--preserve-digests', `oci-archive:${archive}`, `docker://${reference}`];
  return spawnSync('skopeo', args, { stdio: ['ignore', 'inherit', 'inherit'] }).status === 0;
}
