import { EXIT, Failure } from '../exit.ts';

/** What OpenSSL finds wrong with a chain of certificates (X509_V_ERR_*, as Node names them). */
const UNTRUSTED =
  /^(?:UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|CERT_|CRL_|INVALID_(?:CA|PURPOSE)|PATH_LENGTH_|HOSTNAME_MISMATCH|ERROR_IN_CERT)/;

/** Whether an error code means an untrusted certificate. */
export function isUntrusted(code: string): boolean {
  return UNTRUSTED.test(code);
}

/** The message, after the peer's name, for a certificate outside its validity period; undefined for other codes. */
export function validityError(code: string): string | undefined {
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return 'has an expired certificate; renew it, or set the clock right';
    case 'CERT_NOT_YET_VALID':
      return 'has a certificate that is not valid yet; set the clock right';
    default:
      return undefined;
  }
}

/** Where the kubelet puts the service account of a pod (ServiceAccount admission). */
export const SERVICE_ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Matches each certificate in a PEM file. */
export const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** The code of a Node.js error; '' if it has none. */
export function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : '';
}

/** A Failure with exit status 69. */
export function unavailable(message: string): Failure {
  return new Failure(EXIT.unavailable, message);
}

/** A Failure with exit status 77. */
export function notPermitted(message: string): Failure {
  return new Failure(EXIT.notPermitted, message);
}
