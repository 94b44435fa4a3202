import type { MemoryQosPlan } from '#agent/decide/memory-qos/node-plan.ts';
import type { NodeParams } from '#agent/inputs/params.ts';
import { visible } from '#agent/text/visible.ts';
import { type RecommendedKey, recommendedOptions, recommendedSettings } from '#config/nodeqos/recommended.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { verdictLines } from './outlook-text.rules.ts';

/** The first kubelet whose MemoryQoS gate is on by default. */
const GATE_ON_SINCE_MINOR = 37;

/** A part of Memory QoS, and the settings that turn it on. */
interface Part {
  readonly name: string;
  readonly keys: readonly RecommendedKey[];
}

const PROTECTION: Part = {
  name: 'Protection (memory.min, memory.low)',
  keys: ['reservationPolicy', 'protection'],
};
const THROTTLING: Part = { name: 'Throttling (memory.high)', keys: ['throttlingFactor'] };

/** The last lines of a plan: which containers its memory.high values would throttle. */
export function planVerdict(
  { throttling, entries }: MemoryQosPlan,
  { location, cluster, stats }: NodeParams,
): readonly string[] {
  const lines = verdictLines(throttling).map(visible);
  const hasNoSource = (location ?? cluster) === undefined && (stats?.kind ?? 'cgroup') === 'cgroup';
  if (!hasNoSource || lines.length === 0) return lines;
  // A summary is matched by UID, which manifests lack.
  const how = entries.some(({ uid }) => uid !== null)
    ? 'run plan with --stats summary:FILE'
    : 'run plan with --from-cluster NODE, or on a node built by nodeqos fake-tree';
  return [...lines, `To compare usage with memory.high, ${how}.`];
}

/** The lines below a plan's table that say what to try next. */
export function planNotes(plan: MemoryQosPlan, node: LoadedNode): readonly string[] {
  return [...featureNotes(plan, node), ...wrongMachineNotes(plan)];
}

/** Which part of Memory QoS is off, and the options that show what it would do. */
function featureNotes({ policy }: MemoryQosPlan, node: LoadedNode): readonly string[] {
  const { kubelet, nodeqos } = node;
  const { profile } = nodeqos;
  const off = [
    ...(protectsRequests(node.policy.scheme) || policy.leftToKubelet?.includes('protection') === true
      ? []
      : [PROTECTION]),
    ...(policy.memoryThrottlingFactor === null && profile !== 'protect' ? [THROTTLING] : []),
  ];
  const [first, second] = off;
  const gate =
    isOffInKubelet(kubelet) && second === undefined
      ? [
          'Memory QoS is off in the kubelet (feature gate MemoryQoS); these are the values that nodeqos would write.',
        ]
      : [];
  if (first === undefined) return gate;
  const except = exceptionText(node.policy, second !== undefined);
  const isOff = `${second === undefined ? first.name : 'Memory QoS'} is off in this configuration${except}.`;
  // If `protect` leaves a part off, a warning or an explicit setting already says why, so suggest no options.
  if (profile === 'protect') return [...gate, `${isOff} nodeqos check shows what profile protect supplies.`];
  const keys = off.flatMap((part) => part.keys);
  return [
    ...gate,
    `${isOff} To see the recommended values, add:`,
    `  ${recommendedOptions(keys)}`,
    `In nodeqos.yaml, that is ${recommendedSettings(keys)}.`,
  ];
}

/** The settings that give pods values although a part of Memory QoS is off, or all of it. */
function exceptionText({ overrides, swap }: LoadedNode['policy'], isAllOff: boolean): string {
  const settings = [
    ...(overrides === undefined ? [] : ['overrides']),
    ...(isAllOff && swap !== undefined ? ['memoryQos.swap'] : []),
  ];
  return settings.length === 0 ? '' : `, except for ${settings.join(' and ')}`;
}

/** Whether the MemoryQoS gate is off by default. /configz then still shows the default throttling factor, as if it applied. */
function isOffInKubelet({ version, memoryQosGateStatedTrue }: LoadedNode['kubelet']): boolean {
  return version !== undefined && version.minor < GATE_ON_SINCE_MINOR && memoryQosGateStatedTrue !== true;
}

function wrongMachineNotes({ warnings }: MemoryQosPlan): readonly string[] {
  const note = 'No pod has a cgroup here. For another node, run plan with --offline or --from-cluster NODE.';
  return warnings.some(({ code }) => code === 'kubepods-not-found') ? [note] : [];
}
