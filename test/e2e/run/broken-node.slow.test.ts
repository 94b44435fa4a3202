import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { stateWithAnswer } from '../support/agent-on-node.ts';
import { withRun } from '../support/broken-run.ts';
import { canMount } from '../support/mounts.ts';

if (!canMount) console.warn('skipped in part: mount namespaces need root, unshare and mount');

/**
 * Without the filler there is ample room for the agent's files, which reach about 64Ki. The usage history gets a filesystem of its
 * own: it is first stored after 10 s, so only a slow run would see it fail.
 */
const FULL_STATE = `
  mkdir -p "$STATE"; mount -t tmpfs -o size=1m none "$STATE"
  mkdir -m 700 "$STATE/history"; mount -t tmpfs -o mode=700 none "$STATE/history"
  head -c 1048576 /dev/zero > "$STATE/filler" || :`;

/** Without `protection`, which is added once values have been missing for a minute. */
function partsOf(troubles: readonly string[]): readonly string[] {
  return troubles.map((one) => one.replace(/:.*/s, '')).filter((part) => part !== 'protection');
}

describe.skipIf(!canMount).concurrent('run (needs root, unshare and mount)', () => {
  it(
    'on a full disk writes no limit but still evicts, and recovers by itself',
    withRun(async (run) => {
      run.start(FULL_STATE);
      const space = 'no space left';
      await run.untilTrouble(space);
      await run.evicts();
      await run.evicts();
      expect(run.node.changed()).toEqual([]);
      // An urgent eviction does not wait for the disk, so the failure is in the state of a later tick.
      const { troubles } = await run.untilTrouble('pending:');
      expect(partsOf(troubles)).toEqual(['audit', 'lock', 'pending', 'verdict']);
      expect((await run.ask('/metrics')).text).toMatch(/^nodeqos_trouble\{part="lock"\} 1$/m);
      expect((await run.ask('/healthz')).status).toBe(200);
      const { root } = run.node;
      const status = await stateWithAnswer([
        'status',
        '--root',
        root,
        '--listen',
        `unix:${root}/socket`,
        '-o',
        'json',
      ]);
      expect(partsOf(status.agent['troubles'] as string[])).toEqual(partsOf(troubles));
      expect(status).toMatchObject({
        agent: { mode: 'enforce' },
        warnings: expect.arrayContaining([
          expect.objectContaining({ code: 'agent-without-lock' }),
        ]) as unknown,
      });
      expect([run.lines('no limit is written without the lock'), run.lines('records wait')]).toEqual([1, 1]);
      rmSync(run.seen(join(run.node.state, 'filler')));
      await run.untilWritten();
      run.expectJournalled();
      expect(run.node.changed().length).toBeGreaterThan(20);
      await run.evicts();
      await run.untilState((state) => state.troubles.length === 0, 'no trouble is left');
      await run.agent.until(
        () => run.audit().filter((kind) => kind === 'eviction').length === 3,
        'all is on record',
      );
      expect(run.audit()[0]).toBe('start');
      await run.stop();
    }),
  );

  it(
    'with a read-only state directory evicts, but writes no limit',
    withRun(async (run) => {
      run.start('mkdir -p "$STATE"; mount --bind "$STATE" "$STATE"; mount -o remount,ro,bind "$STATE"');
      await run.untilTrouble('the filesystem is read-only');
      await run.evicts();
      expect(run.node.changed()).toEqual([]);
      expect(readdirSync(run.node.state)).toEqual([]);
      await run.stop();
    }),
  );

  it(
    'with an audit log on a full disk does all its work, and writes every record once there is space',
    withRun(async (run) => {
      const full = 'mkdir "$ROOT/log"; mount -t tmpfs -o size=16k none "$ROOT/log"';
      const log = run.node.path('log');
      const fill = 'head -c 16384 /dev/zero > "$ROOT/log/filler" || :';
      run.start(`${full}; ${fill}`, ['--audit-log', `${log}/audit.jsonl`]);
      await run.untilWritten();
      await run.evicts();
      run.expectJournalled();
      await run.untilTrouble('; records wait');
      expect(run.lines('records wait')).toBe(1);
      run.inside('rm "$ROOT/log/filler"; mount -o remount,size=8m "$ROOT/log"');
      await run.untilState(({ troubles }) => troubles.length === 0, 'no trouble is left');
      // The successor's values are being written meanwhile, and the log and the file each lag by a moment.
      const records = () => run.audit(`${log}/audit.jsonl`);
      const missing = () => run.lines('wrote memory.') - records().filter((kind) => kind === 'write').length;
      await run.agent.until(() => missing() === 0, 'every write is on record');
      expect([records()[0], records().includes('lost')]).toEqual(['start', false]);
      await run.stop();
    }),
  );

  it(
    'with an unwritable journal stops writing limits, still evicts, and resumes once the journal is writable',
    withRun(async (run) => {
      run.start('mount --make-rprivate /');
      await run.untilWritten();
      const written = run.node.changed();
      const journal = '"$STATE/journal.jsonl"';
      run.inside(`mount --bind ${journal} ${journal}; mount -o remount,ro,bind ${journal}`);
      run.node.setPolicy(0.5);
      await run.untilTrouble('the old values cannot be journalled');
      await run.evicts();
      expect(run.lines('the old values cannot be journalled')).toBe(1);
      expect(run.node.changed().filter((key) => !written.includes(key))).toEqual([]);
      run.expectJournalled();
      run.inside(`umount ${journal}`);
      await run.untilWritten();
      run.expectJournalled();
      await run.untilState(({ troubles }) => troubles.length === 0, 'no trouble is left');
      await run.stop();
    }),
  );

  it(
    'with a read-only cgroup tree says so once, kills no pod and changes nothing',
    withRun(async (run) => {
      run.start('mount --bind "$MOUNT" "$MOUNT"; mount -o remount,ro,bind "$MOUNT"');
      await run.untilTrouble('the filesystem is read-only');
      run.node.causeShortage();
      await run.agent.says(/is still running after its eviction/);
      await run.untilState(({ troubles }) => troubles.some((one) => one.startsWith('cgroups')), 'trouble');
      expect([run.node.killed, run.node.changed()]).toEqual([[], []]);
      expect((await run.ask('/healthz')).status).toBe(200);
      run.inside('mount -o remount,rw,bind "$MOUNT"');
      await run.untilWritten();
      run.expectJournalled();
      await run.stop();
    }),
  );
});

describe.concurrent('run on a node where an input disappears', () => {
  it(
    'keeps its settings while the configuration is missing, garbage or a directory, and loads the next valid one',
    withRun(async (run) => {
      run.start();
      await run.untilWritten();
      const file = run.node.path('var/lib/kubelet/config.yaml');
      const errors: (string | undefined)[] = [];
      for (const change of [
        () => {
          rmSync(file);
        },
        () => {
          writeFileSync(file, '\0\0{');
        },
        () => {
          rmSync(file);
          mkdirSync(file);
        },
      ]) {
        run.agent.whileStopped(change);
        const { agent } = await run.untilState(
          ({ agent: { configurationError } }) =>
            configurationError !== undefined && !errors.includes(configurationError),
          'the configuration is refused',
        );
        errors.push(agent.configurationError);
        await run.evicts();
      }
      for (const error of errors) expect(run.agent.stderr).toContain(`remains in effect: ${error ?? '?'}`);
      expect((await run.ask('/metrics')).text).toMatch(/^nodeqos_config_last_reload_successful 0$/m);
      rmSync(file, { recursive: true });
      run.node.setPolicy(0.5);
      await run.untilState(({ agent }) => agent.configurationValid, 'the configuration is good again');
      await run.untilWritten();
      run.expectJournalled();
      await run.stop();
    }),
  );

  it(
    'keeps the pod list while its file is missing, garbage or a directory, and still evicts',
    withRun(async (run) => {
      run.start();
      await run.untilWritten();
      const file = run.node.path('pods.json');
      for (const change of [
        () => {
          rmSync(file);
        },
        () => {
          writeFileSync(file, '{"kind": "List", "items": [7');
        },
        () => {
          rmSync(file);
          mkdirSync(file);
        },
      ]) {
        run.agent.whileStopped(change);
        await run.untilTrouble('pods:');
        const hog = run.node.causeShortage();
        await run.agent.until(() => !run.node.isShort, 'the pod is evicted');
        expect(run.node.killed.at(-1)).toBe(hog.name);
        rmSync(file, { recursive: true, force: true });
        run.node.replace(hog);
        await run.untilState(({ troubles }) => troubles.length === 0, 'no trouble is left');
      }
      expect(run.node.killed).toHaveLength(3);
      await run.untilWritten();
      run.expectJournalled();
      await run.stop();
    }),
  );

  it(
    "without the node's counters evicts no pod and fails its health check, and recovers when they return",
    withRun(async (run) => {
      run.start();
      await run.untilWritten();
      const stat = join(run.node.mount, 'memory.stat');
      run.agent.whileStopped(() => {
        renameSync(stat, `${stat}.aside`);
        mkdirSync(stat);
      });
      await run.untilState(({ agent }) => agent.blindTicks >= 5, 'it is blind');
      const health = await run.ask('/healthz');
      expect(health.status).toBe(503);
      expect(health.text).toContain('memory.stat');
      expect(run.node.killed).toEqual([]);
      expect(run.lines('memory.available is not observed')).toBe(1);
      rmSync(stat, { recursive: true });
      renameSync(`${stat}.aside`, stat);
      await run.evicts();
      await run.untilState(({ agent }) => agent.blindTicks === 0, 'it sees again');
      expect((await run.ask('/healthz')).status).toBe(200);
      await run.stop();
    }),
  );

  it(
    'continues without /proc, with the facts that it read at the start',
    withRun(async (run) => {
      run.start();
      await run.untilWritten();
      rmSync(run.node.path('proc'), { recursive: true });
      await run.evicts();
      expect((await run.ask('/healthz')).status).toBe(200);
      await run.stop();
    }),
  );

  it(
    'recreates the audit log if it is moved or removed',
    withRun(async (run) => {
      run.start();
      await run.untilWritten();
      const log = join(run.node.state, 'audit.jsonl');
      renameSync(log, `${log}.aside`);
      await run.evicts();
      const has = (kind: string) => () => existsSync(log) && run.audit().includes(kind);
      await run.agent.until(has('eviction'), 'the eviction is on record');
      expect(run.audit()).toContain('evicting');
      rmSync(log);
      await run.evicts();
      await run.agent.until(() => run.lines('evicted shop/') === 2, 'two are gone');
      await run.agent.until(has('evicting'), 'the second is on record');
      expect(run.audit(`${log}.aside`)[0]).toBe('start');
      await run.stop();
    }),
  );
});
