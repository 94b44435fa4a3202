// The packaged units deny all addresses but the loopback. The kernel then drops packets without an error, so that a server
// merely seems slow. Only the unit's files tell the two apart.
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

/** How this process's unit keeps it from the server at `url`, and the remedy, as the end of a message; undefined if it does not. */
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

/** The unit's file, then its drop-ins by name. Of two files with one name, that of the earlier directory counts. */
function unitText(unit: string, root: string): string {
  const first = (name: string): string =>
    UNIT_DIRECTORIES.map((directory) => textOf(`${root}${directory}/${name}`)).find((text) => text !== '') ??
    '';
  const dropIns = new Set(UNIT_DIRECTORIES.flatMap((directory) => namesIn(`${root}${directory}/${unit}.d`)));
  const names = [...dropIns].filter((name) => name.endsWith('.conf')).toSorted();
  return [unit, ...names.map((name) => `${unit}.d/${name}`)].map(first).join('\n');
}

/** Assignments add up, and an empty one resets the list. */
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
