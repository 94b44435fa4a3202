import { X509Certificate } from 'node:crypto';
import type { RequestOptions } from 'node:https';
import { createSecureContext } from 'node:tls';
import { EXIT, Failure } from '#agent/exit.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import type { ApiAccess } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import { PEM_CERTIFICATE, SERVICE_ACCOUNT_FOLDER } from '../https.ts';
import { type ApiAccount, type FileOrText, inClusterAccount } from './account.ts';
import { type KubeconfigPathResolver, readKubeconfig } from './kubeconfig.ts';
import { readSystemAuthorities } from './system-authorities.ts';

/** The credentials of a request to the API server. */
export interface ApiCredentials {
  readonly account: ApiAccount;
  readonly headers: Readonly<Record<string, string>>;
  /** The certificates, the key, and the name that the server's certificate must have. */
  readonly tls: Pick<RequestOptions, 'ca' | 'cert' | 'key' | 'servername'>;
  /** The system's CA certificates as PEM. Set only if the account names no CA. */
  readonly systemAuthorities?: string;
}

/** Where the server address and the credentials come from. */
export interface CredentialSources {
  readonly access: Pick<ApiAccess, 'kubeconfig'>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Overrides the default service account directory. */
  readonly serviceAccountDirectory?: string;
  /** Resolves the paths in a kubeconfig that lies inside a root. */
  readonly locate?: KubeconfigPathResolver;
}

/**
 * Rereads all credentials for each request, since rotation replaces the files: tokens last about an hour, client
 * certificates months. Throws Failure: 66 if missing, 77 if not permitted, 65 if malformed.
 */
export function readApiCredentials(sources: CredentialSources): ApiCredentials {
  const account = accountOf(sources);
  const { token, ca, client, serverName } = account;
  const headers: Record<string, string> =
    token === undefined ? {} : { authorization: `Bearer ${tokenOf(token, account)}` };
  const tls = {
    ...defined({ ca: ca && textOf(ca) }),
    ...(client === undefined ? {} : { cert: textOf(client.certificate), key: textOf(client.key) }),
    ...defined({ servername: serverName }),
  };
  requireUsable(account, tls);
  const system = ca === undefined ? { systemAuthorities: readSystemAuthorities(sources.env) } : {};
  return { account, headers, tls, ...system };
}

function accountOf({ access, env, serviceAccountDirectory, locate }: CredentialSources): ApiAccount {
  const { kubeconfig } = access;
  if (kubeconfig === undefined) {
    return inClusterAccount(env, serviceAccountDirectory ?? SERVICE_ACCOUNT_FOLDER);
  }
  return readKubeconfig(readInputFile(kubeconfig), locate);
}

function textOf(source: FileOrText): string {
  return 'text' in source ? source.text : readInputFile(source.file).text;
}

function tokenOf(source: FileOrText, account: ApiAccount): string {
  const token = textOf(source).trim();
  // Accept only visible ASCII characters, since the token goes into an HTTP header.
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  const place = nameOf(source, account);
  throw new Failure(
    EXIT.badData,
    `${place} does not contain a valid bearer token; replace it with a service account token`,
  );
}

/** The file that a credential comes from, for messages. */
export function nameOf(source: FileOrText, account: ApiAccount): string {
  return 'file' in source ? source.file : account.from;
}

/**
 * Validates the certificates in advance, because Node.js silently skips an invalid CA, and its error for a damaged key may quote
 * the key.
 */
function requireUsable(account: ApiAccount, tls: ApiCredentials['tls']): void {
  const { ca, client } = account;
  if (ca !== undefined && !areCertificates(String(tls.ca)))
    throw new Failure(
      EXIT.badData,
      `${nameOf(ca, account)}: the CA certificate is missing or invalid; provide one in PEM format`,
    );
  if (client === undefined) return;
  try {
    createSecureContext({ cert: tls.cert, key: tls.key });
  } catch {
    const { certificate, key } = client;
    const places = [...new Set([nameOf(certificate, account), nameOf(key, account)])].join(' and ');
    throw new Failure(
      EXIT.badData,
      `${places}: the client certificate or its key is missing or invalid; provide a matching pair in PEM format, without a passphrase`,
    );
  }
}

function areCertificates(pem: string): boolean {
  const found = pem.match(PEM_CERTIFICATE) ?? [];
  try {
    return found.map((one) => new X509Certificate(one)).length > 0;
  } catch {
    return false;
  }
}
