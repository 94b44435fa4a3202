import { chmodSync, mkdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Failure } from '#agent/exit.ts';
import { HOST_PATHS } from '#agent/observe/files/input-file.ts';
import { kubeletAddress } from '#agent/peers/kubelet/address.ts';
import { hasKubeletCredentials } from '#agent/peers/kubelet/credential-files.ts';
import { readCredentials } from '#agent/peers/kubelet/credentials.ts';
import type { KubeletAccess } from '#config/nodeqos/settings.ts';
import { KubeletHarness, never, refusalOf, TOKEN } from '#test/fakes/peers/kubelet-harness.ts';

const HERE = kubeletAddress('https://127.0.0.1:10250');
const ELSEWHERE = kubeletAddress('https://10.0.0.7:10250');

let scene: KubeletHarness;
beforeAll(() => {
  scene = new KubeletHarness();
});
afterAll(() => {
  scene.remove();
});

function read(access: Partial<KubeletAccess>, address = HERE, files = scene.files) {
  return readCredentials({ deadlineMs: 1, ...access }, address, files);
}

/** As a pod has them that runs on the machine of a kubelet that signs for itself. */
function usualFiles() {
  const own = scene.authority.certificate;
  for (const folder of ['usual', 'usual/account', 'usual/pki'])
    mkdirSync(scene.path(folder), { recursive: true });
  return {
    tree: HOST_PATHS,
    serviceAccountToken: scene.write('usual/account/token', TOKEN),
    serviceAccountCa: scene.write('usual/account/ca.crt', own),
    ownCertificate: scene.write('usual/pki/kubelet.crt', own),
  };
}

describe('the credentials for a kubelet', () => {
  it('are the configured token and CA', () => {
    const [caFile, tokenFile] = [scene.path('ca.crt'), scene.path('token')];
    expect(read({ caFile, tokenFile })).toEqual({
      token: { token: TOKEN, file: tokenFile },
      trusted: [scene.authority.certificate.trim()],
      trustedFiles: [caFile],
    });
  });

  it("default to the service account, and trust the kubelet's own certificate only on this machine", () => {
    const files = usualFiles();
    const token = { token: TOKEN, file: files.serviceAccountToken };
    const certificate = scene.authority.certificate.trim();
    expect(read({}, HERE, files)).toEqual({
      token,
      trusted: [certificate, certificate],
      trustedFiles: [files.serviceAccountCa, files.ownCertificate],
    });
    expect(read({}, ELSEWHERE, files)).toEqual({
      token,
      trusted: [certificate],
      trustedFiles: [files.serviceAccountCa],
    });
  });

  it("omit the service account's token if a client certificate is configured", () => {
    const files = usualFiles();
    const pair = scene.authority.issue({ commonName: 'nodeqos', use: 'client' });
    // As the kubelet keeps its own: both in one file.
    const file = scene.write('client.pem', pair.certificate + pair.key);
    const access = { clientCertificateFile: file, clientKeyFile: file };
    const both = pair.certificate + pair.key;
    const client = { certificate: both, key: both, file, keyFile: file };
    expect(read(access, ELSEWHERE, files)).toMatchObject({ client });
    expect(read(access, ELSEWHERE, files).token).toBeUndefined();
    expect(read({ ...access, tokenFile: scene.path('token') }, ELSEWHERE, files).token?.token).toBe(TOKEN);
  });

  it('count as present if the service account exists or a token or certificate is configured', () => {
    const { files } = scene;
    expect(hasKubeletCredentials({ deadlineMs: 1 }, files)).toBe(false);
    expect(hasKubeletCredentials({ deadlineMs: 1 }, usualFiles())).toBe(true);
    expect(hasKubeletCredentials({ deadlineMs: 1, tokenFile: '/t' }, files)).toBe(true);
    expect(hasKubeletCredentials({ deadlineMs: 1, clientCertificateFile: '/c' }, files)).toBe(true);
  });
});

describe('unusable kubelet credentials give', () => {
  const ca = (): string => scene.path('ca.crt');

  it.each(['tokenFile', 'caFile'] as const)('exit status 66 if %s names a missing file', (setting) => {
    const path = scene.path('nowhere');
    expect(() => read({ caFile: ca(), [setting]: path })).toThrow(
      new Failure(66, `kubelet.${setting}: ${path}: there is no such file; check the path`),
    );
  });

  it('exit status 66 if the client certificate or its key is missing', () => {
    const path = scene.path('nowhere');
    const missing = (setting: string): Failure =>
      new Failure(66, `kubelet.${setting}: ${path}: there is no such file; check the path`);
    expect(() => read({ clientCertificateFile: path, clientKeyFile: path })).toThrow(
      missing('clientCertificateFile'),
    );
    expect(() => read({ clientCertificateFile: ca(), clientKeyFile: path })).toThrow(
      missing('clientKeyFile'),
    );
  });

  it.skipIf(process.getuid?.() === 0)('exit status 77 if the token may not be read', () => {
    const tokenFile = scene.write('hidden', TOKEN);
    chmodSync(tokenFile, 0);
    expect(() => read({ caFile: ca(), tokenFile })).toThrow(
      new Failure(77, `kubelet.tokenFile: ${tokenFile}: not permitted to read it; run as a user who may`),
    );
  });

  it("exit status 77 if the service account's files may not be read", () => {
    const failed = { kind: 'failed', code: 'EACCES' } as const;
    const files = { ...scene.files, tree: { ...HOST_PATHS, readFile: () => failed } };
    const path = files.serviceAccountToken;
    expect(() => read({}, HERE, files)).toThrow(
      new Failure(77, `${path}: not permitted to read it; run as a user who may`),
    );
  });

  it.each([
    ['is empty, as it is for a moment while it is replaced', ''],
    ['holds several words', 'secret one\nsecret two'],
    ['holds characters that are invalid in a header', 'secr\u00e9t'],
  ])('exit status 65 if the token file %s', (_, text) => {
    const tokenFile = scene.write('odd-token', text);
    const message = `${tokenFile} does not contain a valid bearer token; set kubelet.tokenFile to a file that contains only the token`;
    expect(() => read({ caFile: ca(), tokenFile })).toThrow(new Failure(65, message));
  });

  it('exit status 65 if the CA file has no certificate or a damaged one', () => {
    const key = scene.write('key.pem', scene.serving.key);
    expect(() => read({ caFile: key })).toThrow(
      new Failure(65, `${key} contains no PEM certificate; set kubelet.caFile to a file that does`),
    );
    expect(() => read({ clientCertificateFile: key, clientKeyFile: key })).toThrow(
      new Failure(
        65,
        `${key} contains no PEM certificate; set kubelet.clientCertificateFile to a file that does`,
      ),
    );
    const damaged = scene.write(
      'bad.pem',
      scene.authority.certificate.replace(/M[A-Za-z0-9]{9}/, 'AAAAAAAAAA'),
    );
    expect(() => read({ caFile: damaged })).toThrow(
      new Failure(65, `${damaged} contains an invalid certificate; recreate the file`),
    );
  });

  it('exit status 65 if the key belongs to another certificate', async () => {
    const pair = scene.authority.issue({ commonName: 'nodeqos', use: 'client' });
    const certificate = scene.write('one.pem', pair.certificate);
    const key = scene.write('other.key', scene.serving.key);
    const access = { clientCertificateFile: certificate, clientKeyFile: key };
    expect(await refusalOf(scene.client('https://127.0.0.1:9', access).get('/pods', never()))).toEqual([
      65,
      `${certificate} and ${key} are not a valid key pair; provide a certificate and its matching key in PEM format, without a passphrase`,
    ]);
  });

  it('exit status 66 if no CA is configured or found', () => {
    const { serviceAccountCa, ownCertificate } = scene.files;
    const why = (address: string, files: string): Failure =>
      new Failure(
        66,
        `there is no CA to verify the kubelet at ${address} with: ${files} exists; set kubelet.caFile to the CA that signed its certificate`,
      );
    expect(() => read({})).toThrow(why(HERE.text, `neither ${serviceAccountCa} nor ${ownCertificate}`));
    expect(() => read({}, ELSEWHERE)).toThrow(why(ELSEWHERE.text, `no file ${serviceAccountCa}`));
  });

  it('exit status 66 if the default CA files contain no certificate', () => {
    const files = { ...usualFiles(), ownCertificate: '/nowhere' };
    scene.write('usual/account/ca.crt', '# nothing yet\n');
    expect(() => read({}, ELSEWHERE, files)).toThrow(
      new Failure(
        66,
        `there is no CA to verify the kubelet at ${ELSEWHERE.text} with: no file ${files.serviceAccountCa} contains a certificate; set kubelet.caFile to the CA that signed its certificate`,
      ),
    );
  });
});
