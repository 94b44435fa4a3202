import { failed } from '../../../cgroup/disk/mount.ts';
import { writeReclaim } from '../../../cgroup/disk/reclaim-file.ts';
import { hasLadder, type ReliefSettings } from '../../../config/nodeqos/relief.ts';
import { WriteQueue } from '../../act/relief/write-queue.ts';
import { ladderInForce } from '../../decide/relief/ladder.ts';
import { ReliefReader } from '../../observe/relief/relief-reader.ts';
import type { EventReporter } from '../../run/event-reporter.ts';
import { Relief } from '../../run/relief/relief.ts';
import type { AgentEnvironment, AgentInputs } from './setup.ts';
import type { NodeWriteAccess } from './write-access.ts';

export interface ReliefParts {
  readonly env: AgentEnvironment;
  readonly current: { readonly inputs: AgentInputs };
  readonly access: NodeWriteAccess;
  readonly reporter: EventReporter;
}

const NEEDS_CGROUP_STATS =
  'the ladder is disabled, since a summary is too old to show what reclaim gains; use stats.source: cgroup';

/** Gives `existing` the settings in force, or builds the ladder and the stuck detector on this node. */
export async function configureRelief(existing: Relief | undefined, parts: ReliefParts): Promise<Relief> {
  const { settings, node, resolvedMode } = parts.current.inputs;
  const { reclaim, stuckContainers: stuck } = settings;
  const isFromTree = node.stats.kind === 'cgroup';
  await parts.reporter.trouble('reclaim', hasLadder(reclaim) && !isFromTree ? NEEDS_CGROUP_STATS : undefined);
  const inForce: ReliefSettings = {
    // A single tick cannot wait for a result.
    reclaim: ladderInForce(reclaim, isFromTree && !parts.env.question.once ? resolvedMode.evictions : 'off'),
    stuckContainers: { ...stuck, mode: stuck.mode === 'enforce' ? settings.mode : stuck.mode },
  };
  existing?.use(inForce);
  return existing ?? createRelief(parts, inForce);
}

function createRelief({ env, current, access, reporter }: ReliefParts, settings: ReliefSettings): Relief {
  return new Relief(
    {
      clock: env.clock,
      reporter,
      reader: new ReliefReader(env.root.cgroups, () => current.inputs.node.layout),
      pageSizeBytes: current.inputs.node.machine.pageSizeBytes,
      queue: new WriteQueue(),
      limits: () => access.limits,
      reclaim: async (place, bytes) =>
        access.mount === undefined
          ? failed('ENODEV', 'the cgroup mount is unavailable')
          : await writeReclaim(access.mount, place, bytes),
    },
    settings,
  );
}
