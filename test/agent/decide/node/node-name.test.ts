import { expect, it } from 'vitest';
import { foreignStatistics, nodeNameOf } from '#agent/decide/node/node-name.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const hostname = 'Worker-1.Example.COM';

it.each([
  ['what was said goes before all else', 'said', { NODE_NAME: 'set' }, 'said'],
  ['else the environment says it', undefined, { NODE_NAME: 'set' }, 'set'],
  ['else the host does, in small letters', undefined, {}, 'worker-1.example.com'],
  ['a variable that is empty says nothing', undefined, { NODE_NAME: '' }, 'worker-1.example.com'],
  ['nor does one of blanks', undefined, { NODE_NAME: ' ' }, 'worker-1.example.com'],
  ['an empty word says nothing either', '', { NODE_NAME: 'set' }, 'set'],
  ['blanks around a name are none of it', undefined, { NODE_NAME: ' Set\n' }, 'Set'],
])('%s', (_sentence, named, env, expected) => {
  expect(nodeNameOf({ named, env, hostname })).toBe(expected);
});

it('blanks around the name of the host are none of it', () => {
  expect(nodeNameOf({ named: undefined, env: {}, hostname: ' Host\n' })).toBe('host');
});

const on = (nodeName?: string): Pod => podOf({ spec: nodeName === undefined ? {} : { nodeName } });

/** The node that the summary names, the one that was said, the pods, and the name that this node then has. */
type Case = readonly [string | undefined, string | undefined, readonly Pod[], string | undefined];

it.each<[string, Case]>([
  ['the name that was said is another', ['shelf-9', 'shelf-1', [on('shelf-9')], 'shelf-1']],
  [
    'the only name of the pods is another',
    ['shelf-9', undefined, [on(), on('shelf-2'), on('shelf-2')], 'shelf-2'],
  ],
  ['the name that was said is the same', ['shelf-1', 'shelf-1', [on('shelf-2')], undefined]],
  ['the pods name the same', ['shelf-2', undefined, [on('shelf-2')], undefined]],
  ['the pods name two', ['shelf-9', undefined, [on('shelf-1'), on('shelf-2')], undefined]],
  ['nobody names a node', ['shelf-9', undefined, [on()], undefined]],
  ['the summary names none', [undefined, 'shelf-1', [], undefined]],
  ['the summary names an empty one', ['', 'shelf-1', [], undefined]],
])('%s', (_what, [of, nodeName, pods, here]) => {
  expect(foreignStatistics(of, { pods, nodeName })).toBe(
    here === undefined
      ? undefined
      : `these are the statistics of node shelf-9, and this is ${here}; check stats.source or --stats`,
  );
});
