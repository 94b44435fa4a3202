// Small clusters and manifests, and `preempt` run on them.

import { afterAll, expect } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

interface Answer {
  outcome: string;
  reason: string;
  workloadVictims?: string[];
  victims: { name: string }[];
  workloads?: { kind: string; name: string; outcome: string; reason: string; victims: string[] }[];
  warnings: { message: string }[];
}

/** Each test file calls it once, for a folder of its own. */
export function commands() {
  const place = new TempFolder();
  afterAll(() => {
    place.remove();
  });

  let files = 0;
  function file(objects: readonly object[]) {
    files += 1;
    return place.write(`${files}.yaml`, objects.map((one) => JSON.stringify(one)).join('\n---\n'));
  }

  async function run(...args: string[]) {
    const io = new RecordingIo();
    const status = await runProgram(args, io);
    return { status, stdout: io.stdout, stderr: [...io.warnings, io.stderr].join('\n') };
  }

  async function ask(cluster: readonly object[], ...subject: string[]) {
    const { stdout, stderr } = await run('preempt', '--snapshot', file(cluster), ...subject, '-o', 'json');
    expect(stdout, stderr).not.toBe('');
    return JSON.parse(stdout) as Answer;
  }

  /** The outcome and all victims, in one line. */
  async function apply(cluster: readonly object[], ...manifest: object[]) {
    const { outcome, workloadVictims, victims } = await ask(cluster, '--pod', file(manifest));
    const names =
      workloadVictims?.map((name) => name.replace('default/', '')) ?? victims.map(({ name }) => name);
    return [outcome, ...names].join(' ');
  }

  return { place, file, run, ask, apply };
}

export const HOST = 'kubernetes.io/hostname';
export const STORED = { resourceVersion: '7' };

export function node(name: string, labels = {}) {
  const status = { allocatable: { cpu: '8', memory: '4Gi', pods: '110' } };
  return { apiVersion: 'v1', kind: 'Node', metadata: { name, labels: { [HOST]: name, ...labels } }, status };
}

export function spec(memory: string, more = {}, image = 'app:1') {
  return {
    priority: 100,
    containers: [{ name: 'main', image, resources: { requests: { memory } } }],
    ...more,
  };
}

export function pod(name: string, podSpec: object, metadata = {}) {
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: podSpec };
}

export const low = (name: string, memory: string, nodeName: string) =>
  pod(name, spec(memory, { nodeName, priority: 0 }));

export function workload(kind: string, podSpec: object, more = {}, name = 'app') {
  const labels = { app: name };
  const own = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: podSpec } };
  return { apiVersion: 'apps/v1', kind, metadata: { name }, spec: { ...own, ...more } };
}

export function job(count: number, podSpec: object, more = {}, name = 'app') {
  const template = { spec: { ...podSpec, restartPolicy: 'Never' } };
  const counts = { parallelism: count, completions: count };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: { name }, spec: { ...counts, template, ...more } };
}

/** The workload as a cluster shows it, and a pod of it on each of the nodes. */
export function installed(manifest: ReturnType<typeof workload>, nodes: string) {
  const { kind } = manifest;
  const { name } = manifest.metadata;
  const owner = kind === 'Deployment' ? { kind: 'ReplicaSet', name: `${name}-5d8f` } : { kind, name };
  const labels = {
    app: name,
    [kind === 'Deployment' ? 'pod-template-hash' : 'controller-revision-hash']: '5d8f',
  };
  const metadata = { ...STORED, labels, ownerReferences: [{ ...owner, controller: true }] };
  return [
    { ...manifest, metadata: { name, ...STORED } },
    ...nodes
      .split('')
      .map((nodeName, index) =>
        pod(`${name}-${index}`, { ...manifest.spec.template.spec, nodeName }, metadata),
      ),
  ];
}
