import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { checkIdentity } from '#agent/peers/transport.ts';
import { CertificateAuthority } from '#test/fakes/peers/certificates.ts';

const names = ['IP:fd00::1', 'IP:127.0.0.1', 'DNS:node'];
const { certificate } = new CertificateAuthority().issue({ commonName: 'node', use: 'server', names });

it.each([
  ['fd00::1', true],
  ['fd00:0:0:0:0:0:0:1', true],
  ['127.0.0.1', true],
  ['node', true],
  ['fd00::2', false],
  ['fe80::1%lo', false],
  ['other', false],
])("a server's certificate matches the host %s: %s", (host, matches) => {
  expect(checkIdentity(host, new X509Certificate(certificate).toLegacyObject()) === undefined).toBe(matches);
});
