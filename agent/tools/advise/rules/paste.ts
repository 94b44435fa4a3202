import type { Size, WorkloadContainer } from '../../../model/sizing.ts';
import { isDnsSubdomain } from '../../../text/dns-subdomain.ts';
import { quantityText } from './amounts.ts';

/** The kinds whose template kubectl can change. */
const SETTABLE_KINDS: readonly string[] = ['Deployment', 'StatefulSet', 'DaemonSet', 'CronJob'];

/**
 * A command that sets the amounts, or else their YAML. A name that Kubernetes would refuse never gets into a command, where
 * it could be an option or a pattern however it is quoted.
 */
export function pasteOf(
  { namespace, kind, workload, container }: WorkloadContainer,
  { requestBytes, limitBytes }: Pick<Size, 'requestBytes' | 'limitBytes'>,
): string {
  const amounts = Object.entries({ requests: requestBytes, limits: limitBytes }).flatMap(([key, bytes]) =>
    bytes === undefined ? [] : [{ key, text: quantityText(bytes) }],
  );
  if (!SETTABLE_KINDS.includes(kind) || ![namespace, workload, container].every(isDnsSubdomain))
    return `resources: {${amounts.map(({ key, text }) => `${key}: {memory: ${text}}`).join(', ')}}`;
  const options = amounts.map(({ key, text }) => `--${key}=memory=${text}`).join(' ');
  return `kubectl -n ${namespace} set resources ${kind.toLowerCase()}/${workload} -c ${container} ${options}`;
}
