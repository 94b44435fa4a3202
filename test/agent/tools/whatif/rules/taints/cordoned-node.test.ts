import { describe, expect, it } from 'vitest';
import { taintText } from '#agent/decide/taints/taint.ts';
import { readNodeObject, readNodeText } from '#agent/observe/manifests/node-object.ts';
import { podOfDocument } from '#agent/observe/pods/pod-documents.ts';
import { nodeText } from '#agent/tools/capture/capture-node.ts';
import { taintReport } from '#agent/tools/whatif/rules/taints/taint-report.ts';

const KEY = 'node.kubernetes.io/unschedulable';
const CORDON = { key: KEY, value: '', effect: 'NoSchedule' };
const cordoned = (...taints: readonly (typeof CORDON)[]) => {
  const node = readNodeObject({
    kind: 'Node',
    metadata: { name: 'n1' },
    spec: { unschedulable: true, taints: [...taints] },
  });
  if (!node.ok) throw new Error(node.message);
  return node.value;
};
const pod = (...tolerations: readonly { readonly key: string; readonly operator: string }[]) =>
  podOfDocument({
    kind: 'Pod',
    metadata: { name: 'p' },
    spec: { containers: [{ name: 'c' }], tolerations: [...tolerations] },
  });
const edited = (
  node: ReturnType<typeof cordoned>,
  edits: { add?: readonly (typeof CORDON)[]; remove?: readonly { key: string }[] },
) => {
  const report = taintReport(node, [pod(), pod({ key: KEY, operator: 'Exists' })], {
    add: [],
    remove: [],
    ...edits,
  });
  if (!report.ok) return report.message;
  const { taints, drift, pods } = report.value;
  return [taints.map(taintText), drift.missing, pods.map(({ schedulable }) => schedulable)];
};
const KEPT_AWAY = [[`${KEY}:NoSchedule`], [], [false, true]];

describe('a cordoned node', () => {
  it('rejects pods that do not tolerate the cordon, even if its taint is removed', () => {
    expect(edited(cordoned(CORDON), { remove: [{ key: KEY }] })).toEqual(KEPT_AWAY);
  });
  it('rejects removing the unschedulable taint if the Node does not list it', () => {
    expect(edited(cordoned(), { remove: [{ key: KEY }] })).toBe(`taint "${KEY}" not found`);
  });
  it('accepts the unschedulable taint if the Node does not list it yet', () => {
    expect(edited(cordoned(), { add: [CORDON] })).toEqual(KEPT_AWAY);
  });
  it('rejects adding the unschedulable taint twice', () => {
    expect(edited(cordoned(CORDON), { add: [CORDON] })).toBe(
      `the node already has a taint ${KEY}:NoSchedule; remove it too if its value is to change`,
    );
  });
  it.each([
    ['listed', [CORDON]],
    ['not listed', []],
  ])('is unchanged by a round trip through a capture, with its taint %s', (_, taints) => {
    const node = cordoned(...taints);
    const back = readNodeText({ file: 'node.json', text: nodeText(node) });
    expect([back.taints, back.isCordonUnlisted]).toEqual([node.taints, node.isCordonUnlisted]);
  });
});
