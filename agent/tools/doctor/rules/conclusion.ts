// The few lines with which the doctor's report begins.

import { reclaimsBelowMemoryLow } from '#agent/decide/memory-qos/lru-leak.ts';
import { protectionText } from '#agent/text/rereads.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { DoctorFeature } from './check.ts';
import { evictionsConclusion } from './eviction-features.ts';
import type { DoctorFacts } from './facts.ts';
import { hasNothingToReport, protectionObstacle, writesFeature } from './memory-qos-features.ts';
import { runningAgent } from './nodeqos-checks.ts';
import { unreadConfiguration } from './unread-settings.ts';

/** Each field is a text that follows its name. */
export interface DoctorConclusion {
  /** Whether Memory QoS can work on the node. */
  readonly memoryQos: string;
  /** Whether the kernel needs the agent to keep memory free. Absent if nodeqos cannot work on the node. */
  readonly kernel?: string;
  /** Why there is no report from an agent; absent if one is running. */
  readonly agent?: string;
  /** The agent's verdict, or how to turn protection on. */
  readonly protection?: string;
  /** Who evicts pods. Absent if that depends on settings that cannot be read, or if nodeqos cannot work on the node. */
  readonly evictions?: string;
}

/** `blocker` is the failed prerequisite, if any. */
export function doctorConclusion(facts: DoctorFacts, blocker: string | undefined): DoctorConclusion {
  const { outcome, policy } = facts.own;
  const verdict = outcome?.protection && protectionText(outcome.protection);
  const unread = unreadConfiguration(facts);
  if (unread !== undefined)
    return {
      memoryQos: `cannot be checked until ${unread} is fixed`,
      kernel: kernelText(facts),
      protection: verdict,
    };
  if (blocker !== undefined)
    return { memoryQos: `cannot work on this node; ${blocker}`, protection: verdict };
  const isOff =
    !policy.protects && (outcome?.protection === undefined || hasNothingToReport(outcome.protection));
  return {
    memoryQos: memoryQosText(facts, writesFeature(facts, blocker)),
    kernel: kernelText(facts),
    agent: missingAgentText(facts),
    protection: isOff ? `off; to turn it on, set ${recommendedSettings()}` : verdict,
    evictions: evictionsConclusion(facts),
  };
}

function memoryQosText(facts: DoctorFacts, writes: DoctorFeature): string {
  if (writes.works === 'no') return `can be planned for this node, but not written: ${writes.because}`;
  const { policy, lruLeak, outcome } = facts.own;
  const obstacle = policy.protects ? protectionObstacle(facts, writes) : undefined;
  if (obstacle?.works === 'no') return `cannot protect pods on this node: ${obstacle.because}`;
  const { state, hasUnknownRequests } = outcome?.protection ?? {};
  const caveats = [
    state === 'fails' && 'protection does not hold',
    state === 'not-in-force' && 'protection is not in force',
    hasUnknownRequests === true && 'Burstable pods are not protected',
    lruLeak !== undefined && 'protected pods lose page cache when the node is full',
    obstacle?.because ?? false,
    writes.works === 'partly' && writes.because,
  ].filter((caveat) => caveat !== false);
  return `can work on this node${caveats.length === 0 ? '' : `, but ${caveats.join('; also, ')}`}`;
}

function kernelText({ kernel: { lru, release }, own }: DoctorFacts): string {
  const linux = release === undefined ? 'Linux' : `Linux ${release}`;
  if (lru === undefined)
    return `${linux}; its LRU cannot be read, so it is not known whether the agent needs to keep memory free`;
  const kernel = `${linux} with the ${lru} LRU`;
  if (!reclaimsBelowMemoryLow({ lru, kernelRelease: release }))
    return `${kernel}, which does not need the agent to keep memory free`;
  const isKeptFree = own.agent?.mode === 'enforce' && own.outcome?.keepFree?.keptBytes !== undefined;
  const now = own.lruLeak === undefined ? '' : '; no memory is kept free here';
  return `${kernel}, which needs the agent to keep memory free${isKeptFree ? '; the agent does so' : now}`;
}

function missingAgentText({ own }: DoctorFacts): string | undefined {
  if (runningAgent(own) !== undefined) return undefined;
  if (own.lock === undefined) return 'not part of a capture';
  return own.lock.kind === 'unknown'
    ? 'its lock cannot be read, so it is not known whether one is running'
    : 'not running; a dry run shows which pods would benefit from protection';
}
