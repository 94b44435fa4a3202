import { readFileSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, type PodParts, podDocument } from '../cluster/pods.ts';
import { type ProgramRun, run } from '../program/run-command.ts';
import { NodeFolder } from './node-folder.ts';

export const MI: number = 2 ** 20;
export const GI: number = 2 ** 30;

/** A running pod of node n1 whose UID is its name; its one container, `app`, requests this much memory. */
export function runningPod(name: string, memory: string, { spec, status }: PodParts = {}): PlainRecord {
  return podDocument({
    name,
    metadata: { uid: name },
    spec: { nodeName: 'n1', containers: [container('app', { memory })], ...spec },
    status: { phase: 'Running', ...status },
  });
}

/** What a node is built of. */
export interface NodeRecipe {
  readonly pods: readonly PlainRecord[];
  /** By `pod/container`: its anonymous memory, or an entry of `fake-tree --usage`. */
  readonly usage?: Readonly<Record<string, string | PlainRecord>>;
  /** Fields of its KubeletConfiguration. */
  readonly kubelet?: PlainRecord;
  readonly driver?: 'cgroupfs' | 'systemd';
  /** A kubelet runs on it, so nodeqos counts memory and chooses victims as the kubelet does. */
  readonly hasKubelet?: boolean;
}

/** The parts of the commands' JSON documents that tests look at. */
export interface Answer {
  readonly warnings: readonly { readonly code: string; readonly message: string }[];
  readonly signals: readonly { readonly signal: string; readonly available: number }[];
  readonly order: readonly { readonly name: string; readonly usage: number | null; readonly why: string }[];
}

/** A node of 16Gi that `fake-tree` builds from pods, with shortcuts for running commands on it. Removed when the test ends. */
export class BuiltNode extends NodeFolder {
  static async of({
    pods,
    usage = {},
    kubelet = {},
    driver = 'cgroupfs',
    hasKubelet,
  }: NodeRecipe): Promise<BuiltNode> {
    const node = new BuiltNode('empty');
    onTestFinished(() => {
      node.remove();
    });
    const used = Object.entries(usage).map(
      ([name, use]) =>
        [
          `default/${name}`,
          typeof use === 'string' ? { current: use, anon: use, file: 0, inactiveFile: 0 } : use,
        ] as const,
    );
    const configuration = {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      ...kubelet,
    };
    const { status, stderr } = await run(
      ...['fake-tree', '--dir', node.root, '--driver', driver, '--pods', node.list(pods)],
      ...['--usage', node.json('usage.json', Object.fromEntries(used))],
      ...['--kubelet-config', node.json('kubelet.json', configuration)],
      ...(hasKubelet === true ? ['--kubelet-state', 'running'] : []),
    );
    if (status !== 0) throw new Error(stderr);
    return node;
  }

  /** Writes a file beside the node and returns its path. */
  json(name: string, document: unknown): string {
    return this.scratch.write(name, `${JSON.stringify(document)}\n`);
  }

  list(items: readonly PlainRecord[]): string {
    return this.json('list.json', { apiVersion: 'v1', kind: 'List', items });
  }

  /** The number in a file below kubepods. */
  cgroupValue(path: string): number {
    return Number(this.read(`sys/fs/cgroup/kubepods/${path}`));
  }

  run(...argv: readonly string[]): Promise<ProgramRun> {
    return run(...argv, '--root', this.root);
  }

  ask(...argv: readonly string[]): Promise<Answer> {
    return answerOf(...argv, '--root', this.root);
  }

  /** The audit records of one tick of the agent. */
  async tick(...argv: readonly string[]): Promise<readonly PlainRecord[]> {
    const log = this.scratch.write('audit.jsonl', '');
    await this.run('run', '--once', '--listen', 'none', '--audit-log', log, ...argv);
    return readFileSync(log, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as PlainRecord);
  }

  /** The eviction record of one tick; undefined where nobody is evicted. */
  async eviction(...argv: readonly string[]): Promise<PlainRecord | undefined> {
    return (await this.tick(...argv)).find(({ kind }) => kind === 'eviction');
  }

  /** Records one observation and replays it. */
  async replayed(...argv: readonly string[]): Promise<unknown> {
    const trace = this.scratch.path('trace.jsonl');
    await this.run('record', '--out', trace, '--duration', '0s', '--force', ...argv);
    return JSON.parse((await this.replay(trace)).stdout);
  }

  replay(trace: string, ...argv: readonly string[]): Promise<ProgramRun> {
    return run(
      'replay',
      trace,
      '--kubelet-config',
      this.scratch.path('kubelet.json'),
      '-o',
      'jsonl',
      ...argv,
    );
  }

  /** What a command answers on a capture of the node. */
  async askCapture(...argv: readonly string[]): Promise<Answer> {
    const archive = this.scratch.path('capture.tar.gz');
    await this.run('capture', archive, '--force');
    return await answerOf(...argv, '--root', archive);
  }
}

/** The JSON document of a command line. Throws where it prints none. */
export async function answerOf(...argv: readonly string[]): Promise<Answer> {
  const { stdout, stderr } = await run(...argv, '-o', 'json');
  if (stdout === '') throw new Error(stderr);
  return JSON.parse(stdout) as Answer;
}

export function codesOf({ warnings }: Answer): readonly string[] {
  return warnings.map(({ code }) => code);
}
