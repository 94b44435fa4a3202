import { readJournalFile } from '../../../cgroup/disk/journal-file.ts';
import { failed } from '../../../cgroup/disk/mount.ts';
import { writeReclaim } from '../../../cgroup/disk/reclaim-file.ts';
import { pruneJournal } from '../../../cgroup/write/journal.ts';
import { throttleRecords } from '../../../cgroup/write/temporary.ts';
import { hasLadder } from '../../../config/nodeqos/mitigation-settings.ts';
import { ladderInForce } from '../../mitigation/ladder.rules.ts';
import { type MitigationRules, Mitigations } from '../../mitigation/mitigations.ts';
import { MitigationReader } from '../../mitigation/reader.ts';
import { WriteQueue } from '../../mitigation/write-queue.ts';
import type { EventReporter } from '../../run/event-reporter.ts';
import { counted } from '../../text/human.ts';
import { writablePaths } from '../limits/write-session.ts';
import type { AgentEnvironment, AgentInputs } from './setup.ts';
import type { NodeWriteAccess } from './write-access.ts';

interface MitigationParts {
  readonly env: AgentEnvironment;
  readonly current: { readonly inputs: AgentInputs };
  readonly access: NodeWriteAccess;
  readonly reporter: EventReporter;
}

const NEEDS_CGROUP_STATS =
  'the ladder is disabled, since a summary is too old to show what reclaim gains; use stats.source: cgroup';

/** Builds the ladder and the stuck detector on this node. */
export function createMitigations({ env, current, access, reporter }: MitigationParts): Mitigations {
  const { pageSizeBytes, memoryLocalEvents } = current.inputs.node.machine;
  return new Mitigations(
    {
      clock: env.clock,
      reporter,
      reader: new MitigationReader(env.root.cgroups, () => current.inputs.node.layout, memoryLocalEvents),
      pageSizeBytes,
      queue: new WriteQueue(),
      limits: () => access.limits,
      reclaim: async (place, bytes) =>
        access.mount === undefined
          ? failed('ENODEV', 'the cgroup mount is unavailable')
          : await writeReclaim(access.mount, place, bytes),
    },
    mitigationRules(current.inputs, env),
  );
}

/** Returns the step before each tick that gives `mitigations` the settings in force. */
export function mitigationUpdate(
  parts: MitigationParts & { readonly mitigations: Mitigations },
): () => Promise<void> {
  let seen: AgentInputs | undefined;
  return async () => {
    const { inputs } = parts.current;
    if (inputs === seen) return;
    // Under `protect`, a reload to dry-run lifts them.
    const mayHaveThrottles =
      seen === undefined || (seen.settings.mode === 'enforce' && seen.settings.profile !== 'protect');
    if (inputs.settings.mode === 'dry-run' && mayHaveThrottles) warnOfThrottles(inputs, parts.env);
    seen = inputs;
    const isLadderBlind = hasLadder(inputs.settings.reclaim) && inputs.node.stats.kind !== 'cgroup';
    await parts.reporter.trouble('reclaim', isLadderBlind ? NEEDS_CGROUP_STATS : undefined);
    parts.mitigations.use(mitigationRules(inputs, parts.env));
  };
}

/** An earlier run or `apply` may have left values of memory.high, which dry-run cannot raise. */
function warnOfThrottles({ settings, node }: AgentInputs, { root, io }: AgentEnvironment): void {
  const read = readJournalFile(writablePaths(root, settings.stateDir).stateDirectory);
  if (read.kind !== 'read') return;
  const live = pruneJournal(read.reading.journal, node.machine.bootId ?? null, (cgroup) =>
    root.cgroups.inodeOf(cgroup),
  );
  const inForce = throttleRecords(live).filter(({ restoreTo }) => restoreTo === undefined);
  if (inForce.length === 0) return;
  const count = counted(BigInt(inForce.length), 'container has', 'containers have');
  io.warn(
    `${count} a memory.high that nodeqos wrote earlier, and dry-run relieves none that stalls under it; enforce again, or stop the agent and run nodeqos reset`,
  );
}

function mitigationRules(
  { settings, node, resolvedMode }: AgentInputs,
  { params }: AgentEnvironment,
): MitigationRules {
  const { reclaim, stuckContainers, eviction } = settings;
  // A single tick cannot wait for a result.
  const canReclaim = node.stats.kind === 'cgroup' && !params.once;
  const isBesideKubelet =
    resolvedMode.kubelet !== undefined ||
    (eviction.actsByProfile === true ? resolvedMode.node.hasKubelet : eviction.alongsideKubelet === 'act');
  return {
    reclaim: ladderInForce(reclaim, canReclaim ? resolvedMode.evictions : 'off'),
    stuckContainers,
    mode: settings.mode,
    liftsThrottles: settings.profile === 'protect' && settings.mode === 'enforce',
    kubeletThresholds: isBesideKubelet ? node.kubelet.evictionThresholds : [],
  };
}
