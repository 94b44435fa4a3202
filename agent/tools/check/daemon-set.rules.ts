// What a DaemonSet's pod template says about its agents: on which nodes they run, and how much CPU they get.

import { entriesAt, fieldAt, listAt, numberAt, textAt } from '#config/kubelet/values.ts';
import { parseQuantity, quantityToMilli } from '#config/numbers/quantity.ts';
import { asString, type PlainValue } from '#config/text/plain-value.ts';
import { requirementText } from '../shared/requirement-text.rules.ts';

/** The CPU that the guide recommends for an agent that keeps memory free. */
const RECOMMENDED_CPU = { text: '200m', milliCores: 200n } as const;

/** The shipped manifests have these requirements only to exclude nodes on which no agent can run. */
const IMPLIED: ReadonlySet<string> = new Set([
  'kubernetes.io/os=linux',
  'eks.amazonaws.com/compute-type notin (fargate)',
]);

const REQUIRED_TERMS =
  'affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';

/** Selectors in kubectl's syntax, of which a node must match one to get the pod. Empty if its labels do not matter. */
export function nodeSelectorsOf(pod: PlainValue | undefined): readonly string[] {
  const labels = entriesAt(pod, 'nodeSelector').map(([key, value]) => `${key}=${asString(value) ?? ''}`);
  // A term without requirements matches no node.
  const terms = listAt(pod, REQUIRED_TERMS)
    .map((term) =>
      [...listAt(term, 'matchExpressions'), ...listAt(term, 'matchFields')].map(kubectlRequirement),
    )
    .filter((term) => term.length > 0);
  const selectors = (terms.length === 0 ? [[]] : terms).map((term) =>
    [...labels, ...term].filter((requirement) => !IMPLIED.has(requirement)).join(','),
  );
  return selectors.includes('') ? [] : selectors;
}

function kubectlRequirement(requirement: PlainValue): string {
  const [key, operator] = [textAt(requirement, 'key'), textAt(requirement, 'operator')];
  const values = listAt(requirement, 'values').map((value) => asString(value) ?? '');
  if (operator === 'Gt') return `${key}>${values.join(',')}`;
  return operator === 'Lt' ? `${key}<${values.join(',')}` : requirementText({ key, operator, values });
}

/** The warning for a container that gets less CPU than it needs to keep memory free; undefined if it gets enough. */
export function cpuShortage(container: PlainValue, pod: PlainValue | undefined): string | undefined {
  const amountOf = (field: string): string | undefined =>
    quantityAt(container, `resources.${field}.cpu`) ?? quantityAt(pod, `resources.${field}.cpu`);
  const limit = amountOf('limits');
  // The API server uses the limit as the request if there is none.
  const request = amountOf('requests') ?? limit;
  const isLimited = limit !== undefined && isTooLittle(limit);
  if (request !== undefined && !isTooLittle(request) && !isLimited) return undefined;
  const requests = request === undefined ? 'requests no CPU' : `requests only ${request} of CPU`;
  const found = isLimited ? `is limited to ${limit} of CPU` : requests;
  const remedy = `request ${RECOMMENDED_CPU.text}${isLimited ? ', and remove the limit' : ''}`;
  return `this enforcing agent ${found}, so on a busy node it reacts too late to a fast reader, and protected pods lose page cache; ${remedy} (see "The agent's CPU request" in docs/guide/install.md)`;
}

/** YAML gives a quantity such as 0.5 as a number. */
function quantityAt(value: PlainValue | undefined, field: string): string | undefined {
  return asString(fieldAt(value, field)) ?? numberAt(value, field)?.toString();
}

/** An invalid quantity is left to the API server, which rejects it. */
function isTooLittle(cpu: string): boolean {
  const parsed = parseQuantity(cpu);
  return parsed.ok && quantityToMilli(parsed.value) < RECOMMENDED_CPU.milliCores;
}
