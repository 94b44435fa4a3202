import { isIPv6 } from 'node:net';
import { EXIT, Failure } from '#agent/exit.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../https.ts';

/** A credential given as a file path or inline. */
export type FileOrText = { readonly file: string } | { readonly text: string };

/** The API server and the identity to use, as configured; no credential file has been read yet. */
export interface ApiAccount {
  /** `https://HOST:PORT` with an optional path prefix, without a trailing slash. */
  readonly server: string;
  /** For messages: the path of the kubeconfig or of the service account. */
  readonly from: string;
  /** Set for the pod's service account, which has no kubeconfig that a message could tell the user to edit. */
  readonly isInCluster?: true;
  /** The CA certificate as PEM. If absent, the authorities of the system and of Node.js are trusted. */
  readonly ca?: FileOrText;
  /** The name in the server's certificate, if it is not the host. */
  readonly serverName?: string;
  readonly token?: FileOrText;
  /** The client certificate and its key, as PEM. */
  readonly client?: { readonly certificate: FileOrText; readonly key: FileOrText };
}

/**
 * The service account of the pod that this process runs in, with the server from the environment variables that every container
 * has. The URL is always https, whatever the port, so that the token is never sent unencrypted. Throws Failure 66 outside of a
 * pod.
 */
export function inClusterAccount(
  env: Readonly<Record<string, string | undefined>>,
  directory = SERVICE_ACCOUNT_FOLDER,
): ApiAccount {
  const host = env['KUBERNETES_SERVICE_HOST'] ?? '';
  const port = env['KUBERNETES_SERVICE_PORT'] ?? '';
  if (host === '' || port === '') {
    const variables = 'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set';
    throw new Failure(
      EXIT.noInput,
      `the address of the API server is unknown: ${variables}, since nodeqos is not running in a pod; set api.kubeconfig to a kubeconfig file`,
    );
  }
  const server = serverUrl(`https://${isIPv6(host) ? `[${host}]` : host}:${port}`);
  if (server === undefined) {
    const message =
      'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not a valid host and port; set api.kubeconfig to a kubeconfig file';
    throw new Failure(EXIT.badData, message);
  }
  return {
    server,
    from: directory,
    isInCluster: true,
    ca: { file: `${directory}/ca.crt` },
    token: { file: `${directory}/token` },
  };
}

/** Normalises a server URL; undefined if it is invalid, not https, or has credentials, a query or a fragment. */
export function serverUrl(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, username, password, host, pathname, search, hash } = new URL(text);
  const hasMore = username !== '' || password !== '' || search !== '' || hash !== '';
  return protocol !== 'https:' || host === '' || hasMore
    ? undefined
    : `https://${host}${pathname.replace(/\/+$/, '')}`;
}
