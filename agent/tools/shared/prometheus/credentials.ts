// The headers that are sent to Prometheus. Their values are secrets, so no message quotes these files.
import { EXIT, Failure } from '#agent/exit.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';

/** Header values by lowercase name. */
export type SecretHeaders = ReadonlyMap<string, string>;

const HEADER = /^([\w!#$%&'*+.^`|~-]+):[ \t]*([!-~][\t -~]*)$/;
const TRANSPORT_HEADERS: readonly string[] = [
  'accept-encoding',
  'connection',
  'content-length',
  'expect',
  'host',
  'trailer',
  'transfer-encoding',
  'upgrade',
];

/** Throws Failure. */
export function readHeaders(tokenFile: string | undefined, headerFile: string | undefined): SecretHeaders {
  const headers = headerFile === undefined ? new Map<string, string>() : readHeaderFile(headerFile);
  if (tokenFile === undefined) return headers;
  if (headers.has('authorization'))
    throw new Failure(
      EXIT.usage,
      '--prometheus-token-file and --prometheus-header-file both set Authorization; keep only one',
    );
  return headers.set('authorization', `Bearer ${readToken(tokenFile)}`);
}

function readHeaderFile(path: string): Map<string, string> {
  const headers = new Map<string, string>();
  const { file, text } = readInputFile(path);
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue;
    const refuse = (why: string): Failure => new Failure(EXIT.badData, `${file}:${index + 1}: ${why}`);
    const [, rawName = '', value] = HEADER.exec(line.trim()) ?? [];
    const name = rawName.toLowerCase();
    if (value === undefined) throw refuse('this is not a header; write one "Name: value" per line, in ASCII');
    if (TRANSPORT_HEADERS.includes(name)) throw refuse(`the header ${name} cannot be set; remove this line`);
    if (headers.has(name)) throw refuse('an earlier line sets the same header; keep only one');
    headers.set(name, value);
  }
  if (headers.size > 0) return headers;
  throw new Failure(EXIT.badData, `${file} has no header; write one "Name: value" per line`);
}

function readToken(path: string): string {
  const token = readInputFile(path).text.trim();
  if (/^[!-~]+$/.test(token)) return token;
  throw new Failure(
    EXIT.badData,
    `${path} does not hold a token; the file must contain only the token, on one line`,
  );
}

/**
 * Masks the headers' values in a text. A server may echo a value in its errors: whole, in part, escaped, or decoded from basic
 * authentication.
 */
export function withoutSecrets(text: string, headers: SecretHeaders): string {
  return [...headers.values()]
    .flatMap((value) => [
      value,
      ...value.split(/[\s|;,=]+/),
      ...Buffer.from(/^basic\s+(.*)/i.exec(value)?.[1] ?? '', 'base64')
        .toString()
        .split(':'),
    ])
    .flatMap((secret) =>
      secret === '' ? [] : [secret, encodeURIComponent(secret), JSON.stringify(secret).slice(1, -1)],
    )
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, '***'), text);
}
