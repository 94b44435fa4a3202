import { expect, it } from 'vitest';
import { nodeNameOf, wrongNodeStatisticsError } from '#agent/decide/node/node-name.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const hostname = 'Worker-1.Example.COM';

it.each([
  ['is the configured name, ahead of all else', 'said', { NODE_NAME: 'set' }, 'said'],
  ['is NODE_NAME if none is configured', undefined, { NODE_NAME: 'set' }, 'set'],
  ['is otherwise the hostname in lower case', undefined, {}, 'worker-1.example.com'],
  ['ignores an empty NODE_NAME', undefined, { NODE_NAME: '' }, 'worker-1.example.com'],
  ['ignores a blank NODE_NAME', undefined, { NODE_NAME: ' ' }, 'worker-1.example.com'],
  ['ignores an empty configured name', '', { NODE_NAME: 'set' }, 'set'],
  ['is trimmed of whitespace', undefined, { NODE_NAME: ' Set\n' }, 'Set'],
])('the node name %s', (_sentence, named, env, expected) => {
  expect(nodeNameOf({ named, env, hostname })).toBe(expected);
});

it('whitespace around the hostname is trimmed', () => {
  expect(nodeNameOf({ named: undefined, env: {}, hostname: ' Host\n' })).toBe('host');
});

const on = (nodeName?: string): Pod => podOf({ spec: nodeName === undefined ? {} : { nodeName } });

/** The node that the summary names, the one that was said, the pods, and the name that this node then has. */
type Case = readonly [string | undefined, string | undefined, readonly Pod[], string | undefined];

it.each<[string, Case]>([
  ['rejected if the configured node name differs', ['shelf-9', 'shelf-1', [on('shelf-9')], 'shelf-1']],
  [
    'rejected if all pods name another node',
    ['shelf-9', undefined, [on(), on('shelf-2'), on('shelf-2')], 'shelf-2'],
  ],
  ['accepted if the configured node name matches', ['shelf-1', 'shelf-1', [on('shelf-2')], undefined]],
  ['accepted if the pods name the same node', ['shelf-2', undefined, [on('shelf-2')], undefined]],
  ['accepted if the pods name two nodes', ['shelf-9', undefined, [on('shelf-1'), on('shelf-2')], undefined]],
  ['accepted if neither the configuration nor a pod names a node', ['shelf-9', undefined, [on()], undefined]],
  ['accepted if it has no node name', [undefined, 'shelf-1', [], undefined]],
  ['accepted if its node name is empty', ['', 'shelf-1', [], undefined]],
])('a stats summary is %s', (_what, [of, nodeName, pods, here]) => {
  expect(wrongNodeStatisticsError(of, { pods, nodeName })).toBe(
    here === undefined
      ? undefined
      : `these are the statistics of node shelf-9, and this is ${here}; check stats.source or --stats`,
  );
});
