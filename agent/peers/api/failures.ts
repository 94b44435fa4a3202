import { asRecord, asString, valueAt } from '../../../config/text/plain-value.ts';
import type { Failure } from '../../exit.ts';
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

/** For a request that got no response, or a broken one. */
export function requestFailure({ name, credentials: { account } }: RequestContext, error: unknown): Failure {
  const { server: url, ca, client, from } = account;
  const peer = {
    name,
    url,
    checkEndpoint: CHECK_ENDPOINT,
    noTls: 'does not speak TLS; check the URL',
    otherName: `has a certificate of another name; name the server as its certificate does, or give tls-server-name in ${from}`,
    untrusted:
      ca === undefined
        ? `has a certificate from an authority that this system does not trust; set certificate-authority in ${from}, or add it to the system's store or SSL_CERT_FILE`
        : `has a certificate that does not come from ${nameOf(ca, account)}; name the authority of the cluster there`,
    clientCertificate:
      client === undefined
        ? `requires a client certificate; add one to ${from}`
        : `does not accept the client certificate of ${nameOf(client.certificate, account)}; put one there that its cluster has issued`,
  };
  return connectionFailure(peer, error);
}
