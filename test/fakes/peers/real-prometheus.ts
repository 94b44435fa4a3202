import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parse } from 'yaml';

const PREFIX = '/prometheus';

interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

interface Alert {
  readonly labels: Sample['labels'];
  readonly annotations: Sample['labels'];
  readonly state: string;
  /** When it last began. */
  readonly activeAt: string;
}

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
    return (await this.samples(query)).map(({ value }) => value);
  }

  /** The result of an instant query, by default for now. Throws if Prometheus rejects the query. */
  async samples(query: string, atMs?: number): Promise<readonly Sample[]> {
    const params = new URLSearchParams({ query, ...(atMs !== undefined && { time: String(atMs / 1000) }) });
    const response = await fetch(`${this.url}/api/v1/query?${params.toString()}`);
    if (!response.ok) throw new Error(`${query}: ${await response.text()}`);
    const { data } = (await response.json()) as {
      data: { result: { metric: Sample['labels']; value: [number, string] }[] };
    };
    return data.result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  }

  /** The alerts that are pending or firing. */
  async alerts(): Promise<readonly Alert[]> {
    const response = await fetch(`${this.url}/api/v1/alerts`);
    return ((await response.json()) as { data: { alerts: Alert[] } }).data.alerts;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'close');
  }
}

/** The shipped PodMonitor, as the operator translates it. */
export function agentsJob(targetsFile: string): object {
  type Rules = { sourceLabels: string[]; targetLabel: string; regex?: string }[];
  const { spec } = parse(readFileSync('systemd/kustomize/overlays/podmonitor/podmonitor.yaml', 'utf8')) as {
    spec: { podMetricsEndpoints: [{ relabelings: Rules; metricRelabelings: Rules }] };
  };
  const rules = (all: Rules) =>
    all.map(({ sourceLabels, targetLabel, regex }) => ({
      source_labels: sourceLabels,
      target_label: targetLabel,
      regex,
    }));
  return {
    job_name: 'nodeqos/nodeqos',
    file_sd_configs: [{ files: [targetsFile], refresh_interval: '1s' }],
    relabel_configs: rules(spec.podMetricsEndpoints[0].relabelings),
    metric_relabel_configs: rules(spec.podMetricsEndpoints[0].metricRelabelings),
  };
}
