import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { RecordingIo } from '../fakes/program/recording-io.ts';
import { kubernetesMinor } from './binaries.ts';
import { ControlPlane } from './control-plane.ts';
import { CLASSES, type Manifest, OVERHEAD, SINCE_1_38, VALID, variants } from './typed-manifests.ts';
import { until } from './until.ts';

/** Every tenth variant, unless NODEQOS_ALL_MANIFESTS is set. */
const STEP = process.env['NODEQOS_ALL_MANIFESTS'] === undefined ? 10 : 1;

/** Where the two differ on purpose. */
const DELIBERATE: readonly RegExp[] = [
  // nodeqos reads no RuntimeClass.
  /Overhead doesn't match RuntimeClass/,
  // No answer rests on these, so a sketch may leave them out.
  /^(?:Deployment|\w+Set): \.spec\.selector\S* left out/,
  /^\w*Job: \S+\.restartPolicy (?:left out|= "")/,
  // `qos` has no use for these.
  /^(?:claim|budget): \.metadata.*qos is silent.*metadata\.name/,
  /^priority: \.spec\.preemptionPolicy = "Never": qos is silent/,
];

const NODE = {
  kind: 'Node',
  metadata: { name: 'n1' },
  status: {
    allocatable: { memory: '16Gi', pods: '9' },
    nodeInfo: { kubeletVersion: `v1.${kubernetesMinor()}.0` },
  },
};
const ASKED = { kind: 'Pod', metadata: { name: 'asked' }, spec: { containers: [{ name: 'main' }] } };
const WORKLOAD = /^(?:Deployment|Replica.*|.*Set|.*Job)$/;

let plane: ControlPlane;

beforeAll(async () => {
  plane = await ControlPlane.startBare({ 'disable-admission-plugins': 'ServiceAccount' });
  for (const one of CLASSES) await plane.api.send('POST', '/apis/scheduling.k8s.io/v1/priorityclasses', one);
  await plane.api.send('POST', '/apis/node.k8s.io/v1/runtimeclasses', {
    metadata: { name: 'sandbox' },
    handler: 'sandbox',
    overhead: { podFixed: OVERHEAD },
  });
  await until('admission knows the namespace and the classes', async () =>
    (await Promise.all([VALID['priority'], VALID['overhead']].map((one) => create(one ?? {})))).every(
      ({ isRefused }) => !isRefused,
    ),
  );
});
afterAll(() => plane.stop());

interface Verdict {
  readonly isRefused: boolean;
  readonly said: string;
}

async function create(manifest: Manifest): Promise<Verdict> {
  const { apiVersion, kind } = manifest as { apiVersion: string; kind: string };
  const plural = kind === 'PriorityClass' ? 'priorityclasses' : `namespaces/default/${kind.toLowerCase()}s`;
  const path = `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}/${plural}?dryRun=All&fieldValidation=Strict`;
  const response = await plane.api.open('POST', path, manifest);
  const { message = '' } = JSON.parse(await text(response)) as { message?: string };
  return { isRefused: response.statusCode !== 201, said: message || (response.headers.warning ?? '') };
}

async function run(...argv: readonly string[]): Promise<Verdict> {
  const io = new RecordingIo();
  const status = await runProgram(argv, io);
  expect([0, 1, 65], io.stderr).toContain(status);
  const placed = io.warnings.filter((warning) => /^\S*manifest\.json:\d+:\d+: /.test(warning));
  return { isRefused: status === 65, said: status === 65 ? io.stderr : placed.join() };
}

function file(name: string, items: readonly Manifest[]): string {
  const path = join(plane.folder, name);
  writeFileSync(path, JSON.stringify({ kind: 'List', items }));
  return path;
}

/** What is wrong with nodeqos' answers, given the server's; undefined if they agree. */
async function disagreement(manifest: Manifest): Promise<string | undefined> {
  const server = await create(manifest);
  const { kind } = manifest as { kind: string };
  const isPod = kind === 'Pod' || WORKLOAD.test(kind);
  const path = file('manifest.json', [manifest, ...CLASSES, ...(isPod ? [] : [ASKED])]);
  const node = file('node.json', [NODE]);
  const own = isPod
    ? await run('admit', '--pod', path, '--node', node, '--pods', file('none.json', []))
    : await run('preempt', '--snapshot', node, path, '--pod', 'default/asked');
  if (own.isRefused !== server.isRefused)
    return `server: ${server.said || 'accepted'}; nodeqos: ${own.said || 'accepted'}`;
  if (!server.isRefused)
    return server.said !== '' && own.said === '' ? `only the server warns: ${server.said}` : undefined;
  const io = new RecordingIo();
  await runProgram(['qos', '--pods', path, '--node', node], io);
  return /API (?:would|rejects)|manifest\.json:\d+/.test(io.stderr + io.warnings.join())
    ? undefined
    : `qos is silent: ${server.said}`;
}

it.each(Object.entries(VALID))(
  'nodeqos and the API server reject the same mistakes in the manifest: %s',
  async (name, valid) => {
    expect([await create(valid), await disagreement(valid)]).toEqual([
      { isRefused: false, said: '' },
      undefined,
    ]);
    const differences: string[] = [];
    for (const [change, changed] of [...variants(valid)].filter((_, at) => at % STEP === 0)) {
      const difference = await disagreement(changed as Manifest);
      const line = `${name}: ${change}: ${difference ?? ''}`;
      if (difference !== undefined && !DELIBERATE.some((pattern) => pattern.test(line)))
        differences.push(line);
    }
    expect(differences).toEqual([]);
  },
);

it.each(Object.entries(SINCE_1_38))(
  'nodeqos follows the release of the API server for: %s',
  async (_, manifest) => {
    expect(await disagreement(manifest)).toBeUndefined();
  },
);
