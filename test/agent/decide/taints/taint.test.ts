import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { taintText } from '#agent/decide/taints/taint.ts';
import type { Taint } from '#agent/model/node.ts';
import { addedTwice, editTaints, type TaintEdits } from '#agent/tools/whatif/rules/taints/taint-edits.ts';

const taint = (key: string, effect = 'NoSchedule', value = ''): Taint => ({ key, value, effect });
const NODE = [taint('a'), taint('a', 'NoExecute'), taint('b', 'NoSchedule', 'x')];
const edit = (edits: Partial<TaintEdits>) => editTaints(NODE, { add: [], remove: [], ...edits });

describe('editing taints', () => {
  it.each<[string, Partial<TaintEdits>, readonly Taint[]]>([
    ['an empty edit changes nothing', {}, NODE],
    [
      'added taints come first, in the given order',
      { add: [taint('d'), taint('c')] },
      [taint('d'), taint('c'), ...NODE],
    ],
    [
      'an existing key can be added with another effect',
      { add: [taint('b', 'NoExecute')] },
      [taint('b', 'NoExecute'), ...NODE],
    ],
    [
      'removing by key and effect removes one taint',
      { remove: [{ key: 'a', effect: 'NoSchedule' }] },
      NODE.slice(1),
    ],
    ['removing by key removes all its effects', { remove: [{ key: 'a' }] }, NODE.slice(2)],
    ['several removals are all applied', { remove: [{ key: 'a' }, { key: 'b', effect: 'NoSchedule' }] }, []],
    [
      'removals apply before additions, so a value can be changed',
      { add: [taint('b', 'NoSchedule', 'y')], remove: [{ key: 'b' }] },
      [taint('b', 'NoSchedule', 'y'), taint('a'), taint('a', 'NoExecute')],
    ],
  ])('%s', (_what, edits, taints) => {
    expect(edit(edits)).toEqual({ ok: true, value: taints });
  });
  it.each<[string, Partial<TaintEdits>, string]>([
    ['removing a key that does not exist', { remove: [{ key: 'c' }] }, 'taint "c" not found'],
    [
      'removing an effect that does not exist',
      { remove: [{ key: 'b', effect: 'NoExecute' }] },
      'taint "b:NoExecute" not found',
    ],
    ['removing a taint twice', { remove: [{ key: 'b' }, { key: 'b' }] }, 'taint "b" not found'],
    [
      'adding an existing taint with another value',
      { add: [taint('b', 'NoSchedule', 'y')] },
      'the node already has a taint b:NoSchedule; remove it too if its value is to change',
    ],
    [
      'adding an existing taint unchanged',
      { add: [taint('z'), taint('a', 'NoExecute')] },
      'the node already has a taint a:NoExecute; remove it too if its value is to change',
    ],
  ])('%s is refused', (_what, edits, message) => {
    expect(edit(edits)).toEqual({ ok: false, message });
  });
  it('a taint that is added twice is detected, whatever its value', () => {
    expect(addedTwice([taint('a'), taint('b'), taint('a', 'NoSchedule', 'v')])).toEqual(
      taint('a', 'NoSchedule', 'v'),
    );
    expect(addedTwice([taint('a'), taint('a', 'NoExecute'), taint('b')])).toBeUndefined();
    expect(addedTwice([])).toBeUndefined();
  });
  it('adding and then removing a taint restores the original list', () => {
    const taints = fc.uniqueArray(
      fc.record({
        key: fc.constantFrom('a', 'b', 'c'),
        value: fc.constantFrom('', 'v'),
        effect: fc.constantFrom('NoSchedule', 'NoExecute'),
      }),
      {
        selector: ({ key, effect }) => `${key}:${effect}`,
      },
    );
    fc.assert(
      fc.property(taints, taints, (before, add) => {
        const added = editTaints(before, { add, remove: [] });
        if (!added.ok) return;
        expect(editTaints(added.value, { add: [], remove: add })).toEqual({ ok: true, value: before });
      }),
    );
  });
});

describe('a taint as text', () => {
  it.each([
    [taint('a', 'NoSchedule', 'v'), 'a=v:NoSchedule'],
    [taint('a', 'NoExecute'), 'a:NoExecute'],
  ])('%j is written as %s', (one, text) => {
    expect(taintText(one)).toBe(text);
  });
});
