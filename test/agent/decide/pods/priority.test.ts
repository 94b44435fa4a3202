import { describe, expect, it } from 'vitest';
import {
  type AdmittedPriority,
  admitPriority,
  type DeclaredPriority,
  knownClasses,
  priorityOf,
  resolvePriority,
  shutdownGraceSeconds,
} from '#agent/decide/pods/priority.ts';
import { SYSTEM_CLASSES } from '#agent/decide/pods/priority-class.ts';
import type { PriorityClass } from '#agent/model/cluster.ts';
import type { ShutdownGrace } from '#config/kubelet/settings.ts';

function classOf(name: string, value: number, more: Partial<PriorityClass> = {}): PriorityClass {
  return { name, value, globalDefault: false, ...more };
}

const HIGH = classOf('high', 1000);
const PATIENT = classOf('patient', 500, { preemptionPolicy: 'Never' });
const DEFAULT = classOf('usual', 1000, { globalDefault: true });
const PREEMPTS = 'PreemptLowerPriority' as const;

describe('priority admission', () => {
  it.each<readonly [string, DeclaredPriority, readonly PriorityClass[], AdmittedPriority | string]>([
    [
      'uses the smaller of two global defaults',
      {},
      [DEFAULT, classOf('second', 10, { globalDefault: true })],
      { priorityClassName: 'second', priority: 10, preemptionPolicy: PREEMPTS },
    ],
    [
      'uses the first by name of two global defaults with the same value',
      {},
      [classOf('z', 10, { globalDefault: true }), classOf('b', 10, { globalDefault: true })],
      { priorityClassName: 'b', priority: 10, preemptionPolicy: PREEMPTS },
    ],
    [
      "gives a pod without a class the global default's name and value",
      {},
      [HIGH, DEFAULT],
      { priorityClassName: 'usual', priority: 1000, preemptionPolicy: PREEMPTS },
    ],
    [
      'gives priority 0 without a class or a global default',
      {},
      [HIGH],
      { priority: 0, preemptionPolicy: PREEMPTS },
    ],
    [
      'rejects a class that does not exist',
      { priorityClassName: 'gone' },
      [HIGH, DEFAULT],
      'there is no PriorityClass gone',
    ],
    [
      'accepts a priority that matches the class',
      { priorityClassName: 'high', priority: 1000 },
      [HIGH],
      { priorityClassName: 'high', priority: 1000, preemptionPolicy: PREEMPTS },
    ],
    [
      'rejects a priority without a class',
      { priority: 7 },
      [HIGH],
      'it states the priority 7, and without a PriorityClass it is 0',
    ],
    [
      "rejects a preemptionPolicy that differs from the class's",
      { priorityClassName: 'high', preemptionPolicy: 'Never' },
      [HIGH],
      'it states the preemption policy Never, and by the PriorityClass high it is PreemptLowerPriority',
    ],
    [
      "accepts a preemptionPolicy that matches the class's",
      { priorityClassName: 'patient', preemptionPolicy: 'Never' },
      [PATIENT],
      { priorityClassName: 'patient', priority: 500, preemptionPolicy: 'Never' },
    ],
    [
      'accepts a system class',
      { priorityClassName: 'system-cluster-critical' },
      SYSTEM_CLASSES,
      { priorityClassName: 'system-cluster-critical', priority: 2_000_000_000, preemptionPolicy: PREEMPTS },
    ],
    [
      "rejects a group's missing class as it does a pod's",
      { priorityClassName: 'missing' },
      [],
      'there is no PriorityClass missing',
    ],
    [
      'gives priority 0 to a group without a class or a global default',
      {},
      [],
      { priority: 0, preemptionPolicy: PREEMPTS },
    ],
    [
      "rejects a group whose priority differs from its class's",
      { priorityClassName: 'high', priority: 9999 },
      [HIGH],
      'it states the priority 9999, and by the PriorityClass high it is 1000',
    ],
  ])('%s', (_, stated, classes, expected) => {
    expect(admitPriority(stated, classes)).toEqual(
      typeof expected === 'string' ? { ok: false, message: expected } : { ok: true, value: expected },
    );
  });
});

describe('resolving the priorities of input objects', () => {
  const NEW = { called: () => 'pod team/web', isNew: true };
  const OLD = { called: () => 'pod team/web', isNew: false };

  it('a new object goes through admission', () => {
    expect(resolvePriority({ priorityClassName: 'patient' }, NEW, [PATIENT])).toEqual({
      value: { priorityClassName: 'patient', priority: 500, preemptionPolicy: 'Never' },
      warnings: [],
    });
  });

  it('a new object that admission would reject is left unchanged, with a warning', () => {
    expect(resolvePriority({ priority: 7 }, NEW, [HIGH])).toEqual({
      value: { priority: 7 },
      warnings: [
        {
          code: 'priority-not-admitted',
          message:
            'pod team/web: the API would not admit it, because it states the priority 7, and without a PriorityClass it is 0; the plan uses its spec',
          cgroup: null,
          pod: null,
        },
      ],
    });
  });

  it('an admitted object keeps its priority although its class has changed', () => {
    const stated = { priorityClassName: 'high', priority: 5 };
    expect(resolvePriority(stated, OLD, [HIGH])).toEqual({ value: stated, warnings: [] });
  });

  it('an object admitted without a class does not get the global default', () => {
    expect(resolvePriority({}, OLD, [DEFAULT])).toEqual({ value: {}, warnings: [] });
  });

  it('an unresolved class is looked up, and a declared preemption policy is kept', () => {
    expect(resolvePriority({ priorityClassName: 'high' }, OLD, [HIGH]).value).toEqual({
      priorityClassName: 'high',
      priority: 1000,
      preemptionPolicy: PREEMPTS,
    });
    const never: DeclaredPriority = { priorityClassName: 'high', preemptionPolicy: 'Never' };
    expect(resolvePriority(never, OLD, [HIGH]).value).toEqual({ ...never, priority: 1000 });
  });

  it.each([
    ['it is not among the known classes', OLD, [HIGH]],
    ['no classes are known, and the pod already exists', OLD, []],
    ['no classes are known, and the pod is new', NEW, []],
  ])('a class that cannot be looked up gives a warning: %s', (_, holder, classes) => {
    expect(resolvePriority({ priorityClassName: 'gone' }, holder, classes)).toEqual({
      value: { priorityClassName: 'gone' },
      warnings: [
        {
          code: 'priority-not-resolved',
          message:
            'pod team/web: no priority is given for its priority class gone, so 0 is assumed; add the PriorityClass objects to have it resolved',
          cgroup: null,
          pod: null,
        },
      ],
    });
  });

  it('the system classes are added once, and only if the input has any class', () => {
    expect(knownClasses([])).toEqual([]);
    expect(knownClasses([HIGH])).toEqual([HIGH, ...SYSTEM_CLASSES]);
    expect(knownClasses([HIGH, ...SYSTEM_CLASSES])).toEqual([HIGH, ...SYSTEM_CLASSES]);
  });

  it('a pod without a priority has priority 0', () => {
    expect(priorityOf({})).toBe(0);
    expect(priorityOf({ priority: -3 })).toBe(-3);
  });
});

const stated = (seconds: Readonly<Record<string, number>>): readonly ShutdownGrace[] =>
  Object.entries(seconds).map(([priority, ofIt]) => ({ priority: Number(priority), seconds: ofIt }));

describe('the grace period of a pod at node shutdown', () => {
  it.each([
    [
      'is that of the range that contains its priority',
      { 100000: 10, 10000: 180, 1000: 120, 0: 60 },
      5000,
      120,
    ],
    [
      'is that of the next lower range if its priority has none',
      { 100000: 300, 1000: 120, 0: 60 },
      10000,
      120,
    ],
    ['is that of a range for a priority exactly at its start', { 1000: 120, 0: 60 }, 1000, 120],
    [
      'is that of the lower range for a priority just below the start of a range',
      { 1000: 120, 0: 60 },
      999,
      60,
    ],
    [
      'is that of the lowest range for a priority below all ranges (recalled)',
      { 1000: 120, 500: 60 },
      -7,
      60,
    ],
    ['is 0 in a range of 0 s', { 1000: 0, 0: 60 }, 2000, 0],
    ['is unknown if no ranges are configured', {}, 5, undefined],
  ])('%s', (_sentence, seconds, priority, grace) => {
    expect(shutdownGraceSeconds(priority, stated(seconds))).toBe(grace);
    expect(shutdownGraceSeconds(priority, stated(seconds).toReversed())).toBe(grace);
  });
});
