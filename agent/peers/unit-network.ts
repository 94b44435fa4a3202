// Detects whether the systemd unit of nodeqos blocks a connection. The packaged units deny all addresses except loopback. The kernel
// then drops packets without an error, so only the unit's files can tell a blocked server from a slow one.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { BlockList, isIP } from 'node:net';

const UNIT_DIRECTORIES = [
  '/etc/systemd/system.control',
  '/run/systemd/system.control',
  '/etc/systemd/system',
  '/run/systemd/system',
  '/usr/local/lib/systemd/system',
  '/usr/lib/systemd/system',
  '/lib/systemd/system',
];

/** systemd.resource-control(5), IPAddressAllow. */
const NAMED_NETWORKS: Readonly<Record<string, readonly string[]>> = {
  any: ['0.0.0.0/0', '::/0'],
  localhost: ['127.0.0.0/8', '::1/128'],
  'link-local': ['169.254.0.0/16', 'fe80::/64'],
  multicast: ['224.0.0.0/4', 'ff00::/8'],
};

/**
 * If this process's unit blocks the server at `url`, returns the explanation and the remedy for the end of a message; otherwise
 * undefined.
 */
export function blockedByUnit(url: string, root = ''): string | undefined {
  const [, unit] = /\/(nodeqos(?:-apply)?\.service)$/m.exec(textOf(`${root}/proc/self/cgroup`)) ?? [];
  if (unit === undefined || !URL.canParse(url)) return undefined;
  const text = unitText(unit, root);
  const allowed = listOf('IPAddressAllow', text);
  if (!listOf('IPAddressDeny', text).includes('any') || allowed.includes('any')) return undefined;
  const host = new URL(url).hostname.replace(/^\[(.*)\]$/, '$1');
  if (host === 'localhost' || isAllowed(host, allowed)) return undefined;
  const dropIns = `/etc/systemd/system/${unit}.d/`;
  const restart = 'then reload systemd and restart the unit';
  if (allowed.every((network) => network === 'localhost')) {
    // systemd/install.js installs below /usr/local, and the Debian package below /usr.
    const isFromScript = existsSync(`${root}/usr/local/lib/systemd/system/${unit}`);
    const script = isFromScript ? 'for the API server, run install.js --kubeconfig FILE; otherwise ' : '';
    const prefix = isFromScript ? '/usr/local' : '/usr';
    return `${unit} blocks all addresses except loopback: ${script}copy ${prefix}/share/nodeqos/drop-ins/network.conf to ${dropIns}, ${restart}`;
  }
  const blocks = isIP(host) === 0 ? 'may block its address or the name server' : 'blocks its address';
  return `${unit} ${blocks}: add it to IPAddressAllow in a drop-in in ${dropIns}, ${restart}`;
}

function isAllowed(host: string, allowed: readonly string[]): boolean {
  if (isIP(host) === 0) return false;
  const family = (address: string): 'ipv4' | 'ipv6' => (isIP(address) === 4 ? 'ipv4' : 'ipv6');
  const list = new BlockList();
  for (const network of allowed.flatMap((name) => NAMED_NETWORKS[name] ?? name)) {
    const [, address = '', prefix] = /^([^/]*)(?:\/(\d+))?$/.exec(network) ?? [];
    const bits = isIP(address) === 4 ? 32 : 128;
    const length = Number(prefix ?? bits);
    if (isIP(address) !== 0 && length <= bits) list.addSubnet(address, length, family(address));
  }
  return list.check(host, family(host));
}

/**
 * Concatenates the unit's file and its drop-ins, in order of their names. Of two files with the same name, the one in the earlier
 * directory wins.
 */
function unitText(unit: string, root: string): string {
  const first = (name: string): string =>
    UNIT_DIRECTORIES.map((directory) => textOf(`${root}${directory}/${name}`)).find((text) => text !== '') ??
    '';
  const dropIns = new Set(UNIT_DIRECTORIES.flatMap((directory) => namesIn(`${root}${directory}/${unit}.d`)));
  const names = [...dropIns].filter((name) => name.endsWith('.conf')).toSorted();
  return [unit, ...names.map((name) => `${unit}.d/${name}`)].map(first).join('\n');
}

/** The values of a list setting. As in systemd, assignments add up, and an empty assignment resets the list. */
function listOf(key: string, text: string): readonly string[] {
  const lines = text.replaceAll('\\\n', ' ').matchAll(new RegExp(`^[ \\t]*${key}[ \\t]*=(.*)$`, 'gm'));
  const values = [...lines].map(([, value = '']) => value.trim());
  return values.slice(values.lastIndexOf('') + 1).flatMap((value) => value.split(/\s+/));
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
