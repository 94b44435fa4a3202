import { asInteger, asList, asRecord, asString, type PlainRecord } from '../../../config/text/plain-value.ts';
import { Failure } from '../../exit.ts';
import type { ApiAnswer } from './api-client.ts';
import { answerFailure, type RbacRequest } from './failures.ts';

/** A server's message is untrusted and can be very long. */
const MAX_MESSAGE_LENGTH = 300;

/** One of the causes in a v1 Status: `reason` is from a closed vocabulary, such as DisruptionBudget. */
export interface StatusCause {
  readonly reason: string;
  readonly message: string;
}

/** Whether the status is 2xx. */
export function isDone({ status }: ApiAnswer): boolean {
  return status >= 200 && status < 300;
}

/** The server's error message, for the end of one of ours. */
export function statusText({ status, body }: ApiAnswer): string {
  const message = asString(asRecord(body)?.['message']) ?? '';
  return message === '' ? `the server returned status ${status}` : shortened(message);
}

/** Truncates a peer's message and drops its full stop. */
export function shortened(message: string): string {
  const text = message.trim().replace(/\.$/, '');
  return text.length <= MAX_MESSAGE_LENGTH ? text : `${text.slice(0, MAX_MESSAGE_LENGTH)}…`;
}

/** The causes that a v1 Status names; none if the body is something else. */
export function statusCauses(answer: ApiAnswer): readonly StatusCause[] {
  return (asList(statusDetails(answer)['causes']) ?? []).map((one) => {
    const cause = asRecord(one) ?? {};
    return { reason: asString(cause['reason']) ?? '', message: asString(cause['message']) ?? '' };
  });
}

/** The kind of what a 404 is about, in the plural, such as `pods`; undefined for a path that no API server has. */
export function missingKind(answer: ApiAnswer): string | undefined {
  return answer.status === 404 ? asString(statusDetails(answer)['kind']) : undefined;
}

/** The requested backoff: the Retry-After header, else retryAfterSeconds in the body. */
export function retryAfter(answer: ApiAnswer): { readonly retryAfterMs?: number } {
  if (answer.retryAfterMs !== undefined) return { retryAfterMs: answer.retryAfterMs };
  const seconds = asInteger(statusDetails(answer)['retryAfterSeconds']);
  return seconds === undefined || seconds <= 0n ? {} : { retryAfterMs: Number(seconds) * 1000 };
}

/**
 * The message for a 401 or 403, with the remedy. An authorization error names verb and resource; other denials, such as by
 * admission, are quoted.
 */
export function forbiddenText(answer: ApiAnswer, asked: RbacRequest): string {
  const message = asString(asRecord(answer.body)?.['message']) ?? '';
  return isAuthFailure(answer)
    ? answerFailure(answer, asked).message
    : `${asked.client.name} denied the request: ${shortened(message)}`;
}

/** Whether a 401 or 403 comes from authentication or authorization, and so holds for every object alike. */
export function isAuthFailure({ status, body }: ApiAnswer): boolean {
  const message = asString(asRecord(body)?.['message']) ?? '';
  return status === 401 || message === '' || / cannot [a-z]+ resource /.test(message);
}

function statusDetails({ body }: ApiAnswer): PlainRecord {
  return asRecord(asRecord(body)?.['details']) ?? {};
}

/** Resolves with the response, or with the error message instead of rejecting. */
export async function asked(request: Promise<ApiAnswer>): Promise<ApiAnswer | string> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof Failure) return error.message;
    return error instanceof Error ? error.message : String(error);
  }
}
