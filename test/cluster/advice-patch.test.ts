// The patches of `advise`, applied by the real kustomize.
import { execFileSync } from 'node:child_process';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { byContainer } from '#agent/decide/sizing/history.ts';
import { withListedPods } from '#agent/decide/sizing/listed-pods.ts';
import { adviceReport, MIN_WATCHED_MS } from '#agent/tools/advise/rules/advice.ts';
import { patchesOf } from '#agent/tools/advise/rules/patch.ts';
import { patchText } from '#agent/tools/advise/text.ts';
import { holding, type PodSpec, workloadPod } from '../fakes/cluster/workload-pods.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { sized } from '../tools/sizes.ts';
import { binary } from './binaries.ts';

interface Member {
  readonly name: string;
  readonly type: string;
  readonly origin: string;
  readonly memory: string;
}

/** Each container holds 100Mi, so a request of 32Mi is raised to 116Mi. */
const MEMORY = fc.constantFrom('32Mi', '128Mi');
const MEMBER = fc.record({
  name: fc.constantFrom('certs', 'tunnel', 'migrate', 'logs', 'istio-proxy', 'y', '1'),
  type: fc.constantFrom('regular', 'init', 'sidecar'),
  origin: fc.constantFrom('template', 'template', 'injected', 'removed'),
  memory: MEMORY,
});
const WORKLOAD = fc.record({
  kind: fc.constantFrom('Deployment', 'StatefulSet', 'DaemonSet', 'CronJob'),
  hasManagedFields: fc.constantFrom(true, true, false),
  members: fc
    .tuple(fc.uniqueArray(MEMBER, { maxLength: 6, selector: ({ name }) => name }), fc.nat(4), MEMORY)
    .map(([others, at, memory]): readonly Member[] => [
      ...others.slice(0, at),
      { name: 'app', type: 'regular', origin: 'template', memory },
      ...others.slice(at),
    ]),
});

function specOf(members: readonly Member[], ...origins: readonly string[]): PodSpec {
  const list = (isRegular: boolean) =>
    members
      .filter(
        ({ type, origin }) => (type === 'regular') === isRegular && ['template', ...origins].includes(origin),
      )
      .map(({ name, type, memory }) => ({
        name,
        image: `example/${name}`,
        resources: { requests: { cpu: '1', memory } },
        ...(type === 'sidecar' && { restartPolicy: 'Always' }),
      }));
  return { containers: list(true), ...(list(false).length > 0 && { initContainers: list(false) }) };
}

function manifest(kind: string, name: string, members: readonly Member[]): object {
  const spec = { template: { spec: specOf(members) } };
  const metadata = { name, namespace: 'shop' };
  return kind === 'CronJob'
    ? { apiVersion: 'batch/v1', kind, metadata, spec: { jobTemplate: { spec } } }
    : { apiVersion: 'apps/v1', kind, metadata, spec };
}

it('the patch from advise changes the advised resources and nothing else', () => {
  const workloads = fc
    .sample(WORKLOAD, sized(60, 400))
    .map((one, index) => ({ ...one, workload: `w${index}` }));
  const histories = workloads.flatMap(({ members, hasManagedFields, ...names }) => {
    const podAt = (revision: number, all: readonly Member[], ...origins: readonly string[]) =>
      workloadPod({
        ...names,
        revision,
        startMs: revision * 1000,
        spec: specOf(all, 'injected', ...origins),
        template: hasManagedFields ? specOf(all, ...origins) : undefined,
      });
    const pods = [podAt(1, members.toReversed(), 'removed'), podAt(2, members)];
    // A CronJob is between two runs, and the others are in the middle of a rollout.
    return withListedPods(
      byContainer(pods.flatMap((pod) => holding(pod, 100))),
      names.kind === 'CronJob' ? [] : pods,
      undefined,
    );
  });
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  place.write(
    'sizes.yaml',
    patchText(patchesOf(histories, adviceReport(histories, [], MIN_WATCHED_MS).advice)),
  );
  place.write(
    'base.yaml',
    workloads.map((one) => JSON.stringify(manifest(one.kind, one.workload, one.members))).join('\n---\n'),
  );
  place.write(
    'kustomization.yaml',
    JSON.stringify({
      resources: ['base.yaml'],
      patches: [{ path: 'sizes.yaml' }],
      sortOptions: { order: 'fifo' },
    }),
  );
  const env = { HOME: place.folder, KUBECONFIG: place.write('kubeconfig', '') };
  const output = execFileSync(binary('kubectl'), ['kustomize', place.folder], { encoding: 'utf8', env });

  const expected = workloads.map(({ kind, workload, members, hasManagedFields }) => {
    const isAlone = specOf(members, 'injected')['containers']?.length === 1;
    const isRaised = ({ name, memory }: Member) =>
      memory === '32Mi' && (hasManagedFields || (isAlone && name === 'app'));
    return manifest(
      kind,
      workload,
      members.map((one) => (isRaised(one) ? { ...one, memory: '116Mi' } : one)),
    );
  });
  expect(parseAllDocuments(output).map((one) => one.toJS() as unknown)).toEqual(expected);
});
