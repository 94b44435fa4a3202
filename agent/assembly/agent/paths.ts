import { isInCgroupFilesystem } from '../../../cgroup/disk/directories.ts';
import { parseListen } from '../../../config/nodeqos/listen-address.ts';
import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import { EXIT, Failure } from '../../exit.ts';
import { type RunQuestion } from '../../inputs/question.ts';
import type { WritablePaths } from '../limits/write-session.ts';

/** A file or directory that `run` creates, and the setting that names it. */
interface MadePlace {
  readonly path: string;
  /** Set if the path came from the command line; otherwise it came from `key` in nodeqos.yaml. */
  readonly option?: string;
  readonly key: string;
}

/**
 * Rejects paths inside the cgroup filesystem, where a new directory would be a new cgroup. Throws Failure: 64 for a path
 * from the command line, 78 for one from nodeqos.yaml, whose display name is `file`. Creates nothing.
 */
export function refusePlacesAmongCgroups(
  settings: NodeQosSettings,
  question: RunQuestion,
  { cgroupMountPath, stateFolder }: WritablePaths,
  file: string | undefined,
): void {
  for (const { path, option, key } of placesOf(settings, question, stateFolder)) {
    if (!isInCgroupFilesystem(path, cgroupMountPath)) continue;
    const why = `lies among cgroups (the mount is ${cgroupMountPath}), where a new folder is a new cgroup; name a place outside of the mount`;
    if (option !== undefined) throw new Failure(EXIT.usage, `${option} ${path} ${why}`);
    throw new Failure(
      EXIT.badConfiguration,
      `${file === undefined ? '' : `${file}: `}${key}: ${path} ${why}`,
    );
  }
}

function placesOf(
  { audit, listen }: NodeQosSettings,
  question: RunQuestion,
  stateFolder: string,
): readonly MadePlace[] {
  const address = parseListen(listen);
  const socket = address.ok && address.value.kind === 'unix' ? address.value.path : undefined;
  const ownAudit = audit.file === undefined ? 'audit.jsonl' : undefined;
  return [
    { path: stateFolder, key: 'stateDir' },
    // A file in the state directory may be a symlink to anywhere.
    ...[ownAudit, 'trace.jsonl'].flatMap((name) =>
      name === undefined ? [] : [{ path: `${stateFolder}/${name}`, key: 'stateDir' }],
    ),
    ...(audit.file === undefined
      ? []
      : [{ path: audit.file, key: 'audit.file', ...named('--audit-log', question.auditLog) }]),
    ...(socket === undefined ? [] : [{ path: socket, key: 'listen', ...named('--listen', question.listen) }]),
  ];
}

function named(option: string, given: string | undefined): { readonly option?: string } {
  return given === undefined ? {} : { option };
}
