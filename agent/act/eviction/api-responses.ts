import type { EvictionOutcome, PodStatus } from '#agent/model/eviction.ts';
import type { ApiAnswer } from '#agent/peers/api/api-client.ts';
import {
  forbiddenText,
  isAuthFailure,
  isSuccessStatus,
  missingKind,
  type RbacRequest,
  retryAfter,
  shortened,
  statusCauses,
  statusKind,
  statusText,
} from '#agent/peers/api/failures.ts';
import { asList, asRecord, asString, type PlainValue } from '#config/text/plain-value.ts';

/** The API server's response to an eviction or deletion, classified. */
export type ApiVerdict =
  /**
   * Acceptance does not prove that the pod was deleted. `isLeftToNamespace` means that the pod's namespace is being deleted, and
   * will take the pod with it.
   */
  | { readonly kind: 'accepted'; readonly isLeftToNamespace?: true }
  | Extract<EvictionOutcome, { kind: 'gone' }>
  /** Either the pod's UID differs, or a concurrent update won. Reading the pod shows which. */
  | { readonly kind: 'conflict'; readonly why: string }
  | BudgetRefusal
  | { readonly kind: 'refused'; readonly why: string; readonly isWithdrawn?: true }
  /** A 429 or 5xx that is not a refusal: the same request may succeed in a moment. */
  | { readonly kind: 'busy'; readonly why: string; readonly retryAfterMs?: number }
  /** A problem with the server, the credentials or the role, which says nothing about this pod. */
  | { readonly kind: 'unreachable'; readonly why: string; readonly isUnanswered?: true };

export interface BudgetRefusal {
  readonly kind: 'budget';
  readonly why: string;
  readonly retryAfterMs?: number;
  /** Set if the deletion that was to override the budget has been refused as well. */
  readonly whyNotDeleted?: string;
}

/**
 * Classifies the response to POST pods/NAME/eviction or DELETE pods/NAME. A disruption budget refuses with 429 and the
 * cause DisruptionBudget, with 403 if it has too many pending evictions, or with 500 if several budgets cover the pod.
 * A 429 without that cause is throttling.
 */
export function classifyEvictionResponse(answer: ApiAnswer, asked: RbacRequest): ApiVerdict {
  if (isSuccessStatus(answer)) return { kind: 'accepted' };
  const why = statusText(answer);
  // Recognise an admission webhook's denial by its text, because a webhook can choose any status, even 429 or 500.
  if (/^admission webhook .* denied the request/.test(why)) {
    return { kind: 'refused', why: `${asked.client.name} denied the request: ${why}` };
  }
  // Treat a webhook that is down as a refusal: it may apply only to this pod, and the API server itself has answered.
  if (answer.status === 500 && why.includes('failed calling webhook')) {
    return { kind: 'refused', why: `${asked.client.name} cannot admit it: ${why}` };
  }
  switch (answer.status) {
    case 401:
      return { kind: 'unreachable', why: forbiddenText(answer, asked) };
    case 403:
      return forbidden(answer, asked);
    case 404:
      return isPodMissing(answer) ? { kind: 'gone', wasAlreadyDeleted: true } : { kind: 'unreachable', why };
    case 409:
      return { kind: 'conflict', why };
    case 429:
      return tooMany(answer);
  }
  if (answer.status >= 500) return serverProblem(answer);
  // Validation and admission policies answer 400 or 422. Any other status points to a problem in reaching the server.
  return answer.status === 400 || answer.status === 422
    ? { kind: 'refused', why: `the API server rejects it: ${why}` }
    : { kind: 'unreachable', why };
}

/** Whether a 404 means that the pod or its namespace is missing. A wrong path, or a server that is not an API server, gives 404 too. */
function isPodMissing(answer: ApiAnswer): boolean {
  const kind = missingKind(answer);
  // The NodeRestriction admission plugin looks the pod up first, and its 404 names the kind in the singular.
  return kind === 'pods' || kind === 'pod' || kind === 'namespaces';
}

function forbidden(answer: ApiAnswer, asked: RbacRequest): ApiVerdict {
  if (statusKind(answer) === 'poddisruptionbudget') return { kind: 'budget', why: statusText(answer) };
  // A terminating namespace accepts no new objects, and deletes its pods anyway.
  if (statusCauses(answer).some(({ reason }) => reason === 'NamespaceTerminating'))
    return { kind: 'accepted', isLeftToNamespace: true };
  // A missing permission affects all pods, except that a role without `delete` can still evict the pods that no budget protects.
  const concernsAllPods = isAuthFailure(answer) && asked.verb !== 'delete';
  return { kind: concernsAllPods ? 'unreachable' : 'refused', why: forbiddenText(answer, asked) };
}

function tooMany(answer: ApiAnswer): ApiVerdict {
  const cause = statusCauses(answer).find(({ reason }) => reason === 'DisruptionBudget');
  const retry = retryAfter(answer);
  if (cause === undefined) return { kind: 'busy', why: statusText(answer), ...retry };
  const why = cause.message === '' ? statusText(answer) : shortened(cause.message);
  return { kind: 'budget', why, ...retry };
}

function serverProblem(answer: ApiAnswer): ApiVerdict {
  const why = statusText(answer);
  const hasSeveralBudgets = answer.status === 500 && why.includes('more than one PodDisruptionBudget');
  return hasSeveralBudgets ? { kind: 'budget', why } : { kind: 'busy', why, ...retryAfter(answer) };
}

/** The status of a pod after its eviction was requested. */
export type EvictedPodStatus =
  | { readonly kind: 'gone'; readonly lastStatus?: PodStatus }
  | {
      readonly kind: 'there';
      /** metadata.deletionTimestamp, which is the end of the pod's grace period. Absent if the pod is not terminating. */
      readonly endsBy?: string;
      readonly finalizers: readonly string[];
    }
  | { readonly kind: 'unknown'; readonly why: string };

/**
 * Reads the response to GET pods/NAME. The pod is gone if the name now has another UID. It also counts as gone once its phase is
 * terminal, since it has then left the node, even if a finalizer keeps the object.
 */
export function readEvictedPod(answer: ApiAnswer, uid: string, asked: RbacRequest): EvictedPodStatus {
  if (isPodMissing(answer)) return { kind: 'gone' };
  if (answer.status === 401 || answer.status === 403) {
    return { kind: 'unknown', why: forbiddenText(answer, asked) };
  }
  const metadata = asRecord(asRecord(answer.body)?.['metadata']);
  const found = asString(metadata?.['uid']);
  if (answer.status !== 200 || metadata === undefined || found === undefined) {
    return { kind: 'unknown', why: statusText(answer) };
  }
  if (found !== uid) return { kind: 'gone' };
  const endsBy = asString(metadata['deletionTimestamp']);
  const lastStatus = finalStatus(answer.body, endsBy !== undefined);
  if (lastStatus !== undefined) return { kind: 'gone', lastStatus };
  const finalizers = (asList(metadata['finalizers']) ?? []).flatMap((one) => asString(one) ?? []);
  return { kind: 'there', finalizers, endsBy };
}

/** The node's name, if the response is a 403 for a node's own credentials (`system:node:NAME`); otherwise undefined. */
export function forbiddenNode({ status, body }: ApiAnswer): string | undefined {
  const message = asString(asRecord(body)?.['message']) ?? '';
  return status === 403 ? /User "system:node:([a-z0-9.-]+)"/.exec(message)?.[1] : undefined;
}

/** Like `readEvictedPod`, for a list that selects the pod by its name. */
export function readListedPod(answer: ApiAnswer, uid: string, asked: RbacRequest): EvictedPodStatus {
  const items = isSuccessStatus(answer) ? asList(asRecord(answer.body)?.['items']) : undefined;
  if (items?.length === 0) return { kind: 'gone' };
  return readEvictedPod({ ...answer, body: items?.[0] ?? answer.body }, uid, asked);
}

/** Why an evicted pod is still there, as the end of a message. */
export function stillThereReason(status: EvictedPodStatus, waitedMs: number): string {
  const seconds = Math.round(waitedMs / 1000);
  if (status.kind === 'unknown') {
    return `its status is unknown: ${status.why}`;
  }
  if (status.kind === 'gone' || status.endsBy === undefined) {
    return `the API server accepted it, and after ${seconds} s the pod is not terminating`;
  }
  return status.finalizers.length > 0
    ? `after ${seconds} s it waits for its finalizers ${status.finalizers.join(', ')}`
    : `it was due to terminate by ${status.endsBy}, and after ${seconds} s its kubelet has not confirmed that`;
}

/** undefined unless the pod has finished. */
function finalStatus(body: PlainValue | undefined, terminating: boolean): PodStatus | undefined {
  const status = asRecord(asRecord(body)?.['status']);
  const phase = asString(status?.['phase']);
  if (phase !== 'Succeeded' && phase !== 'Failed') return undefined;
  const condition = asList(status?.['conditions'])
    ?.map(asRecord)
    .find((one) => one?.['type'] === 'DisruptionTarget' && one['status'] === 'True');
  const source = asString(status?.['reason']) === undefined ? condition : status;
  const [reason, message] = [asString(source?.['reason']), asString(source?.['message'])];
  return { phase, terminating, disruption: reason === undefined ? undefined : { reason, message } };
}
