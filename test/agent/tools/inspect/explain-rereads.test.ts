import { describe, expect, it, onTestFinished } from 'vitest';
import { FAILURE_CAUSES } from '#agent/text/failure-causes.ts';
import { readAuditPast } from '#agent/tools/inspect/explain/audit-evictions.ts';
import type { ExplainedCgroup } from '#agent/tools/inspect/explain/rules/explain.ts';
import {
  type ContainerRereads,
  type RereadContext,
  rereadLines,
} from '#agent/tools/inspect/explain/rules/rereads.ts';
import { valuesSinceLines } from '#agent/tools/inspect/explain/rules/values-since.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

const entry = (file: string, current: string, desired = current) =>
  ({ container: 'pg', cgroup: 'pod/pg', file, current, desired }) as ExplainedCgroup;
const VALUES = [entry('memory.low', '4096'), entry('memory.high', '8192')];

function explained(
  rereads: Partial<ContainerRereads>,
  context: Partial<RereadContext> = {},
  labels = {},
): string {
  const pod = podOf({
    name: 'pg-0',
    metadata: { namespace: 'books', labels },
    spec: { containers: [container('pg', { memory: '1Gi' })] },
  });
  const all = [{ container: 'pg', totalBytes: 90n * MIB, ...rereads }];
  return rereadLines(all, {
    pod,
    cgroups: VALUES,
    protectsRequests: true,
    agentMode: 'enforce',
    ...context,
  }).join(' ');
}

describe("explain's remedy for rereads", () => {
  it.each<[string, Partial<RereadContext>, string]>([
    ['in dry-run', { agentMode: 'dry-run' }, 'Set mode: enforce.'],
    [
      'of a pod without protection',
      { cgroups: [entry('memory.low', '0')] },
      'the settings do not protect this pod',
    ],
  ])('does not blame the protection for a loss within the request %s', (_, context, remedy) => {
    const text = explained({ cause: 'within-request' }, context);
    expect(text).toContain(remedy);
    expect(text).not.toContain('does not hold');
  });

  it.each([
    [{ app: '12', team: 'x', 'pod-template-hash': 'f7' }, 'its workload', '{app: "12"}'],
    [{ 'controller-revision-hash': 'f7' }, 'its whole namespace', '{}'],
  ])(
    'is, for throttling, an override that also matches the replacement of a pod with the labels %o',
    (labels, scope, matching) => {
      const text = explained({ cause: 'throttled' }, {}, labels);
      expect(text).toContain(scope);
      expect(text).toContain(`{namespaces: ["books"], labels: ${matching}, set: {memory-high: max}}`);
    },
  );

  const LOSS = { pod: 'books/pg-0', container: 'pg', rereadBytes: 90 << 20 };
  it.each<[string, NonNullable<RereadContext['protection']>]>([
    ['So its protection does not hold.', { state: 'fails', containers: [LOSS] }],
    ['so its protection holds.', { state: 'fails', containers: [{ ...LOSS, container: 'exporter' }] }],
    ['so its protection holds.', { state: 'holds', containers: [] }],
    [
      'Protection is not in force; it is unwritten.',
      { state: 'not-in-force', containers: [], reason: { code: 'unwritten', message: 'it is unwritten' } },
    ],
  ])('says "%s" for a loss within the request if the agent\'s verdict is %j', (sentence, protection) => {
    expect(explained({ cause: 'within-request' }, { protection })).toContain(sentence);
  });

  it("mentions this container's earlier failure of protection, although another container has failed since", () => {
    const failure = { ...LOSS, at: '2026-03-02T01:15:00Z', cause: FAILURE_CAUSES.agentNotRunning };
    const lastFailure = { ...failure, pod: 'books/pg-1' };
    const protection = {
      state: 'holds',
      containers: [],
      lastFailure,
      recentFailures: [lastFailure, failure],
    } as const;
    const text = explained({ cause: 'within-request' }, { protection });
    expect(text).toContain(
      'That was a failure of its protection, which holds again now. The protection of container pg failed at 2026-03-02 01:15:00 UTC; likely cause: the agent was not running; remedy: keep',
    );
    expect(explained({ cause: 'limit' }, { protection })).toContain('container pg failed at');
  });

  it('does not call a loss too small while it has not been reread, and names only the losses of this pod', () => {
    const loss = { pod: 'books/pg-0', container: 'pg', lostBytes: 700 << 20, lostAt: '2026-03-02T01:15:00Z' };
    const pendingLosses = [{ ...loss, pod: 'books/pg-1', lostBytes: 800 << 20 }, loss];
    const text = explained(
      { cause: 'within-request' },
      { protection: { state: 'holds', containers: [], pendingLosses } },
    );
    expect(text).toContain(
      'Container pg lost 700Mi of page cache within its request at 2026-03-02 01:15:00 UTC',
    );
    expect(text).not.toMatch(/too small|800Mi/);
  });

  it.each(['within-request', 'beyond-request'] as const)(
    'says for the cause %s that the shortage may be in kubepods rather than the whole node',
    (cause) => {
      expect(explained({ cause }, { agentMode: 'dry-run' })).toContain('The node or kubepods ran short');
    },
  );

  it('is to enforce, if another writer set the memory.high and nodeqos plans none', () => {
    const cgroups = [entry('memory.high', '8192', 'max')];
    expect(explained({ cause: 'throttled' }, { cgroups })).toContain('ends once nodeqos enforces');
  });

  it('is for the latest cause, and earlier causes are only listed', () => {
    expect(
      explained({
        cause: 'limit',
        bytesByCause: { limit: 5 << 20, throttled: 80 << 20, 'beyond-request': 4096 },
      }),
    ).toMatch(
      /at its limit. Raise its memory limit [^.]*. Earlier it reread 80Mi that was reclaimed by throttling.$/,
    );
  });

  it('is left out if the agent has seen no reclaim', () => {
    expect(explained({ bytesPerMinute: 0 })).toMatch(
      /nothing in the last minute. The cause is not known: [^.]*before the agent started/,
    );
  });
});

describe('the time since which a pod has had its values', () => {
  const write = (day: number, file: string, to: string, outcome = 'written') => ({
    ...{ time: `2026-05-0${day}T08:00:00.000Z`, kind: 'write', pod: 'books/pg-0' },
    ...{ cgroup: 'pod/pg', file, to, outcome },
  });
  const FIRST = [write(1, 'memory.low', '4096'), write(1, 'memory.high', '8192')];

  it.each([
    [
      'a repair',
      [write(3, 'memory.low', '4096')],
      /current memory.low and memory.high since 2026-05-01 08:00:00 UTC/,
    ],
    ['a dry run', [write(3, 'memory.high', '1', 'wanted')], /memory.low and memory.high since 2026-05-01/],
    [
      'a restart that wrote again',
      [{ kind: 'start' }, write(4, 'memory.low', '4096')],
      /memory.low since 2026-05-04.*memory.high since 2026-05-01/,
    ],
    [
      'a value that another writer has replaced',
      [write(3, 'memory.high', '1')],
      /does not show when its current memory.high took effect/,
    ],
  ])('is taken from the audit log after %s', async (_, later, expected) => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const log = place.write(
      'audit.jsonl',
      [...FIRST, ...later].map((one) => `${JSON.stringify(one)}\n`).join(''),
    );
    const { writes = [] } = await readAuditPast(log, 'books/pg-0');
    expect(valuesSinceLines(VALUES, writes).join(' ')).toMatch(expected);
  });
});
