import {
  configurationCheck,
  type DoctorCheck,
  notObservable,
  ok,
  problem,
  type Subject,
  skipped,
} from './check.ts';
import type { DoctorFacts, KubeletFacts } from './facts.ts';
import { kubeletRewrites } from './writer-checks.ts';

const group = 'kubelet' as const;
const ALIVE: Subject = { id: 'kubelet', group, title: 'Kubelet' };
const CONFIGURATION: Subject = { id: 'kubelet-configuration', group, title: 'KubeletConfiguration' };
const NODE: Subject = { id: 'kubelet-node', group, title: "The kubelet's Node" };
const VERSION: Subject = { id: 'kubelet-version', group, title: 'Kubelet version' };
const READ_ONLY_PORT: Subject = { id: 'kubelet-read-only-port', group, title: 'Kubelet read-only port' };
const ACCESS: Subject = { id: 'kubelet-access', group, title: 'Kubelet credentials' };

/** Checks whether a kubelet is running, its configuration, and access to its API. */
export function kubeletChecks({ kubelet, root, own }: DoctorFacts): readonly DoctorCheck[] {
  return [
    aliveCheck(kubelet, root.kind === 'host'),
    configurationCheck(CONFIGURATION, kubelet.configuration, {
      absent: {
        consequence: withoutFileText(kubelet, own.policy),
        remedy: 'give --kubelet-config FILE, or kubeletConfiguration.file in nodeqos.yaml',
      },
      refused: 'a kubelet would not start with it, and nodeqos commands reject it',
    }),
    ...nodeChecks(kubelet),
    versionCheck(kubelet),
    readOnlyPortCheck(kubelet),
    accessCheck(kubelet),
  ];
}

function withoutFileText({ node }: KubeletFacts, policy: DoctorFacts['own']['policy']): string {
  if (node?.warning?.code === 'kubelet-from-node')
    return "the hard memory threshold and the reservations are inferred from the Node; all else is the kubelet's default";
  return policy.protects || policy.throttles
    ? "nodeqos assumes that the kubelet's eviction thresholds are the default ones"
    : "the kubelet's defaults are used: no memory.high, no protection, its default thresholds";
}

function aliveCheck({ alive }: KubeletFacts, isHost: boolean): DoctorCheck {
  const consequence =
    "on a kubelet's node, evictions are dry-run only unless eviction.alongsideKubelet says otherwise";
  return alive === undefined ? notObservable(ALIVE, isHost, consequence) : ok(ALIVE, alive ?? 'not running');
}

function nodeChecks({ node }: KubeletFacts): readonly DoctorCheck[] {
  if (node === undefined) return [];
  if (node.whyUnavailable !== undefined) {
    return [
      problem(NODE, 'not-known', `it could not be fetched: ${node.whyUnavailable}`, {
        consequence:
          'thresholds and reservations that only the Node shows, such as those from kubelet-arg of k3s, are missing from this report',
        remedy: 'restore access to the API server, or give --node FILE (kubectl get node NAME -o yaml)',
      }),
    ];
  }
  if (node.warning === undefined) return [ok(NODE, 'agrees with the configuration')];
  return [
    problem(NODE, 'warning', node.warning.message, {
      consequence: 'the Node shows no soft or disk thresholds, and no Memory QoS settings',
      remedy:
        "make sure that nodeqos reads the running kubelet's files; nodeqos check --all shows what it has read",
    }),
  ];
}

function versionCheck(kubelet: KubeletFacts): DoctorCheck {
  const { version, alive, gate } = kubelet;
  if (version === undefined && alive === null) return ok(VERSION, 'no kubelet is running');
  if (version === undefined && (gate === false || !kubeletRewrites(kubelet)))
    return ok(VERSION, 'not reported; with this configuration no release keeps rewriting the limits');
  return version === undefined
    ? skipped(VERSION, 'no Node object reports it', {
        consequence:
          'from 1.37 on a kubelet writes memory.min, memory.low and memory.high itself unless its gate is off',
        remedy: 'give --node FILE (kubectl get node NAME -o yaml)',
      })
    : ok(VERSION, version);
}

function readOnlyPortCheck({ readOnlyPort, evidence, alive }: KubeletFacts): DoctorCheck {
  if (readOnlyPort !== undefined && evidence === undefined && alive === null)
    return ok(READ_ONLY_PORT, 'this host has no kubelet that would open it');
  return readOnlyPort === undefined
    ? ok(READ_ONLY_PORT, 'off')
    : problem(READ_ONLY_PORT, 'warning', `port ${readOnlyPort} answers without credentials`, {
        consequence:
          'nodeqos can list pods there without credentials, and so can anyone who reaches the port',
        remedy:
          'set readOnlyPort: 0 and give nodeqos credentials (api.kubeconfig or kubelet.tokenFile in nodeqos.yaml)',
      });
}

function accessCheck({ credentials }: KubeletFacts): DoctorCheck {
  const own = credentials.filter((credential) => credential.of === 'kubelet');
  const bad = own.find(({ state }) => state !== 'readable');
  if (bad !== undefined) {
    const why = typeof bad.state === 'string' ? 'is not there' : `cannot be read (${bad.state.code})`;
    return problem(ACCESS, 'missing', `${bad.path} ${why}`, {
      consequence: 'a kubelet with authentication does not list its pods without them',
      remedy: 'fix the path in the kubelet section of nodeqos.yaml, or let nodeqos read the file',
    });
  }
  return ok(ACCESS, own.length === 0 ? 'none configured' : own.map(({ path }) => path).join(', '));
}
