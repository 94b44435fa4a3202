import { request } from 'node:http';

/** An answer of the agent. */
export interface Answer {
  readonly status: number;
  readonly type: string;
  readonly text: string;
}

type Where = { readonly socketPath: string } | { readonly host: string; readonly port: number };

/** Asks somebody once. Rejects where nobody answers. */
export async function answerOf(
  where: Where,
  path: string,
  method = 'GET',
  host = 'localhost',
): Promise<Answer> {
  return await new Promise((resolve, reject) => {
    const headers = { Host: host };
    const asking = request({ ...where, path, method, headers, agent: false, timeout: 60_000 }, (response) => {
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part));
      response.on('error', reject);
      response.on('end', () => {
        const type = response.headers['content-type'] ?? '';
        resolve({ status: response.statusCode ?? 0, type, text: Buffer.concat(parts).toString('utf8') });
      });
    });
    asking.on('timeout', () => asking.destroy(new Error('no answer in time')));
    asking.on('error', reject);
    asking.end();
  });
}
