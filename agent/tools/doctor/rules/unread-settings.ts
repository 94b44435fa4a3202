// If a configuration cannot be read, the doctor continues with the defaults. Results that depend on those defaults say nothing
// about the node, so this file replaces them.
import { type DoctorCheck, type DoctorFeature, type EvaluatedCheck, no, skipped } from './check.ts';
import type { ConfigurationFacts, DoctorFacts } from './facts.ts';

/** The IDs of the checks and features that depend on both configuration files, on nodeqos.yaml alone, or on the kubelet's alone. */
const OF_BOTH = ['memory-room', 'pods-source', 'evictor', 'kubelet-memory-qos', 'throttling', 'protection'];
const OF_NODEQOS = [
  'mode',
  'stats-source',
  'state-folder',
  'lock',
  'listen',
  'kubelet-access',
  'evictor-api',
];
const OF_KUBELET = ['kubelet-node', 'kubelet-version', 'kubelet-read-only-port'];

/** Returns the check unchanged, or as `not-known` if it depends on settings that could not be read. */
export function checkUnlessUnread(
  { isNotNeeded, ...check }: EvaluatedCheck,
  facts: DoctorFacts,
): DoctorCheck {
  const file = isNotNeeded ? unreadFileFor('pods-source', facts) : unreadFileFor(check.id, facts);
  if (file === undefined || isObserved(check.id, facts)) return check;
  const subject = { id: check.id, group: check.group, title: check.title };
  return skipped(subject, `depends on ${file}, which cannot be used`, {
    consequence: 'a running agent keeps its last valid settings, which need not be the defaults',
    remedy: `fix ${file}, and run nodeqos doctor again`,
  });
}

export function featureUnlessUnread(feature: DoctorFeature, facts: DoctorFacts): DoctorFeature {
  const file = unreadFileFor(feature.id, facts);
  return file === undefined ? feature : no(feature, `depends on ${file}, which cannot be used`);
}

/** The configuration that Memory QoS depends on and that cannot be used; undefined if both can. */
export function unreadConfiguration(facts: DoctorFacts): string | undefined {
  return unreadFileFor('protection', facts);
}

function unreadFileFor(id: string, { own, kubelet }: DoctorFacts): string | undefined {
  if (isUnread(own.configuration) && [...OF_BOTH, ...OF_NODEQOS].includes(id)) return 'nodeqos.yaml';
  if (isUnread(kubelet.configuration) && [...OF_BOTH, ...OF_KUBELET].includes(id))
    return 'the KubeletConfiguration';
  return undefined;
}

/** Whether the check's result comes from the running agent, its lock or the Node, and so does not depend on the settings. */
function isObserved(id: string, { own, kubelet }: DoctorFacts): boolean {
  return (
    (id === 'mode' && own.agent !== undefined) ||
    (id === 'lock' && own.lock?.kind !== 'free') ||
    (id === 'kubelet-version' && (kubelet.version !== undefined || kubelet.alive === null))
  );
}

function isUnread(facts: ConfigurationFacts): boolean {
  return facts.kind === 'unreadable' || (facts.kind === 'refused' && facts.hasSettings !== true);
}
