import { nodeOfUser } from '#agent/decide/node/node-name.ts';
import { type Failure, Forbidden, TimedOut } from '#agent/exit.ts';
import {
  asInteger,
  asList,
  asRecord,
  asString,
  type PlainRecord,
  valueAt,
} from '#config/text/plain-value.ts';
import { connectionFailure } from '../connection-failure.ts';
import { notPermitted, unavailable } from '../https.ts';
import { blockedByUnit } from '../unit-network.ts';
import type { ApiAnswer, ApiClient } from './api-port.ts';
import { type ApiCredentials, nameOf } from './credentials.ts';

/** A request in RBAC terms, as a ClusterRole would allow it. */
export interface RbacRequest {
  readonly client: Pick<ApiClient, 'name' | 'identity'>;
  /** Such as `list`, or `create`. */
  readonly verb: string;
  /** Such as `pods`, or `pods/eviction`. */
  readonly resource: string;
  /** Other permissions that the same task needs, so that the role can be fixed in one go. */
  readonly needs?: string;
}

/** Maps an unexpected response to a Failure with a remedy. */
export function answerFailure(answer: ApiAnswer, { client, verb, resource, needs }: RbacRequest): Failure {
  const { status, body } = answer;
  const who = client.name;
  switch (status) {
    case 401:
      return notPermitted(
        `${who} does not accept ${client.identity}; replace it with a current one that this cluster has issued`,
      );
    case 403: {
      const user = userIn(answer);
      const grant = `grant it the verb "${verb}" on ${resource} in a ClusterRole${needs === undefined ? '' : ` (${needs})`}`;
      const node = nodeOfUser(user);
      const remedy = node === undefined ? grant : kubeletRemedy(node, verb);
      const as = user === undefined ? '' : ` (as ${user})`;
      return new Forbidden(`${who} does not let nodeqos${as} ${verb} ${resource}; ${remedy}`);
    }
    case 404:
      return unavailable(`${who} returned 404 Not Found for ${resource}; check that it is an API server`);
    case 429:
      return unavailable(`${who} is too busy to ${verb} ${resource}; retry later`);
    default:
      if (status >= 500) {
        return unavailable(`${who} failed to ${verb} ${resource} (status ${status}); check its log`);
      }
      return status < 300 && body === undefined
        ? unavailable(`${who} returned a response that is not JSON; ${CHECK_ENDPOINT}`)
        : unavailable(`${who} refused to ${verb} ${resource} (status ${status}); ${CHECK_ENDPOINT}`);
  }
}

const CHECK_ENDPOINT = 'check that the address points to the API server and not to a proxy';

/** The authenticated user, if the server's message names one. */
function userIn({ body }: ApiAnswer): string | undefined {
  const message = asString(valueAt(asRecord(body), 'message')) ?? '';
  return /User "([\x21\x23-\x7e]{1,253})"/.exec(message)?.[1];
}

/**
 * The remedy for a 403 with a kubelet's credentials. It suggests no role, because a role for a kubelet would apply to the whole
 * cluster, and so undo the limits of the Node authorizer.
 */
function kubeletRemedy(node: string, verb: string): string {
  const token = 'give nodeqos a token of its own';
  return ['get', 'list', 'watch'].includes(verb)
    ? `a kubelet's credentials are limited to its own node, so check that --node-name or NODE_NAME, if set, is ${node}, or else ${token}`
    : `a kubelet's credentials are not meant for this, so ${token}`;
}

/** The server's name and the credentials of a request, for error messages. */
export interface ApiRequestContext {
  readonly name: string;
  readonly credentials: ApiCredentials;
}

/** The Failure for a redirect. Redirects are not followed, because nobody has configured their target. */
export function redirectFailure({ name }: ApiRequestContext): Failure {
  return unavailable(
    `${name} returned a redirect, which nodeqos does not follow; use the API server's direct address`,
  );
}

/** The Failure for a line of a watch that is not an event. */
export function noEventFailure({ name }: ApiRequestContext): Failure {
  return unavailable(`${name} sent data that is not a watch event; ${CHECK_ENDPOINT}`);
}

export function timeoutFailure(name: string, deadlineMs: number, { account }: ApiCredentials): Failure {
  const remedy = blockedByUnit(account.server) ?? "check the network and the server's load";
  return new TimedOut(`${name} did not answer within ${deadlineMs / 1000} s; ${remedy}`);
}

/** The Failure for a request that got no response, or a broken one. */
export function requestFailure(
  { name, credentials: { account } }: ApiRequestContext,
  error: unknown,
): Failure {
  const { server: url, ca, client } = account;
  const from = account.isInCluster === true ? 'a kubeconfig, and name that in api.kubeconfig' : account.from;
  const peer = {
    name,
    url,
    checkEndpoint: CHECK_ENDPOINT,
    noTls: 'does not speak TLS; check the URL',
    otherName: `has a certificate for a different host name; use a name from the certificate, or set tls-server-name in ${from}`,
    untrusted:
      ca === undefined
        ? `has a certificate from an authority that this system does not trust; set certificate-authority in ${from}, or add it to the system's store or SSL_CERT_FILE`
        : `has a certificate that is not signed by the CA in ${nameOf(ca, account)}; use the cluster's CA certificate`,
    clientCertificate:
      client === undefined
        ? `requires a client certificate; add one to ${from}`
        : `does not accept the client certificate in ${nameOf(client.certificate, account)}; use one that was issued by this cluster`,
  };
  return connectionFailure(peer, error);
}

/** The length to which a server's message is truncated, since it is untrusted and can be very long. */
const MAX_MESSAGE_LENGTH = 300;

/** One of the causes in a v1 Status: `reason` is from a closed vocabulary, such as DisruptionBudget. */
export interface StatusCause {
  readonly reason: string;
  readonly message: string;
}

/** Whether the status is 2xx. */
export function isSuccessStatus({ status }: ApiAnswer): boolean {
  return status >= 200 && status < 300;
}

/** The server's error message, in a form that can be appended to a message of nodeqos. */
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

/** The resource that a 404 reports as missing, such as `pods`. Undefined for any other status, and if the path itself is unknown. */
export function missingKind(answer: ApiAnswer): string | undefined {
  return answer.status === 404 ? statusKind(answer) : undefined;
}

/** The kind of object that an error is about. */
export function statusKind(answer: ApiAnswer): string | undefined {
  return asString(statusDetails(answer)['kind']);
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

/** Whether a 401 or 403 comes from authentication or authorization, and so applies to every object. */
export function isAuthFailure({ status, body }: ApiAnswer): boolean {
  const message = asString(asRecord(body)?.['message']) ?? '';
  return status === 401 || message === '' || / cannot [a-z]+ resource /.test(message);
}

function statusDetails({ body }: ApiAnswer): PlainRecord {
  return asRecord(asRecord(body)?.['details']) ?? {};
}

/** Resolves with the response, or with the error message instead of rejecting. */
export async function responseOrMessage(request: Promise<ApiAnswer>): Promise<ApiAnswer | string> {
  try {
    return await request;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
