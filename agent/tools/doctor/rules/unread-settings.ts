// Where a configuration cannot be read, the doctor goes on with the defaults. What follows from those is no finding about the node.
import { type DoctorCheck, type DoctorFeature, no, problem } from './check.ts';
import type { ConfigurationFacts, DoctorFacts } from './facts.ts';

/** The IDs of the checks and features that follow from the settings of both files, or of one. */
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
/** These follow from settings only where they find nothing, and pass because nothing is needed. */
const IF_NOT_NEEDED = ['runtime-socket', 'runtime-access', 'systemd-bus'];

/** The check, or `not-known` if it follows from settings that could not be read. */
export function checkUnlessUnread(check: DoctorCheck, facts: DoctorFacts): DoctorCheck {
  const isNotNeeded = IF_NOT_NEEDED.includes(check.id) && check.found.startsWith('not needed');
  const file = isNotNeeded ? unreadFileFor('pods-source', facts) : unreadFileFor(check.id, facts);
  if (file === undefined || isObserved(check.id, facts)) return check;
  return problem(check, 'not-known', `depends on ${file}, which cannot be used`, {
    consequence: 'a running agent keeps its last valid settings, which need not be the defaults',
    remedy: `fix ${file}, and run nodeqos doctor again`,
  });
}

export function featureUnlessUnread(feature: DoctorFeature, facts: DoctorFacts): DoctorFeature {
  const file = unreadFileFor(feature.id, facts);
  return file === undefined ? feature : no(feature, `depends on ${file}, which cannot be used`);
}

function unreadFileFor(id: string, { own, kubelet }: DoctorFacts): string | undefined {
  if (isUnread(own.configuration) && [...OF_BOTH, ...OF_NODEQOS].includes(id)) return 'nodeqos.yaml';
  if (isUnread(kubelet.configuration) && [...OF_BOTH, ...OF_KUBELET].includes(id))
    return 'the KubeletConfiguration';
  return undefined;
}

/** Whether the running agent, its lock or the Node has answered the check, so that no setting had to. */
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
