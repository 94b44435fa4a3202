import { mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blockedByUnit } from '#agent/peers/unit-network.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

const NETWORK = readFileSync('systemd/drop-ins/network.conf', 'utf8');

/** The verdict in the shipped unit with these drop-ins. */
function verdict(
  host: string,
  dropIns: readonly string[],
  unit = 'nodeqos.service',
  prefix = 'usr',
): string | undefined {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const files = [
    ['proc/self/cgroup', `0::/nodeqos.slice/${unit}\n`],
    [`${prefix}/lib/systemd/system/${unit}`, readFileSync('systemd/nodeqos.service', 'utf8')],
    ...dropIns.map((text, index) => [`etc/systemd/system/${unit}.d/${index}.conf`, text] as const),
  ] as const;
  for (const [path, text] of files) {
    mkdirSync(dirname(place.path(path)), { recursive: true });
    place.write(path, text);
  }
  return blockedByUnit(`https://${host}:6443`, place.folder);
}

it.each([
  ['10.0.0.1', [], 'copy /usr/share/nodeqos/drop-ins/network.conf to /etc/systemd/system/nodeqos.service.d/'],
  ['api.example', [], 'blocks all addresses except loopback'],
  ['192.0.2.1', [NETWORK], 'nodeqos.service blocks its address'],
  ['192.0.2.1', [NETWORK, 'IPAddressAllow=192.0.2.1/99 nonsense'], 'blocks its address'],
  ['[2001:db8::1]', [NETWORK], 'blocks its address'],
  ['api.example', [NETWORK], 'may block its address or the name server'],
  ['10.0.0.1', [NETWORK, 'IPAddressAllow=\nIPAddressAllow=localhost'], 'blocks all addresses'],
])(
  'blockedByUnit names the systemd unit that blocks the connection to %s: case %#',
  (host, dropIns, words) => {
    expect(verdict(host, dropIns)).toContain(words);
  },
);

it.each([
  ['127.0.0.1', []],
  ['localhost', []],
  ['172.20.0.1', [NETWORK]],
  ['[fd00::1]', [NETWORK]],
  ['192.0.2.1', ['IPAddressAllow = 10.0.0.0/8 \\\n  192.0.2.1']],
  ['api.example', ['IPAddressAllow=any']],
  ['api.example', ['IPAddressDeny=']],
])('blockedByUnit does not blame a systemd unit that allows %s: case %#', (host, dropIns) => {
  expect(verdict(host, dropIns)).toBeUndefined();
});

it('blockedByUnit diagnoses only the two nodeqos units', () => {
  expect(verdict('10.0.0.1', [], 'nodeqos-apply.service')).toContain('nodeqos-apply.service.d/');
  expect(verdict('10.0.0.1', [], 'other.service')).toBeUndefined();
});

it('blockedByUnit finds the unit that install.js installed, and names the drop-in under its prefix', () => {
  expect(verdict('10.0.0.1', [], 'nodeqos.service', 'usr/local')).toContain(
    'install.js --kubeconfig FILE; otherwise copy /usr/local/share/nodeqos/',
  );
});
