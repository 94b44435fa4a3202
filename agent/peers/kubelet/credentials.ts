import { X509Certificate } from 'node:crypto';
import { EXIT, Failure } from '#agent/exit.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import type { KubeletAccess } from '#config/nodeqos/settings.ts';
import { PEM_CERTIFICATE } from '../https.ts';
import type { KubeletAddress } from './address.ts';
import type { KubeletCredentialFiles } from './credential-files.ts';

/** A bearer token and its file. The path may be logged, the token never. */
interface BearerToken {
  readonly token: string;
  readonly file: string;
}

/** A TLS client certificate, which is used with or instead of a token. */
interface ClientCertificate {
  readonly certificate: string;
  readonly key: string;
  readonly file: string;
  readonly keyFile: string;
}

/** The credentials of a request over TLS. */
export interface Credentials {
  readonly token?: BearerToken;
  readonly client?: ClientCertificate;
  /** The trust anchors for the kubelet's certificate, one PEM each. Never empty. */
  readonly trusted: readonly string[];
  /** The files of `trusted`. */
  readonly trustedFiles: readonly string[];
}

/**
 * Rereads the credentials for each request: a token lasts about an hour, and rotation replaces its file. With a client
 * certificate, a token is sent only if it is configured too. Throws Failure: 66 for a missing file or without any CA, 77 if
 * not permitted, 65 if malformed.
 */
export function readCredentials(
  access: KubeletAccess,
  address: KubeletAddress,
  files: KubeletCredentialFiles,
): Credentials {
  const client = clientCertificate(access, files);
  const token = client === undefined || access.tokenFile !== undefined ? bearer(access, files) : undefined;
  return {
    token,
    client,
    ...trustedCertificates(access, address, files),
  };
}

function bearer({ tokenFile }: KubeletAccess, files: KubeletCredentialFiles): BearerToken | undefined {
  const file = tokenFile ?? files.serviceAccountToken;
  const text = tokenFile === undefined ? textIfThere(file, files) : textOf('kubelet.tokenFile', file, files);
  if (text === undefined) return undefined;
  const token = text.trim();
  // Accept only visible ASCII characters. Anything else is invalid in a header, and may mean that the file holds other secrets.
  if (!/^[\x21-\x7e]+$/.test(token)) {
    throw new Failure(
      EXIT.badData,
      `${file} does not contain a valid bearer token; set kubelet.tokenFile to a file that contains only the token`,
    );
  }
  return { token, file };
}

function clientCertificate(
  access: KubeletAccess,
  files: KubeletCredentialFiles,
): ClientCertificate | undefined {
  const { clientCertificateFile: file, clientKeyFile: keyFile } = access;
  if (file === undefined || keyFile === undefined) return undefined;
  const certificate = textOf('kubelet.clientCertificateFile', file, files);
  if (certificatesIn(certificate, file).length === 0)
    throw noCertificate(file, 'kubelet.clientCertificateFile');
  return { certificate, key: textOf('kubelet.clientKeyFile', keyFile, files), file, keyFile };
}

function trustedCertificates(
  { caFile }: KubeletAccess,
  address: KubeletAddress,
  files: KubeletCredentialFiles,
): Pick<Credentials, 'trusted' | 'trustedFiles'> {
  if (caFile !== undefined) {
    const trusted = certificatesIn(textOf('kubelet.caFile', caFile, files), caFile);
    if (trusted.length === 0) throw noCertificate(caFile, 'kubelet.caFile');
    return { trusted, trustedFiles: [caFile] };
  }
  // A kubelet's certificate is signed by the cluster or self-signed, so trust the cluster's CA and, for the local kubelet, its own
  // certificate. Both files are as trustworthy as their directories.
  const usual = [files.serviceAccountCa, ...(address.isLoopback ? [files.ownCertificate] : [])];
  const found = usual.flatMap((file) => {
    const text = textIfThere(file, files);
    return text === undefined ? [] : [{ file, certificates: certificatesIn(text, file) }];
  });
  const trusted = found.flatMap(({ certificates }) => certificates);
  if (trusted.length > 0) return { trusted, trustedFiles: found.map(({ file }) => file) };
  const which = found.length === 0 ? 'exists' : 'contains a certificate';
  throw new Failure(
    EXIT.noInput,
    `there is no CA to verify the kubelet at ${address.text} with: ${neither(usual)} ${which}; set kubelet.caFile to the CA that signed its certificate`,
  );
}

function neither(files: readonly string[]): string {
  return files.length === 1 ? `no file ${files.join('')}` : `neither ${files.join(' nor ')}`;
}

/** The certificates of a PEM file, which may contain a key as well. Throws Failure 65 for one that is damaged. */
function certificatesIn(text: string, file: string): readonly string[] {
  const found = text.match(PEM_CERTIFICATE) ?? [];
  for (const pem of found) {
    try {
      new X509Certificate(pem);
    } catch {
      throw new Failure(EXIT.badData, `${file} contains an invalid certificate; recreate the file`);
    }
  }
  return found;
}

function noCertificate(file: string, setting: string): Failure {
  return new Failure(EXIT.badData, `${file} contains no PEM certificate; set ${setting} to a file that does`);
}

function textIfThere(file: string, { tree }: KubeletCredentialFiles): string | undefined {
  return tree.readFile(file).kind === 'missing' ? undefined : readInputFile(file, tree).text;
}

function textOf(setting: string, file: string, { tree }: KubeletCredentialFiles): string {
  try {
    return readInputFile(file, tree).text;
  } catch (error) {
    if (error instanceof Failure) throw new Failure(error.status, `${setting}: ${error.message}`);
    throw error;
  }
}
