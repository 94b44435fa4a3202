import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { softPairingText } from '#agent/decide/memory-qos/writing-kubelet.ts';
import type { NodeParams } from '#agent/inputs/params.ts';
import { visible } from '#agent/text/visible.ts';
import { recommendedOptions, recommendedSettings } from '#config/nodeqos/recommended.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { throttlingVerdictLines } from './outlook-text.rules.ts';

/** The first kubelet whose MemoryQoS gate is on by default. */
const GATE_ON_SINCE_MINOR = 37;

/** The last lines of a plan: which containers its memory.high values would throttle. */
export function planVerdict(
  { throttling, entries }: MemoryQosPlan,
  { location, cluster, stats }: NodeParams,
): readonly string[] {
  const lines = throttlingVerdictLines(throttling).map(visible);
  const hasNoSource = (location ?? cluster) === undefined && (stats?.kind ?? 'cgroup') === 'cgroup';
  if (!hasNoSource || lines.length === 0) return lines;
  // A summary is matched to pods by UID, so suggest one only if the pods have UIDs. Manifests do not.
  const how = entries.some(({ uid }) => uid !== null)
    ? 'run plan with --stats summary:FILE'
    : 'run plan with --from-cluster NODE, or on a node built by nodeqos fake-tree';
  return [...lines, `To compare usage with memory.high, ${how}.`];
}

/** The lines below a plan's table that say what to try next. */
export function planNotes(plan: MemoryQosPlan, node: LoadedNode): readonly string[] {
  return [...featureNotes(plan, node), ...wrongMachineNotes(plan)];
}

/** Says if protection is off, and which options show what it would do. Throttling is optional, so its absence needs no note. */
function featureNotes({ policy }: MemoryQosPlan, node: LoadedNode): readonly string[] {
  const protects =
    protectsRequests(node.policy.scheme) || policy.leftToKubelet?.includes('protection') === true;
  const isProtect = node.nodeqos.profile === 'protect';
  const isAllOff = !protects && policy.memoryThrottlingFactor === null && !isProtect;
  const gate =
    isOffInKubelet(node.kubelet) && !isAllOff
      ? [
          'Memory QoS is off in the kubelet (feature gate MemoryQoS); these are the values that nodeqos would write.',
        ]
      : [];
  const pairing = softPairingText(node.policy.scheme);
  if (pairing !== undefined && node.nodeqos.memoryQos.enabled) return [`Beside this kubelet: ${pairing}.`];
  if (protects) return gate;
  const subject = isAllOff ? 'Memory QoS' : 'Protection (memory.min, memory.low)';
  const isOff = `${subject} is off in this configuration${exceptionText(node.policy, isAllOff)}.`;
  // If `protect` leaves protection off, a warning or an explicit setting already says why, so suggest no options.
  if (isProtect) return [...gate, `${isOff} nodeqos check --all shows what profile protect supplies.`];
  return [
    ...gate,
    `${isOff} To see the recommended values, add:`,
    `  ${recommendedOptions()}`,
    `In nodeqos.yaml, that is ${recommendedSettings()}.`,
  ];
}

/** Names the settings that still give pods values, although protection or all of Memory QoS is off. */
function exceptionText({ overrides, swap }: LoadedNode['policy'], isAllOff: boolean): string {
  const settings = [
    ...(overrides === undefined ? [] : ['overrides']),
    ...(isAllOff && swap !== undefined ? ['memoryQos.swap'] : []),
  ];
  return settings.length === 0 ? '' : `, except for ${settings.join(' and ')}`;
}

/**
 * Whether the kubelet's release has the MemoryQoS gate off by default, and nothing turns it on. /configz then still shows the
 * default throttling factor, as if it applied.
 */
function isOffInKubelet({
  version,
  isMemoryQosExplicitlyOn: isMemoryQosExplicitlyOn,
}: LoadedNode['kubelet']): boolean {
  return version !== undefined && version.minor < GATE_ON_SINCE_MINOR && isMemoryQosExplicitlyOn !== true;
}

function wrongMachineNotes({ warnings }: MemoryQosPlan): readonly string[] {
  const note = 'No pod has a cgroup here. For another node, run plan with --offline or --from-cluster NODE.';
  return warnings.some(({ code }) => code === 'kubepods-not-found') ? [note] : [];
}
