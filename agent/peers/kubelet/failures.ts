import { X509Certificate } from 'node:crypto';
import { nodeOfUser } from '#agent/decide/node/node-name.ts';
import type { Failure } from '#agent/exit.ts';
import { connectionFailure } from '../connection-failure.ts';
import { notPermitted, unavailable } from '../https.ts';
import { BodyTooLarge } from '../transport.ts';
import type { KubeletAddress } from './address.ts';
import type { Credentials } from './credentials.ts';
import type { Reply } from './transport.ts';

/** Identifies a request in messages. */
export interface KubeletRequestContext {
  readonly address: KubeletAddress;
  readonly path: KubeletPath;
  readonly credentials: Credentials | undefined;
}

/** The kubelet endpoints in use. */
export type KubeletPath = '/pods' | '/stats/summary';

/** The RBAC permission for each path. nodes/pods needs the gate KubeletFineGrainedAuthz, on by default from 1.33. */
const RIGHTS = {
  '/pods': '"get" on nodes/pods, or on nodes/proxy before Kubernetes 1.33',
  '/stats/summary': '"get" on nodes/stats, as components/kubelet or the Helm value kubeletStats=true does',
} as const;

/** Maps any response other than 200 with JSON to a Failure. */
export function answerFailure(
  context: KubeletRequestContext,
  { status, contentType, contentEncoding }: Reply,
): Failure | undefined {
  const { address, path } = context;
  const who = nameOf(address);
  if (status === 401) return notAuthenticated(context);
  if (status === 403)
    return notPermitted(`${who} does not let nodeqos read ${path}; ${rightsRemedy(context)}`);
  if (status >= 300 && status < 400) {
    return unavailable(
      `${who} answered ${path} with a redirect, which nodeqos does not follow; use the kubelet's direct address`,
    );
  }
  if (status !== 200) return unavailable(`${who} ${statusProblem(context, status)}`);
  if (contentEncoding !== '' && contentEncoding !== 'identity') {
    return unavailable(`${who} answers ${path} with compression that was not requested; ${CHECK_ENDPOINT}`);
  }
  return /^application\/json(?:\s*;|$)/i.test(contentType)
    ? undefined
    : unavailable(`${who} answers ${path} with something other than JSON; ${CHECK_ENDPOINT}`);
}

/**
 * The remedy for a 403. It suggests no role for a kubelet's certificate, because such a role would apply to the whole cluster,
 * and so undo the limits of the Node authorizer.
 */
function rightsRemedy({ path, credentials }: KubeletRequestContext): string {
  const { client } = credentials ?? {};
  if (client === undefined || !isKubeletCertificate(client.certificate)) return `grant it ${RIGHTS[path]}`;
  return `a kubelet's credentials are not meant for this, so replace kubelet.clientCertificateFile and clientKeyFile with a kubelet.tokenFile of nodeqos' own, and grant that ${RIGHTS[path]}`;
}

function isKubeletCertificate(pem: string): boolean {
  const [, user] = /^CN=(.*)$/m.exec(new X509Certificate(pem).subject) ?? [];
  return nodeOfUser(user) !== undefined;
}

/** The message for a status that is neither a redirect nor an authentication or authorization error. */
function statusProblem({ address, path }: KubeletRequestContext, status: number): string {
  if (status === 404) return `does not serve ${path}; check that the address points to a kubelet`;
  if (status === 429) return `is too busy to answer ${path}; retry later`;
  return status === 400 && address.scheme === 'http'
    ? `rejects the request for ${path}; check whether it expects https`
    : `failed to answer ${path} (status ${status}); check its log`;
}

/** The remedy for a response that a kubelet would not send. */
export const CHECK_ENDPOINT = 'check that the address points to the kubelet and not to a proxy';

function notAuthenticated({ address, path, credentials }: KubeletRequestContext): Failure {
  const who = nameOf(address);
  if (credentials === undefined) {
    return notPermitted(
      `${who} requires authentication for ${path}, but nodeqos sends no credentials over http; use its https port (10250)`,
    );
  }
  const { token, client } = credentials;
  if (token !== undefined) {
    const remedy = 'set kubelet.tokenFile to a token that was issued by this cluster';
    return notPermitted(`${who} does not accept the token in ${token.file}; ${remedy}`);
  }
  if (client !== undefined) {
    const remedy =
      "set kubelet.clientCertificateFile and clientKeyFile to a pair that is signed by the CA in the kubelet's clientCAFile";
    return notPermitted(`${who} does not accept the client certificate in ${client.file}; ${remedy}`);
  }
  return notPermitted(
    `${who} requires authentication for ${path}; set kubelet.tokenFile, or kubelet.clientCertificateFile and clientKeyFile`,
  );
}

/** The Failure for a request that got no response, or a broken one. */
export function requestFailure(
  { address, path, credentials }: KubeletRequestContext,
  error: unknown,
): Failure {
  const { client, trustedFiles = [] } = credentials ?? {};
  const peer = {
    name: nameOf(address),
    url: address.text,
    checkEndpoint: CHECK_ENDPOINT,
    noTls: 'does not speak TLS; check the URL, and whether it expects http',
    otherName: `has a certificate for a different host name${namesOf(error)}; set kubelet.serverName to the expected name`,
    untrusted: `has a certificate that is not signed by the CA in ${trustedFiles.join(' or ')}; set kubelet.caFile to the cluster's CA, or to the node's /var/lib/kubelet/pki/kubelet.crt if the certificate is self-signed`,
    checkCertificate:
      'with serverTLSBootstrap, find its pending request with kubectl get csr, and approve it with kubectl certificate approve NAME',
    clientCertificate:
      client === undefined
        ? 'requires a client certificate; set kubelet.clientCertificateFile and clientKeyFile'
        : `does not accept the client certificate in ${client.file}; set kubelet.clientCertificateFile and clientKeyFile to a pair that is signed by the CA in the kubelet's clientCAFile`,
  };
  if (error instanceof BodyTooLarge && path === '/pods') {
    const remedy = `if the node has thousands of finished pods, delete them or give --pods api; otherwise ${CHECK_ENDPOINT}`;
    return connectionFailure({ ...peer, checkEndpoint: remedy }, error);
  }
  return connectionFailure(peer, error);
}

/** Formats the certificate's subject alternative names as ` (node-1, 10.0.0.7)`. They are untrusted input, so they are filtered. */
function namesOf(error: unknown): string {
  const certificate = error instanceof Error && 'cert' in error ? error.cert : undefined;
  const altNames =
    typeof certificate === 'object' && certificate !== null && 'subjectaltname' in certificate
      ? certificate.subjectaltname
      : undefined;
  if (typeof altNames !== 'string') return '';
  const names = [...altNames.matchAll(/(?:DNS|IP Address):([A-Za-z0-9.:*_-]{1,253})(?=,|$)/g)].map(
    ([, name = '']) => name,
  );
  return names.length === 0 ? '' : ` (${names.slice(0, 5).join(', ')})`;
}

/** The kubelet's name in messages. */
export function nameOf({ text }: KubeletAddress): string {
  return `the kubelet at ${text}`;
}
