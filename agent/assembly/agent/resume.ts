import { thawLeftBehind } from '../../act/eviction/terminate.ts';
import type { CgroupIdentity } from '../../ports.ts';
import type { Assembly } from './assembly.ts';

/**
 * Loads the evictions that an earlier run left pending, for run/eviction/resume.ts to continue. A run that was killed may
 * have left a pod frozen. It is thawed first, since a frozen pod neither terminates nor serves.
 */
export async function resumeEvictions({
  parts,
  pending,
  evictions,
  announcer,
  hold,
  agent,
}: Assembly): Promise<void> {
  const left = pending.read();
  evictions.adopt(left.pending, left.recent);
  await hold.ensure(agent.setup.mode);
  const lacks = left.trouble === undefined ? [] : [left.trouble];
  for (const { unfinished } of left.pending) {
    const place = unfinished?.place;
    if (place === undefined) continue;
    const { control } = hold;
    const lack =
      control === undefined ? stillFrozen(place, parts.root.cgroups) : await thawLeftBehind(control, place);
    if (lack !== undefined) lacks.push(lack);
  }
  await announcer.trouble('pending', lacks.length === 0 ? undefined : lacks.join('; '));
}

/** Dry-run thaws nothing, but warns. */
function stillFrozen(
  { cgroup, inode }: CgroupIdentity,
  tree: Assembly['parts']['root']['cgroups'],
): string | undefined {
  const frozen = tree.readFile(`${cgroup}/cgroup.freeze`);
  const isFrozen = tree.inodeOf(cgroup) === inode && frozen.kind === 'read' && frozen.text.trim() === '1';
  return isFrozen
    ? `${tree.nameOf(cgroup)} was left frozen by a run that was killed; write 0 to its cgroup.freeze, or run with --enforce`
    : undefined;
}
