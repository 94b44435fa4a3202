import { describe, expect, it } from 'vitest';
import { taintText } from '#agent/decide/taints/taint.ts';
import type { Taint } from '#agent/model/node.ts';
import { expectedTaints, taintDrift } from '#agent/tools/whatif/rules/taints/expected-taints.ts';

/** `Ready=False` as a condition. */
const condition = (text: string) => {
  const [type = '', status = ''] = text.split('=');
  return { type, status };
};
/** `not-ready:NoSchedule`, or with a slash a key of its own. */
const taint = (text: string): Taint => {
  const [name = '', effect = ''] = text.split(':');
  return { key: name.includes('/') ? name : `node.kubernetes.io/${name}`, value: '', effect };
};
const node = (conditions: readonly string[], isUnschedulable = false) => ({
  conditions: conditions.map(condition),
  isUnschedulable,
});
const short = (taints: readonly Taint[]) =>
  taints.map((one) => taintText(one).replace('node.kubernetes.io/', ''));

describe("the taints expected from a node's conditions", () => {
  it.each<[string, readonly string[], boolean, readonly string[]]>([
    [
      'a healthy node has none',
      [
        'Ready=True',
        'MemoryPressure=False',
        'DiskPressure=False',
        'PIDPressure=False',
        'NetworkUnavailable=False',
      ],
      false,
      [],
    ],
    ['a node without conditions has none', [], false, []],
    [
      'Ready=False gives both not-ready taints',
      ['Ready=False'],
      false,
      ['not-ready:NoSchedule', 'not-ready:NoExecute'],
    ],
    [
      'Ready=Unknown gives both unreachable taints',
      ['Ready=Unknown'],
      false,
      ['unreachable:NoSchedule', 'unreachable:NoExecute'],
    ],
    [
      'MemoryPressure gives only a NoSchedule taint',
      ['MemoryPressure=True'],
      false,
      ['memory-pressure:NoSchedule'],
    ],
    [
      'pressure conditions that are Unknown give none',
      ['MemoryPressure=Unknown', 'DiskPressure=Unknown', 'PIDPressure=Unknown', 'NetworkUnavailable=Unknown'],
      false,
      [],
    ],
    ['DiskPressure gives disk-pressure', ['DiskPressure=True'], false, ['disk-pressure:NoSchedule']],
    ['PIDPressure gives pid-pressure', ['PIDPressure=True'], false, ['pid-pressure:NoSchedule']],
    ['a cordon gives unschedulable', ['Ready=True'], true, ['unschedulable:NoSchedule']],
    [
      'NetworkUnavailable gives network-unavailable',
      ['NetworkUnavailable=True'],
      false,
      ['network-unavailable:NoSchedule'],
    ],
    ['an unknown condition or status gives none', ['KernelDeadlock=True', 'Ready=Maybe'], false, []],
    [
      'all conditions together give their taints in a fixed order',
      [
        'NetworkUnavailable=True',
        'PIDPressure=True',
        'DiskPressure=True',
        'MemoryPressure=True',
        'Ready=False',
      ],
      true,
      [
        'not-ready:NoSchedule',
        'not-ready:NoExecute',
        'memory-pressure:NoSchedule',
        'disk-pressure:NoSchedule',
        'pid-pressure:NoSchedule',
        'network-unavailable:NoSchedule',
        'unschedulable:NoSchedule',
      ],
    ],
  ])('%s', (_what, conditions, isUnschedulable, taints) => {
    expect(short(expectedTaints(node(conditions, isUnschedulable)))).toEqual(taints);
  });
});

describe('drift between taints and conditions', () => {
  it.each<[string, readonly string[], ReturnType<typeof node>, readonly string[], readonly string[]]>([
    [
      'there is none if they agree',
      ['not-ready:NoSchedule', 'not-ready:NoExecute'],
      node(['Ready=False']),
      [],
      [],
    ],
    [
      'both not-ready taints are reported missing',
      [],
      node(['Ready=False']),
      ['not-ready:NoSchedule', 'not-ready:NoExecute'],
      [],
    ],
    [
      'one not-ready taint is reported missing',
      ['not-ready:NoSchedule'],
      node(['Ready=False']),
      ['not-ready:NoExecute'],
      [],
    ],
    [
      'not-ready taints are unexpected on an unreachable node',
      ['not-ready:NoSchedule', 'not-ready:NoExecute'],
      node(['Ready=Unknown']),
      ['unreachable:NoSchedule', 'unreachable:NoExecute'],
      ['not-ready:NoSchedule', 'not-ready:NoExecute'],
    ],
    [
      'a pressure taint is unexpected once the pressure is over',
      ['disk-pressure:NoSchedule'],
      node(['DiskPressure=False']),
      [],
      ['disk-pressure:NoSchedule'],
    ],
    [
      'a pressure key with NoExecute is ignored as an operator’s taint',
      ['disk-pressure:NoExecute'],
      node(['DiskPressure=False']),
      [],
      [],
    ],
    [
      'a pressure key with NoExecute does not replace the missing NoSchedule taint',
      ['disk-pressure:NoExecute'],
      node(['DiskPressure=True']),
      ['disk-pressure:NoSchedule'],
      [],
    ],
    [
      'custom taints are ignored',
      ['example.com/gpu:NoSchedule', 'example.com/gpu:NoExecute', 'out-of-service:NoExecute'],
      node(['Ready=True']),
      [],
      [],
    ],
    [
      'a managed key with PreferNoSchedule is ignored',
      ['not-ready:PreferNoSchedule'],
      node(['Ready=True']),
      [],
      [],
    ],
    [
      'the unschedulable taint is unexpected on an uncordoned node',
      ['unschedulable:NoSchedule'],
      node(['Ready=True']),
      [],
      ['unschedulable:NoSchedule'],
    ],
    [
      'the unschedulable taint is unexpected on an uncordoned node without conditions',
      ['unschedulable:NoSchedule', 'memory-pressure:NoSchedule'],
      node([]),
      [],
      ['unschedulable:NoSchedule'],
    ],
    [
      'unschedulable with NoExecute is ignored as an operator’s taint',
      ['unschedulable:NoExecute'],
      node([]),
      [],
      [],
    ],
    [
      'not-ready and unreachable are unexpected on a ready node',
      ['not-ready:NoExecute', 'unreachable:NoExecute'],
      node(['Ready=True']),
      [],
      ['not-ready:NoExecute', 'unreachable:NoExecute'],
    ],
    [
      'without a Ready condition, only NoSchedule taints are checked',
      ['not-ready:NoExecute', 'not-ready:NoSchedule', 'network-unavailable:NoSchedule'],
      node(['MemoryPressure=False']),
      [],
      ['not-ready:NoSchedule', 'network-unavailable:NoSchedule'],
    ],
  ])('%s', (...row) => {
    const [, taints, state, missing, unexpected] = row;
    const drift = taintDrift(taints.map(taint), state);
    expect([short(drift.missing), short(drift.unexpected)]).toEqual([missing, unexpected]);
  });
  it('the value of a taint is ignored', () => {
    const taints = [{ ...taint('memory-pressure:NoSchedule'), value: 'yes' }];
    expect(taintDrift(taints, node(['MemoryPressure=True']))).toEqual({ missing: [], unexpected: [] });
  });
});
