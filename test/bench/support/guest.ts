// What the benchmarks share inside their machines.

import { existsSync, openSync, readFileSync, renameSync, truncateSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { TestPod, TestPodOptions } from '#test/kernel/guest/pod.ts';

export const AUDIT_LOG = '/var/lib/nodeqos/audit.jsonl';
export const POD_LIST = '/run/pods.json';

/** Answers each entry from the host, a line of JSON, with its measurement. */
export async function serveEntries(measure: (json: string) => Promise<object>): Promise<void> {
  const host = openSync('/dev/ttyS1', 'w');
  writeFileSync(host, 'ready\n');
  for await (const request of createInterface({ input: process.stdin, terminal: false })) {
    const [json = '', id = ''] = request.split(' ');
    writeFileSync(host, `${id} ${JSON.stringify(await measure(json))}\n`);
  }
}

export function meminfoMib(field: string): number {
  return (
    Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(readFileSync('/proc/meminfo', 'utf8'))?.[1]) / 1024
  );
}

/** As a kubelet gives it. */
export function oomScoreAdj(qosClass: TestPodOptions['class'], requestMib = 0): number {
  return qosClass === 'Guaranteed' ? -997 : 1000 - Math.floor((1000 * requestMib) / meminfoMib('MemTotal'));
}

export function listPods(pods: readonly { readonly pod: TestPod }[]): void {
  const items = pods.map(({ pod }) => pod.manifest);
  writeFileSync(`${POD_LIST}.new`, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  renameSync(`${POD_LIST}.new`, POD_LIST);
}

/** nodeqos' audit records since the last call, in brief. */
export function takeAuditRecords(): readonly string[] {
  if (!existsSync(AUDIT_LOG)) return [];
  const lines = readFileSync(AUDIT_LOG, 'utf8').split('\n');
  truncateSync(AUDIT_LOG);
  return briefRecords(lines);
}

/** The beginnings of audit records, without those of routine writes. */
export function briefRecords(lines: readonly string[]): readonly string[] {
  return lines
    .filter((line) => /"kind":"(?!write|drift|plan-applied|start)/.test(line))
    .map((line) => line.replace(/"rank":.*(?="evictor")/, '').slice(0, 700));
}
