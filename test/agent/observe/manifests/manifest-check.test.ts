import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readPodDocuments } from '#agent/observe/pods/pod-documents.ts';
import { dataSetForTests } from '#test/fakes/files/real-data.ts';

function read(text: string) {
  const reading = readPodDocuments({ file: 'p.yaml', text });
  if (!reading.ok) throw new Error(reading.message);
  return reading.value;
}
const said = (text: string) => read(text).warnings.map(({ message }) => message);
const pod = (container: string, spec = '', metadata = 'name: web') =>
  `kind: Pod\nmetadata: {${metadata}}\nspec:\n  containers:\n  - name: c\n    ${container}\n  ${spec}\n`;

describe('a mistake in a manifest', () => {
  it('is reported with its line, field and object', () => {
    expect(said(pod('resources: {request: {memory: 1Gi}}', '', 'namespace: shop, name: web'))).toEqual([
      'p.yaml:6:17: spec.containers[0].resources.request: the API would reject Pod shop/web: unknown field; did you mean requests?',
    ]);
  });

  it.each([
    ['resource: {}', '', 'did you mean resources?'],
    ['resources: {requests: {cpu: 500}}', '', '500 is 500 cores'],
    ['resources: {requests: {cpu: 100Mi}}', '', 'as in 500m'],
    ['resources: {limit: {}}', '', 'did you mean limits?'],
    ['resources: {memory: 1Gi}', '', 'did you mean requests.memory?'],
    ['requests: {memory: 1Gi}', '', 'did you mean resources.requests?'],
    ['nodeSelector: {a: b}', '', 'it belongs one level up'],
    ['resources: {requests: {Memory: 1Gi}}', '', 'unknown resource; did you mean memory?'],
    ['resources: {requests: {mem: 1Gi}}', '', 'unknown resource; did you mean memory?'],
    ['resources: {limits: {gpu: 1}}', '', 'did you mean nvidia.com/gpu?'],
    [
      'resources: {limits: {memory: 512m}}',
      '',
      '512m is 0.512 bytes, since m means thousandths; did you mean 512Mi?',
    ],
    ['resources: {limits: {memory: 512}}', '', '512 is in bytes; did you mean 512Mi?'],
    ['resources: {limits: {memory: 2}}', '', 'did you mean 2Gi?'],
    ['resources: {limits: {memory: 512Ki}}', '', '512Ki is less than 1Mi'],
    ['resources: {limits: {memory: 1Gi, memory: 2Gi}}', '', 'only the last counts'],
    ['resources: {requests: {memory: 2Gi}, limits: {memory: 1Gi}}', '', '2Gi is above the limit of 1Gi'],
    ['resources: {requests: {a.io/b: 1}}', '', 'needs a limit equal to its request'],
    ['resources: {limits: {memory: 2Gi}}', 'resources: {limits: {memory: 1Gi}}', 'containers request, 2Gi'],
    ['', 'priorityClass: high', 'did you mean priorityClassName?'],
    ['', 'tolerations: [{key: a, operator: exists}]', 'did you mean Exists?'],
    ['', 'volumes: [{name: v, emptyDir: {medium: memory}}]', 'did you mean Memory?'],
    ['', 'affinity: {nodeAffinity: 5}', 'expected a map, found a number'],
    ['constructor: 1', '', 'unknown field'],
  ])('%s %s: %s', (container, spec, remedy) => {
    expect(said(pod(container, spec))).toEqual([expect.stringContaining(remedy)]);
  });

  it('explains why a workload has no pod', () => {
    expect(() => read('kind: Job\nmetadata: {name: j}\nspec: {templat: {}}')).toThrow(
      'did you mean template?',
    );
  });

  it('is only counted, not listed, after the first twenty', () => {
    const pods = Array.from({ length: 23 }, (_, at) => pod('resource: {}', '', `name: p${at}`));
    expect(said(pods.join('---\n')).slice(19)).toEqual([
      expect.stringContaining('Pod p19'),
      'the manifests have 3 more of such mistakes',
    ]);
  });
});

describe('an object saved from a cluster', () => {
  const future = (metadata: string) =>
    pod(
      'resources: {reservations: {memory: 1Gi}}',
      'tolerations: [{operator: Like}]',
      `name: web, ${metadata}`,
    );

  it.each([
    future('resourceVersion: "7"'),
    future('creationTimestamp: "2026-01-01T00:00:00Z"'),
    future('annotations: {kubernetes.io/config.source: file}'),
    `${future('uid: u')}status: {phase: Running}`,
  ])('may have fields and values of a newer release: %#', (text) => {
    expect(said(text)).toEqual([]);
  });

  it.each(['uid: u', 'creationTimestamp: null'])('is not recognised as such from %s alone', (metadata) => {
    expect(said(future(metadata))).toHaveLength(2);
  });

  it.each(['resource: {}', 'requests: {}', 'resources: {request: {}}', 'resources: {limits: {Memory: 1Gi}}'])(
    'is still checked, as edited by hand, if it has %s',
    (container) => {
      expect(said(pod(container, '', 'name: a, resourceVersion: "7"'))).toEqual([
        expect.stringContaining('did you mean'),
      ]);
    },
  );

  it('is still reported if a request is above its limit, which suggests a manual edit', () => {
    const text = pod(
      'resources: {requests: {cpu: 2}, limits: {cpu: 1}}',
      '',
      'name: a, resourceVersion: "7"',
    );
    expect(said(text)).toEqual([expect.stringContaining('above the limit')]);
  });
});

it('does not check the fields of an object from another API group', () => {
  const spec = '{reserveOrdinals: [1], template: {spec: {containers: [{name: c}]}}}';
  expect(said(`apiVersion: apps.example/v1\nkind: StatefulSet\nmetadata: {name: s}\nspec: ${spec}`)).toEqual(
    [],
  );
});

it('names pods by their generateName, and numbers further ones', () => {
  const { pods, warnings } = read([1, 2].map(() => pod('', '', 'generateName: job-')).join('---\n'));
  expect([pods.map(({ name }) => name), warnings]).toEqual([['job-', 'job-2'], []]);
});

const PODS = dataSetForTests('pods');
const KUBELET_API = dataSetForTests('kubelet-api');

/** The warnings about the manifests in a folder. */
function alarmsIn(folder: string): readonly string[] {
  const files = readdirSync(folder).filter((name) => /\.(?:ya?ml|json)$/.test(name));
  return files.flatMap((file) => {
    const reading = readPodDocuments({ file, text: readFileSync(join(folder, file), 'utf8') });
    const warnings = reading.ok ? reading.value.warnings : [];
    return warnings.filter(({ code }) => code.startsWith('manifest-')).map(({ message }) => message);
  });
}

it.skipIf(KUBELET_API.isMissing)('reports no mistake in the pods of real kubelets', () => {
  expect(alarmsIn(KUBELET_API.folder)).toEqual([]);
});

it.skipIf(PODS.isMissing)('raises no false alarm on real manifests', () => {
  // 512m of memory twice, Gt with 0900, three pods of Kata without overhead, and three containers without a name.
  expect(
    alarmsIn(PODS.folder)
      .map((message) => /\d+(?=-)/.exec(message)?.[0])
      .sort(),
  ).toEqual(['04', '04', '20', '23', '26', '26', '31', '31', '31']);
});
