import { currentEvictionMode, evictionRules } from './setup.ts';

/** A kubelet that starts or stops is noticed within this time. One check costs a few milliseconds. */
const LOOK_EVERY_MS = 30_000;

interface ModeCheckDependencies {
  readonly parts: AgentEnvironment;
  readonly inForce: { run: AgentInputs };
  readonly agent: Agent;
  readonly hold: NodeWriteAccess;
}

/**
 * Periodically checks whether a kubelet has started or stopped, and updates the eviction mode: an agent that started alone must
 * not evict a second victim alongside a kubelet that started later.
 */
export function evictionModeCheck({ parts, inForce, agent, hold }: ModeCheckDependencies): () => void {
  let lookedAtMs = parts.clock.nowMs();
  return () => {
    const nowMs = parts.clock.nowMs();
    const { run } = inForce;
    const { from } = run.pods.list.look(nowMs);
    // The pod source determines the evictor, so a new source is handled at once.
    const isOfAnother = from !== undefined && from !== run.standing.podSource;
    if (nowMs - lookedAtMs < LOOK_EVERY_MS && !isOfAnother) return;
    lookedAtMs = nowMs;
    const standing = currentEvictionMode(run, parts);
    inForce.run = { ...run, standing };
    const { setup } = agent;
    const isSame =
      standing.evictor === run.standing.evictor &&
      standing.fallbacks.join() === run.standing.fallbacks.join() &&
      standing.evictions === setup.eviction.evictions &&
      standing.because === setup.evictionsBecause &&
      (setup.eviction.taints === undefined || setup.eviction.taints.because === standing.taints.because);
    if (isSame) return;
    const eviction = evictionRules(run, parts, hold, standing);
    agent.use({ ...setup, eviction, evictionsBecause: standing.because });
  };
}
