import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import {
  createSecureContext,
  rootCertificates,
  type SecureContext,
  type SecureContextOptions,
} from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { PEM_CERTIFICATE } from '../https.ts';

/** The CA bundles of Debian, Red Hat (two generations), SUSE and Alpine. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
/** The largest CA file that is read. A distribution's bundle has about 200 kB. */
const MAX_FILE_BYTES = 8 * 1024 * 1024;

/**
 * The system's certificate authorities as PEM. kubectl trusts them if a kubeconfig names none, whereas Node.js has only its
 * built-in list. Unreadable files are skipped.
 */
export function readSystemAuthorities(env: Readonly<Record<string, string | undefined>>): string {
  const { SSL_CERT_FILE: file = '', SSL_CERT_DIR: directories = '', NODE_EXTRA_CA_CERTS: extra } = env;
  const bundle = file === '' ? BUNDLES.find((path) => existsSync(path)) : file;
  return [bundle, extra, ...directories.split(':').flatMap(filesIn)]
    .filter((path) => path !== undefined)
    .map(textOf)
    .join('\n');
}

let cached: { readonly inputs: readonly unknown[]; readonly context: SecureContext } | undefined;

/**
 * A TLS context that trusts these authorities and those of Node.js. The last context is cached, because parsing the certificates
 * is slow.
 */
export function tlsContextWithAuthorities(
  authorities: string,
  { cert, key }: Pick<SecureContextOptions, 'cert' | 'key'>,
): SecureContext {
  const inputs = [authorities, cert, key];
  if (cached === undefined || !isDeepStrictEqual(cached.inputs, inputs)) {
    const all = [...rootCertificates, ...(authorities.match(PEM_CERTIFICATE) ?? [])];
    const distinct = new Map(all.map((pem) => [pem.replace(/\s/g, ''), pem]));
    const ca = [...distinct.values()];
    cached = { inputs, context: createSecureContext({ ca, cert, key, allowPartialTrustChain: true }) };
  }
  return cached.context;
}

function filesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}

function textOf(path: string): string {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= MAX_FILE_BYTES ? readFileSync(path, 'utf8') : '';
  } catch {
    return '';
  }
}
