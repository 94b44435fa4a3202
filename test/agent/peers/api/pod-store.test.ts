import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Pod } from '#agent/model/pod.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import {
  afterChange,
  type PodChange,
  type PodStore,
  podsInOrder,
  storeOf,
} from '#agent/peers/api/pod-store.ts';

function pod(name: string, uid: string, phase = 'Running'): Pod {
  const reading = readPod({ metadata: { namespace: 'a', name, uid }, status: { phase } });
  if (!reading.ok) throw new Error(reading.message);
  return reading.value;
}

function put(name: string, uid: string, resourceVersion: string, phase?: string): PodChange {
  return { kind: 'put', pod: pod(name, uid, phase), resourceVersion };
}

function gone(name: string, uid: string, resourceVersion: string): PodChange {
  return { kind: 'gone', pod: pod(name, uid), resourceVersion };
}

function shown(store: PodStore): readonly string[] {
  const pods = podsInOrder(store).map(({ name, uid, phase }) => `${name}/${uid ?? ''}/${phase ?? ''}`);
  return [store.resourceVersion, ...pods];
}

const LISTED = storeOf([pod('x', '1')], '10');

describe('applying watch events to the pod store', () => {
  it.each<[string, readonly PodChange[], readonly string[]]>([
    ['a new pod is added', [put('w', '2', '11')], ['11', 'w/2/Running', 'x/1/Running']],
    ['a changed pod is replaced', [put('x', '1', '11', 'Failed')], ['11', 'x/1/Failed']],
    ['a deleted pod is removed', [gone('x', '1', '11')], ['11']],
    ['a bookmark advances the version', [{ kind: 'bookmark', resourceVersion: '99' }], ['99', 'x/1/Running']],
    ['an older bookmark is ignored', [{ kind: 'bookmark', resourceVersion: '9' }], ['10', 'x/1/Running']],
    [
      'a bookmark without a version is ignored',
      [{ kind: 'bookmark', resourceVersion: '' }],
      ['10', 'x/1/Running'],
    ],
    ['an event with an older version is ignored', [put('x', '1', '9', 'Pending')], ['10', 'x/1/Running']],
    ['an event with the same version is ignored', [put('x', '1', '10', 'Pending')], ['10', 'x/1/Running']],
    [
      'versions are compared as numbers, so 99 is older than 100',
      [put('x', '1', '100', 'Failed'), put('x', '1', '99')],
      ['100', 'x/1/Failed'],
    ],
    ['an old event does not bring a deleted pod back', [gone('x', '1', '11'), put('x', '1', '10')], ['11']],
    ['a deletion applies even with the same version', [gone('x', '1', '10')], ['10']],
    ['deleting an unknown pod only advances the version', [gone('y', '7', '11')], ['11', 'x/1/Running']],
    [
      'a pod that is recreated under the same name is a new pod',
      [gone('x', '1', '11'), put('x', '2', '12')],
      ['12', 'x/2/Running'],
    ],
    [
      'a recreated pod replaces the old one even without a deletion event',
      [put('x', '2', '12')],
      ['12', 'x/2/Running'],
    ],
    [
      'a late deletion of the old pod does not remove the recreated one',
      [put('x', '2', '12'), gone('x', '1', '11')],
      ['12', 'x/2/Running'],
    ],
    ['non-numeric versions apply in arrival order', [put('x', '1', 'b', 'Failed')], ['b', 'x/1/Failed']],
  ])('%s', (_sentence, changes, expected) => {
    expect(shown(changes.reduce(afterChange, LISTED))).toEqual(expected);
  });

  it('a change to fields that nodeqos does not read keeps the same list object', () => {
    const after = afterChange(LISTED, put('x', '1', '11'));
    expect(after.pods).toBe(LISTED.pods);
    expect(after.resourceVersion).toBe('11');
  });

  it('pods without a UID are matched by name', () => {
    const reading = readPod({ metadata: { namespace: 'a', name: 'n' } });
    if (!reading.ok) throw new Error(reading.message);
    const store = storeOf([reading.value], '1');
    expect(afterChange(store, { kind: 'gone', pod: reading.value, resourceVersion: '2' }).pods.size).toBe(0);
  });
});

/** Pods of three names that come, change and go, each change with the version that follows. */
function history(steps: readonly (readonly [number, number])[]): readonly PodChange[] {
  const here = new Map<string, string>();
  let uids = 0;
  return steps.map(([which, what], index): PodChange => {
    const name = `p${which}`;
    const version = String(index + 1);
    const uid = here.get(name);
    if (uid === undefined) {
      uids += 1;
      here.set(name, String(uids));
      return put(name, String(uids), version, 'Pending');
    }
    if (what > 0) return put(name, uid, version, `Phase${what}`);
    here.delete(name);
    return gone(name, uid, version);
  });
}

const STEPS = fc.array(fc.tuple(fc.nat(2), fc.nat(3)), { minLength: 1, maxLength: 60 });
const EMPTY = storeOf([], '0');

describe('a sequence of watch events', () => {
  it('gives the same pods if some events are replayed', () => {
    fc.assert(
      fc.property(STEPS, fc.array(fc.tuple(fc.nat(60), fc.nat(60))), (steps, repeats) => {
        const changes = history(steps);
        const expected = shown(changes.reduce(afterChange, EMPTY));
        // After each change, some part of what was before it, as a connection that is begun anew too early tells it.
        const told = changes.flatMap((change, index) => {
          const [from = 0, length = 0] = repeats[index % Math.max(1, repeats.length)] ?? [];
          return [change, ...changes.slice(0, index + 1).slice(from, from + length)];
        });
        expect(shown(told.reduce(afterChange, EMPTY))).toEqual(expected);
      }),
    );
  });

  it('gives the same pods whether it is watched throughout or relisted midway', () => {
    fc.assert(
      fc.property(STEPS, fc.nat(60), (steps, at) => {
        const changes = history(steps);
        const middle = changes.slice(0, at).reduce(afterChange, EMPTY);
        const listed = storeOf(podsInOrder(middle), middle.resourceVersion);
        const followed = changes.reduce(afterChange, EMPTY);
        expect(shown(changes.slice(at).reduce(afterChange, listed))).toEqual(shown(followed));
      }),
    );
  });

  it('never leaves two pods of one name, or a deleted pod, in any event order', () => {
    fc.assert(
      fc.property(STEPS, fc.infiniteStream(fc.nat(1000)), (steps, order) => {
        const changes = history(steps);
        const shuffled = changes
          .map((change) => [order.next().value as number, change] as const)
          .sort(([a], [b]) => a - b)
          .map(([, change]) => change);
        const last = [...shuffled, ...changes.filter(({ kind }) => kind === 'gone')];
        const pods = podsInOrder(last.reduce(afterChange, EMPTY));
        expect(new Set(pods.map(({ name }) => name)).size).toBe(pods.length);
        const ended = changes.flatMap((change) => (change.kind === 'gone' ? [change.pod.uid] : []));
        expect(pods.filter(({ uid }) => ended.includes(uid))).toEqual([]);
      }),
    );
  });

  it('the pod store sorts by namespace, name and UID, whatever the input order', () => {
    const names = ['b', 'a', 'ä', 'B'];
    const pods = names.map((name, index) => pod(name, String(index)));
    expect(podsInOrder(storeOf(pods, '1')).map(({ name }) => name)).toEqual(['B', 'a', 'b', 'ä']);
    expect(podsInOrder(storeOf(pods.toReversed(), '1'))).toEqual(podsInOrder(storeOf(pods, '1')));
  });
});
