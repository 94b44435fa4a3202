import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const PREFIX = '/prometheus';

/** Debian's Prometheus on the loopback, below a path prefix. Its data are in `data` of the folder. */
export class RealPrometheus {
  readonly url: string;
  readonly #child: ChildProcess;

  static async start(folder: string, configuration: object = {}): Promise<RealPrometheus> {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'prometheus.yaml'), JSON.stringify(configuration));
    const flags = [
      '--config.file=prometheus.yaml',
      '--storage.tsdb.path=data',
      '--web.listen-address=127.0.0.1:0',
      `--web.external-url=http://localhost${PREFIX}`,
    ];
    const child = spawn('prometheus', flags, { cwd: folder, stdio: ['ignore', 'ignore', 'pipe'] });
    let log = '';
    return await new Promise((resolve, reject) => {
      child.on('error', reject).on('close', () => {
        reject(new Error(`prometheus has ended:\n${log}`));
      });
      createInterface({ input: child.stderr }).on('line', (line) => {
        log += `${line}\n`;
        const address = /Listening on" address=(\S+)/.exec(log)?.[1];
        if (address !== undefined && log.includes('Server is ready'))
          resolve(new RealPrometheus(child, `http://${address}${PREFIX}`));
      });
    });
  }

  private constructor(child: ChildProcess, url: string) {
    this.#child = child;
    this.url = url;
  }

  /** The values of an instant query. */
  async values(query: string): Promise<readonly number[]> {
    const response = await fetch(`${this.url}/api/v1/query?${new URLSearchParams({ query }).toString()}`);
    const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
    return data.result.map(({ value }) => Number(value[1]));
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'close');
  }
}
