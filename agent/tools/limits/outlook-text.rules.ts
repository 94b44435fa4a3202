import {
  isStalling,
  isThrottledAtOnce,
  NEAR_PERCENT,
  outlookLookup,
  type ThrottledCgroup,
  type ThrottlingOutlook,
} from '#agent/decide/memory-qos/outlook.ts';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { ownerName } from '#agent/decide/pods/pod.ts';
import { counted, preciseBytes } from '#agent/text/human.ts';
import { limitValueText } from '#agent/text/limit-change.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { Warning } from '#cgroup/warning.ts';

/** A cgroup with the predicted effect of its memory.high, and the node that it is on. */
interface Located extends ThrottledCgroup {
  /** Set if several nodes are shown. */
  readonly node?: string;
  /** Whether an agent relieves this cgroup if it stalls. The agent may already have done so. */
  readonly hasRelief?: boolean;
}

const REMEDY = 'raise its limit, remove the throttling factor, or use nodeqos run';

/**
 * Describes the effect of a plan's memory.high values; empty if it has none. `maxLines` limits the lines about containers that would
 * be throttled at once, and those about containers near memory.high. Unaffected containers are only counted.
 */
export function throttlingVerdictLines(
  { cgroups, relief }: { readonly cgroups: readonly Located[]; readonly relief: boolean },
  maxLines = Number.POSITIVE_INFINITY,
): readonly string[] {
  const atOnce = cgroups.filter(isThrottledAtOnce);
  const [near = [], clear = [], unknown = []] = (['near', 'clear', 'unknown'] as const).map((wanted) =>
    cgroups.filter(({ outcome }) => outcome === wanted),
  );
  const detailed = (some: readonly Located[]): readonly string[] => [
    ...some.slice(0, maxLines).map((one) => `  ${nameOf(one)} ${outlookText(one)}`),
    ...(some.length > maxLines ? [`  and ${some.length - maxLines} more; -o json has them all`] : []),
  ];
  const names = (some: readonly Located[]): string => truncatedList(some.map(nameOf));
  const ofKnown = unknown.length === 0 ? '' : ' whose usage is known';
  const none =
    unknown.length === cgroups.length ? [] : [`No container${ofKnown} would be throttled at once.`];
  return [
    ...(atOnce.length === 0 ? none : [`${containers(atOnce)} would be throttled at once:`]),
    ...detailed(atOnce),
    ...(near.length === 0
      ? []
      : [`${containers(near)} would be near memory.high, at ${NEAR_PERCENT}% or more:`]),
    ...detailed(near),
    ...(clear.length === 0 ? [] : [`${containers(clear)} would stay below memory.high.`]),
    ...(unknown.length === 0
      ? []
      : [
          `The usage of ${containers(unknown)} is not known, so throttling cannot be ruled out: ${names(unknown)}.`,
        ]),
    ...(atOnce.some(isStalling) ? [reliefText(relief)] : []),
  ];
}

/** The verdict as sentences, for the cgroups of one pod. */
export function throttlingVerdictSentences({ cgroups, relief }: ThrottlingOutlook): readonly string[] {
  return [
    ...cgroups.map(
      (one) =>
        `${one.container === null ? 'The pod' : `Container ${one.container}`} ${outlookText(one)}${agentHighNote(one)}.`,
    ),
    ...(cgroups.some(isStalling) ? [reliefText(relief)] : []),
  ];
}

/**
 * Warns about each memory.high to be written that would or may stall its container. For `apply` and scripts, which exit after
 * writing and so cannot relieve a stall.
 */
export function stallWarnings({
  entries,
  throttling,
}: Pick<MemoryQosPlan, 'entries' | 'throttling'>): readonly Warning[] {
  const written = new Set(entries.filter(({ action }) => action === 'write').map(outlookLookup(throttling)));
  return throttling.cgroups
    .filter((one) => isStalling(one) && written.has(one))
    .map((one) => ({
      code: 'high-would-stall',
      message: `${nameOf(one)} ${outlookText(one)}; without the agent, nothing will raise its memory.high, so ${REMEDY}`,
      cgroup: one.cgroup,
      pod: ownerName(one),
    }));
}

/** memory.current for a table, with its share of memory.high. */
export function usageCell({ usedBytes, highBytes }: ThrottledCgroup): string {
  if (usedBytes === undefined) return 'not known';
  return highBytes === 0n
    ? preciseBytes(usedBytes)
    : `${preciseBytes(usedBytes)} (${(usedBytes * 100n) / highBytes}%)`;
}

/** Says which higher value the agent would write, as a clause to append; empty if it would write the planned one. */
export function agentHighNote({ agentHigh }: ThrottledCgroup): string {
  return agentHigh === undefined
    ? ''
    : `; the agent would write ${limitValueText('memory.high', agentHigh)} to prevent a stall`;
}

function reliefText(relief: boolean): string {
  return relief
    ? 'While the agent enforces, it gives a container that stalls a higher memory.high, even if the kubelet wrote the value.'
    : "Nothing would relieve a container that stalls: set stuckContainers.mode to enforce, or raise the container's limit.";
}

/** Describes how memory.high affects a container, worded to follow the container's name. */
function outlookText(one: Located): string {
  const { outcome, usedBytes, neededBytes, neededAtMostBytes, highBytes } = one;
  const high = `a memory.high of ${preciseBytes(highBytes)}`;
  if (usedBytes === undefined) return `would have ${high}; its usage is not known`;
  const atLeast = neededAtMostBytes === undefined ? '' : 'at least ';
  const needs = neededBytes === undefined ? '' : ` (it needs ${atLeast}${preciseBytes(neededBytes)} of that)`;
  const uses = `its memory.current is ${preciseBytes(usedBytes)}${needs}`;
  const [stalls, mayStall] =
    one.hasRelief === true ? ['needs relief', 'may need relief'] : ['would stall', 'may stall'];
  switch (outcome) {
    case 'stalls':
      return (neededBytes ?? 0n) > highBytes
        ? `${stalls}: ${uses}, so reclaim cannot bring it below ${high}`
        : `${stalls}: ${uses}, which leaves it no room to work under ${high}`;
    case 'may-stall':
      return `${mayStall}: ${uses} under ${high}, and how much of it is idle page cache is not known`;
    case 'loses-cache':
      return `${cacheLossText(usedBytes - highBytes, one.inactiveFileBytes)}: ${uses} under ${high}`;
    case 'near':
      return `is close to being throttled: ${uses} under ${high}`;
    case 'clear':
    case 'unknown':
      return `would not be throttled: ${uses} under ${high}`;
  }
}

/**
 * Describes a loss of page cache. Reclaim takes inactive cache first, so any loss beyond that is cache that the container used
 * recently.
 */
function cacheLossText(lostBytes: bigint, inactiveBytes = 0n): string {
  const lost = `would lose ${preciseBytes(lostBytes)} of page cache`;
  return inactiveBytes >= lostBytes
    ? `${lost}, all of it inactive`
    : `${lost}, and may have to reread ${preciseBytes(lostBytes - inactiveBytes)} of it`;
}

function nameOf(one: Located): string {
  const name = `${ownerName(one)} (${one.container ?? 'the whole pod'})`;
  return one.node === undefined ? name : `${name} on ${one.node}`;
}

function containers({ length }: readonly unknown[]): string {
  return counted(BigInt(length), 'container', 'containers');
}
