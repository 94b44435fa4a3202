import { BlockList, isIP, isIPv6 } from 'node:net';
import { EXIT, Failure } from '#agent/exit.ts';

/** Where a kubelet listens. */
export interface KubeletAddress {
  readonly scheme: 'https' | 'http';
  /** A name or an IP address, the latter without brackets. */
  readonly host: string;
  readonly port: number;
  /** For messages: `https://127.0.0.1:10250`. */
  readonly text: string;
  /** Whether the host is a loopback address. */
  readonly isLoopback: boolean;
}

/** The kubelet's own ports: the authenticated one, and the read-only one (KubeletConfiguration port and readOnlyPort). */
const PORTS = { https: 10_250, http: 10_255 } as const;

const HINT = 'use https://HOST:10250, or http://HOST:10255 for a read-only port';

/**
 * Parses a kubelet URL: only scheme, host and port, since anything else would be ignored or exposed to every reader of the
 * configuration. Throws Failure 64 without quoting possible secrets.
 */
export function kubeletAddress(url: string): KubeletAddress {
  const { protocol, hostname, port: parsedPort, hasExplicitPort } = partsOf(url);
  const scheme = protocol === 'https:' ? 'https' : 'http';
  // The URL parser drops an explicit :443 or :80, so restore it. Otherwise the kubelet's default port would be used.
  const schemesOwn = scheme === 'https' ? 443 : 80;
  const port = hasExplicitPort ? Number(parsedPort === '' ? schemesOwn : parsedPort) : PORTS[scheme];
  if (port === 0) throw refused(`has the invalid port 0; ${HINT}`);
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  return { scheme, host, port, text: `${scheme}://${hostname}:${port}`, isLoopback: isLoopback(host) };
}

interface UrlParts extends Pick<URL, 'protocol' | 'hostname' | 'port'> {
  readonly hasExplicitPort: boolean;
}

/** Splits the URL, and rejects the mistakes that the URL parser would silently repair. */
function partsOf(url: string): UrlParts {
  const [, scheme = '', authority = '', rest = ''] = /^(https?):\/\/([^/?#\\\s]*)(.*)$/is.exec(url) ?? [];
  if (authority === '') throw refused(`is not valid; ${HINT}`);
  if (authority.includes('@')) {
    throw refused(`contains a user name or password; ${HINT}, and set kubelet.tokenFile to authenticate`);
  }
  if (rest !== '' && rest !== '/') {
    throw refused(`contains more than a host and a port; ${HINT}, without a path or a query`);
  }
  const bracketed = withBrackets(authority);
  const base = `${scheme}://${bracketed}/`;
  const parsed = URL.canParse(base) ? new URL(base) : undefined;
  if (parsed === undefined || parsed.hostname === '') throw refused(`is not valid; ${HINT}`);
  const { protocol, hostname, port } = parsed;
  return { protocol, hostname, port, hasExplicitPort: /:\d+$/.test(bracketed) };
}

/**
 * Adds brackets to a bare IPv6 address, such as results from appending a port to status.hostIP. Throws Failure 64 if the last
 * group could be either address or port, as in `fd00::1:443`.
 */
function withBrackets(authority: string): string {
  const isWhole = isBareIPv6(authority);
  const [, address = '', port = ''] = /^(.*):(\d{1,5})$/.exec(authority) ?? [];
  if (!isBareIPv6(address)) return isWhole ? `[${authority}]` : authority;
  if (isWhole) {
    throw refused('has an ambiguous IPv6 address; put brackets around the address: https://[HOST]:10250');
  }
  return `[${address}]:${port}`;
}

/** Zone IDs are excluded: a URL cannot contain them. */
function isBareIPv6(text: string): boolean {
  return isIPv6(text) && !text.includes('%');
}

function isLoopback(host: string): boolean {
  const loopback = new BlockList();
  loopback.addSubnet('127.0.0.0', 8);
  loopback.addAddress('::1', 'ipv6');
  const version = isIP(host);
  return version === 0 ? host === 'localhost' : loopback.check(host, version === 6 ? 'ipv6' : 'ipv4');
}

function refused(why: string): Failure {
  return new Failure(EXIT.usage, `the kubelet URL ${why}`);
}
