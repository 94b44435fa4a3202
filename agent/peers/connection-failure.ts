import { codeOf } from '#cgroup/disk/system-error.ts';
import type { Failure } from '../exit.ts';
import { notPermitted, unavailable } from './https.ts';
import { BodyTooLarge } from './transport.ts';
import { blockedByUnit } from './unit-network.ts';

/** A server, with the error messages that are specific to it. Each problem continues a sentence that starts with `name`. */
export interface Peer {
  readonly name: string;
  readonly url: string;
  /** The remedy for a response that this server would not send. */
  readonly checkEndpoint: string;
  readonly noTls: string;
  /** The message if the server's certificate is for another host name. */
  readonly otherName: string;
  readonly untrusted: string;
  /** The message if the server rejects the client certificate, or requires one and gets none. */
  readonly clientCertificate: string;
  /** The remedy if the server has no certificate to present. */
  readonly checkCertificate?: string;
}

/** OpenSSL's error codes for an invalid certificate chain (X509_V_ERR_*, as Node names them). */
const UNTRUSTED =
  /^(?:UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|CERT_|CRL_|INVALID_(?:CA|PURPOSE)|PATH_LENGTH_|HOSTNAME_MISMATCH|ERROR_IN_CERT)/;

/** The TLS alerts that reject a client certificate, by their numbers in RFC 8446, section 6. */
const CLIENT_CERTIFICATE_ALERTS: readonly number[] = [42, 43, 44, 45, 46, 48, 49, 51, 116];
const INTERNAL_ERROR_ALERT = 80;

/** The error codes of a connection or a name lookup whose packets are dropped. */
const UNSENT = /^(?:ETIMEDOUT|EPERM|EAI_AGAIN)$/;

/** Maps an error of node:https, node:tls or the resolver to a Failure. */
export function connectionFailure(peer: Peer, error: unknown): Failure {
  const { name } = peer;
  if (error instanceof BodyTooLarge)
    return unavailable(`${name} returned ${error.message}; ${peer.checkEndpoint}`);
  // Node.js reports an early alert as EPROTO, like a server without TLS. Only the message tells them apart.
  const [, alert] = /SSL alert number (\d+)/.exec(String(error)) ?? [];
  if (alert !== undefined) return alertFailure(peer, Number(alert));
  const code = codeOf(error) ?? '';
  const refusal = handshakeProblem(peer, code);
  if (refusal !== undefined) return notPermitted(`${name} ${refusal}`);
  const blocked = UNSENT.test(code) ? blockedByUnit(peer.url) : undefined;
  if (blocked !== undefined) return unavailable(`${name} cannot be reached; ${blocked}`);
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return unavailable(`the host name of ${name} cannot be resolved; check the URL and DNS`);
  return unavailable(`${name} ${networkProblem(peer, code)}`);
}

function alertFailure(
  { name, clientCertificate, checkCertificate = 'check its log' }: Peer,
  alert: number,
): Failure {
  if (CLIENT_CERTIFICATE_ALERTS.includes(alert)) return notPermitted(`${name} ${clientCertificate}`);
  return unavailable(
    alert === INTERNAL_ERROR_ALERT
      ? `${name} ended the TLS handshake with an internal error, so it may have no serving certificate yet; ${checkCertificate}`
      : `${name} refused the TLS handshake (alert ${alert}); check which TLS versions, ciphers, host names and client certificates it accepts`,
  );
}

function handshakeProblem(peer: Peer, code: string): string | undefined {
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return peer.otherName;
  if (code === 'CERT_HAS_EXPIRED') return 'has an expired certificate; renew it, or correct the system clock';
  if (code === 'CERT_NOT_YET_VALID')
    return 'has a certificate that is not valid yet; correct the system clock';
  if (UNTRUSTED.test(code)) return peer.untrusted;
  return /^ERR_SSL_.*ALERT/.test(code) ? peer.clientCertificate : undefined;
}

function networkProblem(peer: Peer, code: string): string {
  if (code === 'ECONNREFUSED') return 'refused the connection; check the address, and that it is running';
  if (/^(?:ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EADDRNOTAVAIL)$/.test(code))
    return 'cannot be reached; check the address and the network';
  if (/^(?:EPROTO|ERR_SSL_WRONG_VERSION_NUMBER|ERR_SSL_PACKET_LENGTH_TOO_LONG)$/.test(code))
    return peer.noTls;
  if (code.startsWith('HPE_')) return 'does not speak HTTP; check the URL';
  return 'closed the connection before completing its response; check that it is running';
}
