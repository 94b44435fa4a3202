import { type Parsed, parsed, refused } from '../result.ts';

/** The address of the agent's HTTP server. */
export type ListenAddress =
  | { readonly kind: 'none' }
  | { readonly kind: 'unix'; readonly path: string }
  /** `host` absent: every address of the machine. */
  | { readonly kind: 'tcp'; readonly host?: string; readonly port: number };

const TCP = /^(?:\[(?<v6>[0-9a-fA-F:.]+)\]|(?<name>[^:\s[\]]*)):(?<port>[0-9]{1,5})$/;

/** Parses `listen` and --listen: ADDR:PORT ([ADDR]:PORT for IPv6), unix:PATH or none. */
export function parseListen(text: string): Parsed<ListenAddress> {
  if (text === 'none') return parsed({ kind: 'none' });
  if (text.startsWith('unix:')) return unixAddress(text, text.slice('unix:'.length));
  const { v6, name, port } = TCP.exec(text)?.groups ?? {};
  if (port === undefined || Number(port) > 65535) {
    return refused(`${text} is not a listen address; write ADDR:PORT, unix:PATH or none`);
  }
  const host = v6 ?? name ?? '';
  return parsed({ kind: 'tcp', ...(host === '' ? {} : { host }), port: Number(port) });
}

/** Checks the address of the web page, which has no authentication and so must not be open to other hosts. */
export function checkPageAddress(text: string): Parsed<string> {
  const address = parseListen(text);
  if (!address.ok) return address;
  return address.value.kind !== 'tcp' || isLoopbackHost(address.value.host ?? '')
    ? parsed(text)
    : refused(
        `${text} is not a loopback address; write 127.0.0.1:PORT or unix:PATH, and forward it with kubectl port-forward or ssh -L`,
      );
}

export function isLoopbackHost(host: string): boolean {
  return /^(?:localhost|::1|127(?:\.(?:25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])){3})$/i.test(host);
}

function unixAddress(text: string, path: string): Parsed<ListenAddress> {
  if (!path.startsWith('/'))
    return refused(`${text} is not a socket address; write unix: followed by an absolute path`);
  // sockaddr_un has 108 bytes including the terminator; a longer path would be silently truncated.
  if (new TextEncoder().encode(path).length > 107)
    return refused(`${text} is too long; a socket path can have at most 107 bytes`);
  return parsed({ kind: 'unix', path });
}
