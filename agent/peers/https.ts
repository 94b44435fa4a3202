import { EXIT, Failure } from '../exit.ts';

/** Where the kubelet puts the service account of a pod (ServiceAccount admission). */
export const SERVICE_ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Matches each certificate in a PEM file. */
export const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** A Failure with exit status 69. */
export function unavailable(message: string): Failure {
  return new Failure(EXIT.unavailable, message);
}

/** A Failure with exit status 77. */
export function notPermitted(message: string): Failure {
  return new Failure(EXIT.notPermitted, message);
}
