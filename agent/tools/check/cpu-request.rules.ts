// Whether a DaemonSet's pod template gives its agents enough CPU.

import { fieldAt, numberAt } from '#config/kubelet/values.ts';
import { parseQuantity, quantityToMilli } from '#config/numbers/quantity.ts';
import { asString, type PlainValue } from '#config/text/plain-value.ts';

/** The CPU that the guide recommends for an agent that keeps memory free. */
const RECOMMENDED_CPU = { text: '200m', milliCores: 200n } as const;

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
