import { createHash, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';

/** A certificate and its key, both as PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

/** Who a certificate is for. */
export interface CertificateOf {
  readonly commonName: string;
  /** A Kubernetes API server takes it as the user's group. */
  readonly organization?: string;
  readonly use: 'server' | 'client';
  /** Such as `IP:127.0.0.1` and `DNS:localhost`, which are those of a server unless others are given. */
  readonly names?: readonly string[];
}

/** Makes real certificates (RFC 5280) with Node.js alone, signed by an authority that is there as long as the test runs. */
export class CertificateAuthority implements KeyPair {
  readonly certificate: string;
  readonly key: string;
  readonly #commonName: string;

  /** With a `parent`, it is an intermediate. */
  constructor(commonName = 'test-authority', parent?: CertificateAuthority) {
    const issuer = parent && { commonName: parent.#commonName, key: parent.key };
    const { certificate, key } = made(
      { commonName },
      [extension(BASIC_CONSTRAINTS, der(TAG.boolean, hex('ff')))],
      issuer,
    );
    this.certificate = certificate;
    this.key = key;
    this.#commonName = commonName;
  }

  issue(of: CertificateOf): KeyPair {
    const names = of.names ?? (of.use === 'server' ? ['IP:127.0.0.1', 'DNS:localhost'] : []);
    const extensions = [
      extension(BASIC_CONSTRAINTS),
      extension(EXTENDED_KEY_USAGE, USES[of.use]),
      ...(names.length === 0 ? [] : [extension(SUBJECT_ALT_NAME, ...names.map(generalName))]),
    ];
    return made(of, extensions, { commonName: this.#commonName, key: this.key });
  }
}

const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
};
const NAME_TAGS: Readonly<Record<string, number>> = { email: 0x81, DNS: 0x82, URI: 0x86, IP: 0x87 };

const COMMON_NAME = der(TAG.oid, hex('550403'));
const ORGANIZATION = der(TAG.oid, hex('55040a'));
const SUBJECT_KEY_IDENTIFIER = der(TAG.oid, hex('551d0e'));
const SUBJECT_ALT_NAME = der(TAG.oid, hex('551d11'));
const BASIC_CONSTRAINTS = der(TAG.oid, hex('551d13'));
const AUTHORITY_KEY_IDENTIFIER = der(TAG.oid, hex('551d23'));
const EXTENDED_KEY_USAGE = der(TAG.oid, hex('551d25'));
const USES = { server: der(TAG.oid, hex('2b06010505070301')), client: der(TAG.oid, hex('2b06010505070302')) };
const ECDSA_WITH_SHA256 = sequence(der(TAG.oid, hex('2a8648ce3d040302')));
const DAY_MS = 86_400_000;

/** Without an issuer, it signs for itself. */
function made(
  { commonName, organization }: Pick<CertificateOf, 'commonName' | 'organization'>,
  extensions: readonly Buffer[],
  issuer?: { readonly commonName: string; readonly key: string },
): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const signer = issuer ?? { commonName, key };
  // Two authorities can have the same name.
  const identifiers = [
    sequence(SUBJECT_KEY_IDENTIFIER, der(TAG.octets, der(TAG.octets, identifierOf(key)))),
    extension(AUTHORITY_KEY_IDENTIFIER, der(0x80, identifierOf(signer.key))),
  ];
  const signed = sequence(
    der(TAG.version, der(TAG.integer, hex('02'))),
    der(TAG.integer, hex('01'), randomBytes(8)),
    ECDSA_WITH_SHA256,
    distinguishedName(signer.commonName),
    sequence(utcTime(Date.now() - DAY_MS), utcTime(Date.now() + 2 * DAY_MS)),
    distinguishedName(commonName, organization),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(TAG.extensions, sequence(...extensions, ...identifiers)),
  );
  const signature = der(TAG.bits, hex('00'), sign('sha256', signed, signer.key));
  return { certificate: new X509Certificate(sequence(signed, ECDSA_WITH_SHA256, signature)).toString(), key };
}

function identifierOf(key: string): Buffer {
  return createHash('sha1').update(key).digest();
}

function distinguishedName(commonName: string, organization?: string): Buffer {
  const part = (oid: Buffer, text: string): Buffer =>
    der(TAG.set, sequence(oid, der(TAG.utf8, Buffer.from(text))));
  return sequence(
    ...(organization === undefined ? [] : [part(ORGANIZATION, organization)]),
    part(COMMON_NAME, commonName),
  );
}

function extension(oid: Buffer, ...values: readonly Buffer[]): Buffer {
  return sequence(oid, der(TAG.octets, sequence(...values)));
}

function generalName(name: string): Buffer {
  const [, kind = '', value = ''] = /^(\w+):(.*)$/.exec(name) ?? [];
  const tag = NAME_TAGS[kind];
  if (tag === undefined)
    throw new Error(`${name}: give one of ${Object.keys(NAME_TAGS).join(', ')} before the colon`);
  return der(tag, kind === 'IP' ? addressBytes(value) : Buffer.from(value));
}

function addressBytes(address: string): Buffer {
  if (!address.includes(':')) return Buffer.from(address.split('.').map(Number));
  const [head = '', tail = ''] = address
    .split('::')
    .map((part) => part.replaceAll(/(\w+):?/g, (_, group: string) => group.padStart(4, '0')));
  return hex(head + tail.padStart(32 - head.length, '0'));
}

function utcTime(ms: number): Buffer {
  return der(TAG.utcTime, Buffer.from(`${new Date(ms).toISOString().replaceAll(/\D/g, '').slice(2, 14)}Z`));
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return der(TAG.sequence, ...parts);
}

/** A tag, the length in its shortest form, and the content. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const size = content.length;
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Buffer.from([tag, ...length]), content]);
}

function hex(digits: string): Buffer {
  return Buffer.from(digits, 'hex');
}
