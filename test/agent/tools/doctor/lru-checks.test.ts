import { expect, it } from 'vitest';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';

const [CLASSIC, MULTI_GENERATIONAL] = ['0x0000', '0x0007'];

async function nodeWith(lru: string, release: string, minTtlMs = 0): Promise<BuiltNode> {
  const node = await BuiltNode.of({ pods: [runningPod('web', '1Gi')] });
  node.write({
    'proc/sys/kernel/osrelease': `${release}\n`,
    'sys/kernel/mm/lru_gen/enabled': `${lru}\n`,
    'sys/kernel/mm/lru_gen/min_ttl_ms': `${minTtlMs}\n`,
  });
  return node;
}

function warningsOf(report: object, id: string): readonly string[] {
  const { checks } = report as { checks: readonly { id: string; state: string; found: string }[] };
  return checks.filter((one) => one.id === id && one.state === 'warning').map(({ found }) => found);
}

it.each([
  [MULTI_GENERATIONAL, 250, ['lru_gen/min_ttl_ms is 250']],
  [MULTI_GENERATIONAL, 0, []],
  [CLASSIC, 250, []],
])(
  'with the LRU %s and min_ttl_ms %d, doctor warns of %j, on the node and in a capture',
  async (lru, ms, expected) => {
    const node = await nodeWith(lru, '6.12.9', ms);
    expect(warningsOf(await node.ask('doctor'), 'lru-min-ttl')).toEqual(expected);
    expect(warningsOf(await node.askCapture('doctor'), 'lru-min-ttl')).toEqual(expected);
  },
);

it.each([
  [MULTI_GENERATIONAL, '7.0.12', 0],
  [MULTI_GENERATIONAL, '7.1.0-rc3', 1],
  [MULTI_GENERATIONAL, '7.3.3-200.fc45.x86_64', 1],
  [MULTI_GENERATIONAL, '7.3.8-200.fc45.x86_64', 0],
  [MULTI_GENERATIONAL, '7.4.0', 0],
  [MULTI_GENERATIONAL, '7.10.1', 0],
  [CLASSIC, '7.2.0', 0],
])('with the LRU %s on Linux %s, doctor has %d warnings of missed refaults', async (lru, release, count) => {
  const node = await nodeWith(lru, release);
  expect(warningsOf(await node.ask('doctor'), 'refault-counts')).toHaveLength(count);
});
