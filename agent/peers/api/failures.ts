import { asRecord, asString, valueAt } from '../../../config/text/plain-value.ts';
import type { Failure } from '../../exit.ts';
import { codeOf, isUntrusted, notPermitted, unavailable, validityError } from '../https.ts';
import { blockedByUnit } from '../unit-network.ts';
import type { ApiAnswer, ApiClient } from './api-port.ts';
import { type ApiCredentials, nameOf } from './credentials.ts';
import { TooLong } from './transport.ts';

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
        `${who} does not accept ${client.identity}; give nodeqos a service account, or one that its cluster has issued as api.kubeconfig`,
      );
    case 403: {
      const remedy = `allow it the verb "${verb}" on ${resource} in a ClusterRole${needs === undefined ? '' : ` (${needs})`}`;
      return notPermitted(`${who} does not let nodeqos${knownAs(answer)} ${verb} ${resource}; ${remedy}`);
    }
    case 404:
      return unavailable(
        `${who} does not know the ${resource} that it was asked for; check that it is an API server`,
      );
    case 429:
      return unavailable(`${who} is too busy to ${verb} ${resource}; retry later`);
    default:
      if (status >= 500) {
        return unavailable(`${who} failed to ${verb} ${resource} (status ${status}); its log says why`);
      }
      return status < 300 && body === undefined
        ? unavailable(`${who} answers with something other than JSON; ${CHECK_ENDPOINT}`)
        : unavailable(`${who} does not ${verb} ${resource} (status ${status}); ${CHECK_ENDPOINT}`);
  }
}

const CHECK_ENDPOINT = 'check that an API server listens there, and not something in front of it';

/** ` (as NAME)`: the authenticated user, if the server's message names one. */
function knownAs({ body }: ApiAnswer): string {
  const message = asString(valueAt(asRecord(body), 'message')) ?? '';
  const [, name] = /User "([\x21\x23-\x7e]{1,253})"/.exec(message) ?? [];
  return name === undefined ? '' : ` (as ${name})`;
}

/** What is known of a request before there is a response. */
export interface RequestContext {
  readonly name: string;
  readonly credentials: ApiCredentials;
}

/** Redirects are not followed: their target was never configured. */
export function redirectFailure({ name }: RequestContext): Failure {
  return unavailable(`${name} answers with a redirect, which is not followed; name the API server itself`);
}

/** A line of a watch that is not an event. */
export function noEventFailure({ name }: RequestContext): Failure {
  return unavailable(`${name} sends something other than events; ${CHECK_ENDPOINT}`);
}

export function timeoutFailure(name: string, deadlineMs: number, { account }: ApiCredentials): Failure {
  const remedy = blockedByUnit(account.server) ?? 'check the network, and its load';
  return unavailable(`${name} did not answer within ${deadlineMs / 1000} s; ${remedy}`);
}

/** Maps an error of node:https, node:tls or the resolver to a Failure. */
export function connectionFailure(context: RequestContext, error: unknown): Failure {
  const { name } = context;
  if (error instanceof TooLong) {
    return unavailable(`${name} answers with more than ${error.megabytes} MB; ${CHECK_ENDPOINT}`);
  }
  const code = codeOf(error);
  const refusal = certificateFault(context, code) ?? clientCertificateFault(context, code);
  if (refusal !== undefined) return notPermitted(`${name} ${refusal}`);
  const blocked = UNSENT.test(code) ? blockedByUnit(context.credentials.account.server) : undefined;
  if (blocked !== undefined) return unavailable(`${name} cannot be reached; ${blocked}`);
  const known = CONNECTION_FAULTS.find(([codes]) => codes.test(code))?.[1];
  return unavailable(
    (known ?? '% broke off before it had answered; check whether it runs').replace('%', name),
  );
}

/** How a connection or a name lookup fails if its packets are dropped. */
const UNSENT = /^(?:ETIMEDOUT|EPERM|EAI_AGAIN)$/;

/** Messages by system, TLS and HTTP error code; % stands for the server. */
const CONNECTION_FAULTS: readonly (readonly [RegExp, string])[] = [
  [/^ECONNREFUSED$/, '% does not listen there; check the address, and whether it runs'],
  [/^(?:ENOTFOUND|EAI_AGAIN)$/, 'the name of % is not known here; check the URL and the name servers'],
  [
    /^(?:ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EADDRNOTAVAIL)$/,
    '% cannot be reached; check the address and the network',
  ],
  [
    /^(?:EPROTO|ERR_SSL_WRONG_VERSION_NUMBER|ERR_SSL_PACKET_LENGTH_TOO_LONG)$/,
    '% does not speak TLS; check the URL',
  ],
  [/^HPE_/, '% does not speak HTTP; check the URL'],
];

/** The server's certificate is untrusted, outside its validity period, or for another name. */
function certificateFault({ credentials }: RequestContext, code: string): string | undefined {
  const { account } = credentials;
  const { ca } = account;
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return `has a certificate of another name; name the server as its certificate does, or give tls-server-name in ${account.from}`;
  }
  const untimely = validityError(code);
  if (untimely !== undefined || !isUntrusted(code)) return untimely;
  if (ca === undefined) {
    return `has a certificate from an authority that this system does not trust; set certificate-authority in ${account.from}, or add it to the system's store or SSL_CERT_FILE`;
  }
  return `has a certificate that does not come from ${nameOf(ca, account)}; name the authority of the cluster there`;
}

/** TLS alerts for a rejected or missing client certificate. */
function clientCertificateFault({ credentials }: RequestContext, code: string): string | undefined {
  if (!/^ERR_SSL_.*ALERT/.test(code)) return undefined;
  const { account } = credentials;
  return account.client === undefined
    ? `requires a client certificate; add one to ${account.from}`
    : `does not accept the client certificate of ${nameOf(account.client.certificate, account)}; put one there that its cluster has issued`;
}
