import { templateContainers } from '#agent/decide/sizing/template.ts';
import type { ContainerSize, WorkloadContainer } from '#agent/model/sizing.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import { visible } from '#agent/text/visible.ts';
import { quantityText, type Resize } from './amounts.ts';

/** The workload kinds whose pod template kubectl can change. */
const SETTABLE_KINDS: readonly string[] = ['Deployment', 'StatefulSet', 'DaemonSet', 'CronJob'];

/** Containers that well-known webhooks inject. Used only if the pod template is unknown. */
const INJECTED: readonly string[] = [
  ...[
    'consul-connect-inject-init',
    'consul-dataplane',
    'daprd',
    'datadog-init-apm-inject',
    'gke-gcsfuse-sidecar',
  ],
  ...[
    'istio-init',
    'istio-proxy',
    'istio-validation',
    'kuma-init',
    'kuma-sidecar',
    'linkerd-init',
    'linkerd-proxy',
  ],
  ...['otc-container', 'vault-agent', 'vault-agent-init'],
];

export function isInjected(target: Target): boolean {
  const list = templateContainers(target);
  return list === undefined ? INJECTED.includes(target.container) : !list.includes(target.container);
}

/** KubeVirt sizes such a pod from the virtual machine's `resources`, which can also set the guest's memory. */
export function isVirtualMachine({ kind }: WorkloadContainer): boolean {
  return kind === 'VirtualMachineInstance';
}

/** The start of a kubectl command for `namespace`, in the cluster that `flags` select. */
export function kubectlIn(namespace: string, flags: readonly string[]): string {
  return visible(['kubectl', ...flags.map(shellWord), '-n', namespace].join(' '));
}

type Target = WorkloadContainer & Pick<ContainerSize, 'ownerGroup' | 'template' | 'isInit' | 'isFromHelm'>;

/**
 * Whether `kubectl set resources` can resize the container. Invalid names are rejected, since kubectl could read one as an option
 * or a pattern however it is quoted.
 */
export function isSettable(target: Target): boolean {
  const { namespace, kind, workload, container, ownerGroup } = target;
  const hasTemplate = SETTABLE_KINDS.includes(kind) && ownerGroup === undefined && !isInjected(target);
  return hasTemplate && [namespace, workload, container].every(isDnsSubdomain);
}

/** A kubectl command that sets the request and limit, or a YAML snippet if kubectl should not be used. */
export function resizeSnippet(
  target: Target,
  { requestBytes, limitBytes }: Resize,
  kubectlFlags: readonly string[] = [],
): string {
  const { namespace, kind, workload, container } = target;
  const amounts = Object.entries({ requests: requestBytes, limits: limitBytes }).flatMap(([key, bytes]) =>
    bytes === undefined ? [] : [{ key, text: quantityText(bytes) }],
  );
  // Helm 4 refuses to upgrade a release once kubectl owns one of its fields.
  if (!isSettable(target) || target.isFromHelm === true)
    return `resources: {${amounts.map(({ key, text }) => `${key}: {memory: ${text}}`).join(', ')}}`;
  const options = amounts.map(({ key, text }) => `--${key}=memory=${text}`).join(' ');
  return `${kubectlIn(namespace, kubectlFlags)} set resources ${kind.toLowerCase()}/${workload} -c ${container} ${options}`;
}
