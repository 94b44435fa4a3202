import fc from 'fast-check';
import { expect, it } from 'vitest';
import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import { podRequest } from '#agent/decide/pods/resources.ts';
import type { Pod } from '#agent/model/pod.ts';
import { withIdentities } from '#agent/observe/pods/fake-identities.ts';
import { readPodDocuments } from '#agent/observe/pods/pod-documents.ts';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import { quantityToInteger } from '#config/numbers/quantity.ts';
import {
  documents,
  listOf,
  type Manifest,
  nodeManifest,
  ownedBy,
  podManifest,
  podSpec,
  typedListOf,
  workloadManifest,
} from '../fakes/cluster/manifests.ts';
import { sized } from '../tools/sizes.ts';

// Few names, so that they often clash, or one starts with another.
const workloads = fc.uniqueArray(
  fc.record({
    kind: fc.constantFrom('Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'),
    name: fc.constantFrom('web', 'web-cache', 'db'),
    size: fc.constantFrom(
      { resources: {}, answer: 'BestEffort 0' },
      { resources: { requests: { memory: '5M' } }, answer: 'Burstable 5000000' },
      { resources: { limits: { memory: '7M', cpu: '1' } }, answer: 'Guaranteed 7000000' },
    ),
  }),
  { minLength: 1, maxLength: 5, selector: ({ kind, name }) => `${kind} ${name}` },
);

const metadata = { name: 'web', namespace: 'shop' };
const UNRELATED: Manifest[] = [
  podManifest('web'),
  podManifest('web-test', podSpec(), { annotations: { 'helm.sh/hook': 'test' } }),
  podManifest('web-admin-5d-x', podSpec(), { uid: 'u2', ...ownedBy('ReplicaSet', 'web-admin-5d') }),
  podManifest('db-0', podSpec(), { namespace: 'lab', ...ownedBy('StatefulSet', 'db') }),
  nodeManifest('web'),
  { apiVersion: 'v1', kind: 'Service', metadata },
  { apiVersion: 'example.com/v1', kind: 'AllowList', metadata },
  {
    apiVersion: 'v1',
    kind: 'LimitRange',
    metadata,
    spec: { limits: [{ type: 'Container', max: { cpu: '1' } }] },
  },
];

const wrapper = fc.constantFrom<(object: Manifest) => Manifest>((object) => object, listOf, typedListOf);

function answers(pods: readonly Pod[]) {
  return pods
    .filter(
      ({ controllerKind, controllerUid }) => controllerKind !== undefined && controllerUid === undefined,
    )
    .map((pod) =>
      [
        pod.controllerKind,
        pod.controllerName,
        computeQosClass(pod),
        quantityToInteger(podRequest(pod, 'memory')),
      ].join(' '),
    )
    .sort();
}

it('keeps every workload with its class and request, whatever surrounds, reorders or wraps it', () => {
  fc.assert(
    fc.property(workloads, fc.subarray(UNRELATED), fc.gen(), (wanted, unrelated, draw) => {
      const objects = [
        ...wanted.map(({ kind, name, size }) => workloadManifest(kind, name, podSpec(size.resources))),
        ...unrelated,
      ].map((object) => draw(() => wrapper)(object));
      const shuffled = draw(() => fc.shuffledSubarray(objects, { minLength: objects.length }));
      const cut = draw(() => fc.nat(objects.length));
      const input = { file: 'f', text: documents(listOf(...shuffled.slice(0, cut)), ...shuffled.slice(cut)) };
      const expected = wanted.map(({ kind, name, size }) => `${kind} ${name} ${size.answer}`).sort();

      const reading = readPodDocuments(input);
      if (!reading.ok) throw new Error(reading.message);
      const { pods } = reading.value;
      expect(answers(pods)).toEqual(expected);
      expect(new Set(withIdentities(pods).map(({ uid }) => uid)).size).toBe(pods.length);
      expect(answers(readSnapshotTexts([input]).workloads.map(({ template }) => template))).toEqual(expected);
    }),
    { seed: 20_261, numRuns: sized(50, 1000) },
  );
});
