import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import * as z from 'zod';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { readSystemAuthorities, tlsContextWithAuthorities } from '#agent/peers/api/system-authorities.ts';
import { connectionFailure, type Peer } from '#agent/peers/connection-failure.ts';
import { notPermitted, unavailable } from '#agent/peers/https.ts';
import { readBody, send, withTimeout } from '#agent/peers/transport.ts';
import { humanDuration } from '#agent/text/human.ts';
import { parseAs } from '#config/text/json-schemas.ts';
import { type SecretHeaders, withoutSecrets } from './credentials.ts';
import type { Row } from './queries.rules.ts';

export interface PrometheusAccess {
  readonly url: URL;
  readonly headers: SecretHeaders;
  /** The timeout for each query. */
  readonly timeoutMs: number;
}

const LABELS = z.record(z.string(), z.string());
const SAMPLE = z.tuple([z.number(), z.string()]);
const ANSWER = z.discriminatedUnion('status', [
  z.object({ status: z.literal('error'), error: z.string() }),
  z.object({
    status: z.literal('success'),
    data: z.discriminatedUnion('resultType', [
      z.object({
        resultType: z.literal('vector'),
        result: z.array(z.object({ metric: LABELS, value: SAMPLE })),
      }),
      z.object({
        resultType: z.literal('matrix'),
        result: z.array(z.object({ metric: LABELS, values: z.array(SAMPLE) })),
      }),
    ]),
    // A partial answer is marked by `warnings` in Prometheus, Thanos and Mimir, and by `isPartial` in VictoriaMetrics.
    warnings: z.array(z.string()).optional(),
    isPartial: z.boolean().optional(),
  }),
]);

const CHECK_URL = 'give its base URL with any path prefix, and without a page such as /graph';
const QUOTED_CHARACTERS = 300;

/** Runs instant queries. Once the first answer has arrived, later queries are evaluated at its timestamp, by the server's clock. */
export class Prometheus {
  readonly name: string;
  readonly #access: PrometheusAccess;
  readonly #peer: Peer;
  readonly #agent: HttpAgent;
  #atSeconds: number | undefined;

  constructor(access: PrometheusAccess, env: Io['env']) {
    const { origin, pathname, protocol } = access.url;
    this.name = `Prometheus at ${origin}${pathname.replace(/\/+$/, '')}`;
    this.#access = access;
    this.#peer = {
      name: this.name,
      url: origin,
      checkEndpoint: 'ask for one namespace with -n',
      noTls: 'does not speak TLS; use http://',
      otherName: 'has a certificate for another name; use that name',
      untrusted: 'has a certificate that is not trusted; name its authority in SSL_CERT_FILE',
      clientCertificate: 'wants a client certificate; reach it through kubectl port-forward',
    };
    this.#agent =
      protocol === 'https:'
        ? new HttpsAgent({ secureContext: tlsContextWithAuthorities(readSystemAuthorities(env), {}) })
        : new HttpAgent();
  }

  /** Runs the queries concurrently. Throws Failure if any answer fails or is partial. */
  async askAll<Name extends string>(queries: Record<Name, string>): Promise<Record<Name, readonly Row[]>> {
    const answers = Object.entries<string>(queries).map(async ([name, query]) => [
      name,
      await this.#ask(query),
    ]);
    try {
      return Object.fromEntries(await Promise.all(answers)) as Record<Name, readonly Row[]>;
    } finally {
      // After a failure, abort the remaining queries.
      this.#agent.destroy();
    }
  }

  async #ask(query: string): Promise<readonly Row[]> {
    const { status, location, text } = await this.#get(query);
    if (status === 401 || status === 403)
      throw notPermitted(
        `${this.name} refuses with status ${status}; give a token that may query it with --prometheus-token-file, or basic authentication or a tenant with --prometheus-header-file`,
      );
    const answer = parseAs(ANSWER, text);
    if (answer === undefined)
      throw unavailable(`${this.name} ${unexpectedAnswerText(status, location && this.#quoted(location))}`);
    if (answer.status === 'error')
      throw unavailable(
        `${this.name} cannot answer: ${this.#quoted(answer.error)}; if it hit a query limit, ask for one namespace with -n`,
      );
    const [partial = answer.isPartial === true ? 'isPartial' : undefined] = answer.warnings ?? [];
    if (partial !== undefined)
      throw unavailable(
        `${this.name} warns that its answer may be incomplete (${this.#quoted(partial)}), so nothing is concluded from it; try again when it has all its data`,
      );
    if (answer.data.resultType === 'vector') this.#atSeconds ??= answer.data.result[0]?.value[0];
    const rows = answer.data.result.flatMap((series) =>
      ('values' in series ? series.values : [series.value]).map(([atSeconds, value]) => ({
        labels: series.metric,
        value: value === '+Inf' ? Number.POSITIVE_INFINITY : Number(value),
        atSeconds,
      })),
    );
    if (rows.every(({ value }) => value >= 0)) return rows;
    throw unavailable(
      `${this.name} has values that no agent exports; check what else writes the series nodeqos_*`,
    );
  }

  #quoted(text: string): string {
    return withoutSecrets(text, this.#access.headers).slice(0, QUOTED_CHARACTERS);
  }

  async #get(query: string): Promise<{ status: number; location: string | undefined; text: string }> {
    const { url, headers, timeoutMs: ms } = this.#access;
    const parameters = new URLSearchParams(url.search);
    parameters.set('query', query);
    if (this.#atSeconds !== undefined) parameters.set('time', String(this.#atSeconds));
    const request = new AbortController();
    const timedOut = (): Failure =>
      unavailable(
        `${this.name} has not answered within ${humanDuration(ms)}; check its load, or ask for one namespace with -n`,
      );
    return await withTimeout(request, { clock: systemClock, ms, timedOut }, async () => {
      try {
        const response = await send(url.protocol === 'https:' ? 'https' : 'http', {
          host: url.hostname.replace(/^\[|\]$/g, ''),
          port: url.port,
          path: `${url.pathname.replace(/\/+$/, '')}/api/v1/query?${parameters.toString()}`,
          headers: Object.fromEntries(headers),
          agent: this.#agent,
          signal: request.signal,
        });
        const text = (await readBody(response)).toString('utf8');
        return { status: response.statusCode ?? 0, location: response.headers.location, text };
      } catch (error) {
        throw connectionFailure(this.#peer, error);
      }
    });
  }
}

function unexpectedAnswerText(status: number, location: string | undefined): string {
  if (location !== undefined)
    return `redirects to ${location.split('?')[0] ?? ''}, which is not followed; ${CHECK_URL}`;
  if (status >= 500 || status === 429) return `answers with status ${status}; try again when it is ready`;
  return status === 200
    ? `answers with something that is not the whole result of a query; ${CHECK_URL}`
    : `answers with status ${status}; ${CHECK_URL}`;
}

/** Throws Failure 64. */
export function prometheusUrl(text: string, hasSecrets: boolean): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const refuse = (why: string): Failure => new Failure(EXIT.usage, `--prometheus: ${why}`);
  if (url === undefined || !['http:', 'https:'].includes(url.protocol))
    throw refuse('give a URL such as http://localhost:9090');
  if (url.username !== '' || url.password !== '')
    throw refuse(
      'a password in the URL is not used; put "Authorization: Basic ..." in a file, and name it with --prometheus-header-file',
    );
  if (hasSecrets && url.protocol === 'http:' && !/^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(url.hostname))
    throw refuse(
      'a token or header would cross the network unencrypted; use https://, or kubectl port-forward',
    );
  return url;
}
