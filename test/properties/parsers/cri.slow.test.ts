import { fromJSON, type ServiceDefinition } from '@grpc/proto-loader';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { containerDetailOf, containersOf, sandboxesOf } from '#agent/peers/cri/messages.ts';
import { CRI_DECODING_OPTIONS, CRI_SERVICE, type CriCall, criDescriptor } from '#agent/peers/cri/wire.ts';

// The fake runtime encodes with nodeqos' own descriptor, so it shares any mistake in it. Here the bytes are made by hand, with
// the field numbers of k8s.io/cri-api, and with fields that nodeqos does not know.

const service = fromJSON(criDescriptor(), CRI_DECODING_OPTIONS)[CRI_SERVICE] as ServiceDefinition;

function decoded(call: CriCall, ...fields: readonly Buffer[]): never {
  return service[call]?.responseDeserialize(Buffer.concat(fields)) as never;
}

function varint(value: bigint): Buffer {
  const bytes = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return Buffer.from([...bytes, Number(rest)]);
}

/** As in proto3, a zero and an empty string are left out. */
function field(id: number, value: bigint | number | string | readonly Buffer[]): Buffer {
  if (value === 0 || value === 0n || value === '') return Buffer.alloc(0);
  if (typeof value === 'bigint' || typeof value === 'number')
    return Buffer.concat([varint(BigInt(id * 8)), varint(BigInt(value))]);
  const content = typeof value === 'string' ? Buffer.from(value) : Buffer.concat(value);
  return Buffer.concat([varint(BigInt(id * 8 + 2)), varint(BigInt(content.length)), content]);
}

function mapField(id: number, map: ReadonlyMap<string, string>): readonly Buffer[] {
  return [...map].map(([key, value]) => field(id, [field(1, key), field(2, value)]));
}

const text = fc.string({ unit: 'grapheme', maxLength: 4 });
const texts = fc.array(fc.tuple(text, text), { maxLength: 3 }).map((entries) => new Map(entries));
const common = {
  id: text,
  name: text,
  attempt: fc.nat(2 ** 32 - 1),
  createdAtNs: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
  annotations: texts,
};

it('a list of sandboxes is read as it was sent', () => {
  const sandbox = fc.record({ ...common, namespace: text, uid: text, isReady: fc.boolean(), labels: texts });
  fc.assert(
    fc.property(fc.array(sandbox, { maxLength: 3 }), text, (sandboxes, handler) => {
      const items = sandboxes.map((one) =>
        field(1, [
          field(1, one.id),
          field(2, [field(1, one.name), field(2, one.uid), field(3, one.namespace), field(4, one.attempt)]),
          field(3, one.isReady ? 0 : 1),
          field(4, one.createdAtNs),
          ...mapField(5, one.labels),
          ...mapField(6, one.annotations),
          field(7, handler),
        ]),
      );
      expect(sandboxesOf(decoded('ListPodSandbox', ...items))).toEqual(sandboxes);
    }),
  );
});

it('a list of containers is read as it was sent, and a state of a later release is unknown', () => {
  const states = ['created', 'running', 'exited', 'unknown', 'unknown'];
  const container = fc.record({ ...common, sandboxId: text, state: fc.nat(states.length - 1) });
  fc.assert(
    fc.property(fc.array(container, { maxLength: 3 }), text, texts, (containers, image, labels) => {
      const items = containers.map((one) =>
        field(1, [
          field(1, one.id),
          field(2, one.sandboxId),
          field(3, [field(1, one.name), field(2, one.attempt)]),
          field(4, [field(1, image)]),
          field(5, image),
          field(6, one.state),
          field(7, one.createdAtNs),
          ...mapField(8, labels),
          ...mapField(9, one.annotations),
        ]),
      );
      expect(containersOf(decoded('ListContainers', ...items))).toEqual(
        containers.map((one) => ({ ...one, state: states[one.state] })),
      );
    }),
  );
});

it("a container's limits are exact, and 0, -1 and the largest number mean no limit", () => {
  const none = fc.constantFrom(0n, -1n, 2n ** 63n - 1n);
  const bytes = fc.option(fc.bigInt({ min: 1n, max: 2n ** 60n }), { nil: undefined });
  const milli = fc.option(fc.bigInt({ min: 1n, max: 512_000n }), { nil: undefined });
  fc.assert(
    fc.property(bytes, milli, none, (memoryLimitBytes, cpuLimitMilli, unlimited) => {
      const linux = [
        field(1, 100_000),
        field(2, cpuLimitMilli === undefined ? -1 : cpuLimitMilli * 100n),
        field(3, 1024),
        field(4, memoryLimitBytes ?? unlimited),
        field(5, -997),
      ];
      const status = field(1, [field(1, 'id'), field(16, [field(1, linux)])]);
      expect(containerDetailOf(decoded('ContainerStatus', status))).toEqual({
        memoryLimitBytes,
        cpuLimitMilli,
      });
    }),
  );
});
