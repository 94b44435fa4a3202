import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { allCommands } from '#agent/program.ts';
import type { ConfigReport } from '#agent/tools/check/check.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const PROTECT = ['--profile', 'protect'];
const FACTOR = ['--throttling-factor', '0.9'];
const THROTTLES_BY_DEFAULT = { featureGates: { MemoryQoS: true } };
const OLDER = [...PROTECT, '--kubelet-version', '1.36'];
const ENFORCE_ONCE = ['run', '--enforce', '--once', '--listen', 'none'];
/** 100Mi + 0.9 x (1100Mi - 100Mi). */
const HIGH = 1000 * MI;

function webNode(kubelet = {}): Promise<BuiltNode> {
  const containers = [container('app', { memory: '100Mi' }, { memory: '1100Mi' })];
  return BuiltNode.of({
    pods: [runningPod('web', '100Mi', { spec: { containers } })],
    usage: { 'web/app': '200Mi' },
    kubelet,
  });
}

/** What the files of the node's one container hold. */
async function inForce(node: BuiltNode) {
  const { entries } = JSON.parse((await node.run('plan', '-o', 'json')).stdout) as {
    entries: { container: string | null; file: string; current: unknown }[];
  };
  const of = (name: string) =>
    String(entries.find((one) => one.container === 'app' && one.file === name)?.current);
  return { low: of('memory.low'), high: of('memory.high') };
}

describe('--profile', () => {
  it('is an option of every command that reads nodeqos.yaml', async () => {
    const readers = (await allCommands()).filter(({ options }) => 'config' in options);
    expect(readers.length).toBeGreaterThan(10);
    expect(readers.filter(({ options }) => !('profile' in options))).toEqual([]);
  });

  it('protect makes run remove a memory.high once no throttling factor is set', async () => {
    const node = await webNode();
    await node.run('apply', ...PROTECT, ...FACTOR);
    expect(await node.tick('--enforce', ...PROTECT)).toContainEqual(
      expect.objectContaining({ from: String(HIGH), to: 'max', reason: 'memoryThrottlingFactor is not set' }),
    );
  });

  it('protect makes run write memory.low, and with a factor a memory.high that is removed on exit', async () => {
    const node = await webNode();
    const records = await node.tick('--enforce', ...PROTECT, ...FACTOR);
    expect(records).toContainEqual(expect.objectContaining({ file: 'memory.high', to: String(HIGH) }));
    expect(await inForce(node)).toEqual({ low: String(100 * MI), high: 'max' });
  });

  it('protect makes plan --check pass after apply, and fail if a value differs', async () => {
    const node = await webNode();
    const check = async (...argv: readonly string[]) =>
      (await node.run('plan', '--check', ...PROTECT, ...argv)).status;
    expect(await check()).toBe(1);
    await node.run('apply', ...PROTECT);
    expect([await check(), await check('--throttling-factor', '0.9')]).toEqual([0, 1]);
    node.edit('sys/fs/cgroup/kubepods/burstable/memory.low', () => '0\n');
    expect(await check()).toBe(1);
  });

  it('is kept in a capture, and can be replaced there', async () => {
    const node = await webNode();
    const archive = node.scratch.path('node.tar.gz');
    await node.run('capture', archive, ...PROTECT);
    expect((await run('plan', '--root', archive)).stdout).toContain('protection safe');
    expect((await run('fleet', archive, '-o', 'json')).stdout).toContain('"protection": "safe"');
    expect((await run('plan', '--root', archive, '--profile', 'kubelet')).stdout).toContain(
      'protection kubelet',
    );
    expect((await run('fleet', archive, '--profile', 'kubelet', '-o', 'json')).stdout).not.toContain(
      '"safe"',
    );
  });

  it('protect spares a pod within its request, in run and in replay', async () => {
    const node = await BuiltNode.of({
      hasKubelet: true,
      pods: [runningPod('db', '15Gi')],
      usage: { 'db/app': '14Gi' },
      kubelet: { evictionHard: { 'memory.available': '4Gi' } },
    });
    const trace = node.scratch.path('trace.jsonl');
    await node.run('record', '--out', trace, '--duration', '0s');
    expect(await node.eviction()).toBeDefined();
    expect(await node.eviction(...PROTECT)).toBeUndefined();
    const victim = async (...argv: readonly string[]) =>
      (await node.replay(trace, ...argv)).stdout.includes('"db"');
    expect([await victim(), await victim(...PROTECT)]).toEqual([true, false]);
  });

  it('is shown by check, also for a file', async () => {
    const node = await webNode();
    const file = node.scratch.write(
      'nodeqos.yaml',
      'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\neviction: {withinRequests: last}\n',
    );
    const { stdout } = await node.run('check', '--all', file, ...PROTECT);
    expect(stdout).toMatch(/^Profile protect:$/m);
    expect(stdout).toMatch(/^memoryQos\.protection +safe +the profile$/m);
    expect(stdout).toMatch(/^eviction\.withinRequests +last +\S+nodeqos\.yaml:3, overrides never$/m);
    const { profile } = JSON.parse(
      (await node.run('check', file, ...PROTECT, '-o', 'json')).stdout,
    ) as ConfigReport;
    expect(profile?.settings).toContainEqual({
      key: 'eviction.withinRequests',
      value: 'last',
      profileValue: 'never',
      source: 'stated',
      file,
      line: 3,
    });
  });
});

describe('profile protect without an agent', () => {
  it("makes apply write protection but not an older kubelet's default memory.high, with a warning", async () => {
    const node = await webNode(THROTTLES_BY_DEFAULT);
    const trial = await node.run('apply', '--dry-run', ...OLDER);
    const { warnings } = await node.run('apply', ...OLDER);
    expect(trial.stdout).not.toContain('1000Mi');
    expect(warnings).toContainEqual(expect.stringContaining('leaves memory.high to nodeqos run'));
    expect(await inForce(node)).toEqual({ low: String(100 * MI), high: 'max' });
  });

  it('makes apply write memory.high for an explicit throttling factor', async () => {
    const node = await webNode({ memoryThrottlingFactor: 0.9 });
    const { warnings } = await node.run('apply', ...PROTECT);
    expect(warnings.join('\n')).not.toContain('leaves memory.high');
    expect((await inForce(node)).high).toBe(String(HIGH));
  });

  it('leaves the default memory.high out of plan -o sh, but not out of plan -o diff', async () => {
    const node = await webNode(THROTTLES_BY_DEFAULT);
    const script = await node.run('plan', '-o', 'sh', ...OLDER);
    expect(script.stdout).toContain('memory.low');
    expect(script.stdout).not.toContain(`${HIGH}`);
    expect(script.warnings).toContainEqual(expect.stringContaining('leaves memory.high to nodeqos run'));
    expect((await node.run('plan', '-o', 'diff', ...OLDER)).stdout).toContain(`${HIGH}`);
  });
});

describe('the nodeqos.yaml that was shipped before profiles, with protect added', () => {
  it('makes run write nothing, and both check and run name the lines to delete', async () => {
    const node = await webNode();
    const released = readFileSync('test/fixtures/config/nodeqos-before-profiles.yaml', 'utf8');
    const config = ['--config', node.scratch.write('nodeqos.yaml', `${released}profile: protect\n`)];
    const agent = await node.run(...ENFORCE_ONCE, ...config);
    const check = await node.run('check', ...config);
    expect([agent.status, check.status]).toEqual([0, 0]);
    expect(agent.stdout + agent.stderr).not.toContain('wrote ');
    expect(await inForce(node)).toEqual({ low: '0', high: 'max' });
    for (const said of [agent.warnings.join('\n') + agent.stderr, check.stdout]) {
      expect(said).toMatch(/nodeqos\.yaml:62:3: memoryQos\.protection: .*; delete this line/);
      expect(said).toMatch(/nodeqos\.yaml:164:3: stuckContainers\.mode: .*; delete this line/);
    }
  });
});

describe("profile protect and the kubelet's throttling factor", () => {
  const planOf = async (kubelet: object, ...argv: string[]) => {
    const { policy, warnings } = await (await webNode(kubelet)).ask('plan', ...PROTECT, ...argv);
    return {
      policy,
      said: warnings.filter(({ code }) => code.startsWith('throttling')).map(({ message }) => message),
    };
  };
  const factor = (memoryThrottlingFactor: number, MemoryQoS: boolean) => ({
    memoryThrottlingFactor,
    featureGates: { MemoryQoS },
  });

  it.each([
    [factor(0.8, true), /with a factor of 0.8, as the kubelet does/],
    [THROTTLES_BY_DEFAULT, /with a factor of 0.9, as the kubelet does/],
  ])('says why it throttles under %j', async (kubelet, why) => {
    expect((await planOf(kubelet, '--kubelet-version', '1.34')).said).toEqual([expect.stringMatching(why)]);
  });

  it('gives no warning without a factor, or with --throttling-factor', async () => {
    expect([
      (await planOf({})).said,
      (await planOf({ memoryThrottlingFactor: 0.8 }, ...FACTOR)).said,
    ]).toEqual([[], []]);
  });

  it('says that a /configz cannot tell whether the node throttles under --protection kubelet', async () => {
    const configz = (await webNode()).json('configz.json', { kubeletconfig: factor(0.9, false) });
    const { policy, said } = await planOf(
      {},
      '--kubelet-config',
      configz,
      '--kubelet-version',
      '1.34',
      '--protection',
      'kubelet',
    );
    expect([policy.memoryThrottlingFactor, said]).toEqual([
      null,
      [expect.stringContaining('the agent on the node throttles')],
    ]);
  });

  it.each(['1.33', '1.34', '1.36', '1.37'])(
    'gives the same policy for kubelet %s, whether --kubelet-version or the Node names it',
    async (release) => {
      const status = { nodeInfo: { kubeletVersion: `v${release}.1` } };
      const file = (await webNode()).json('node.json', {
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: 'n' },
        status,
      });
      const { policy } = await planOf({}, '--kubelet-version', release);
      expect(policy).toEqual((await planOf({}, '--node', file)).policy);
      expect(policy).toMatchObject({ memoryReservationPolicy: 'Soft', memoryThrottlingFactor: null });
    },
  );
});

describe('profile protect where pods may swap', () => {
  it.each([
    ['LimitedSwap', 'ignore', true],
    ['LimitedSwap', 'count', false],
    ['NoSwap', 'ignore', false],
  ])(
    'with %s and eviction.swap: %s, check and doctor suggest counting swap: %s',
    async (swapBehavior, swap, suggests) => {
      const node = await webNode({ failSwapOn: false, memorySwap: { swapBehavior } });
      node.edit('proc/meminfo', (text) => text.replace(/^SwapTotal:.*/m, 'SwapTotal: 4194304 kB'));
      node.write('etc/nodeqos/nodeqos.yaml.d/swap.yaml', `{ profile: protect, eviction: { swap: ${swap} } }`);
      for (const command of ['check', 'doctor'])
        expect(/set\s+eviction.swap:\s+count/.test((await node.run(command)).stdout)).toBe(suggests);
    },
  );
});

it('check accepts a saved /configz as a kubelet configuration', async () => {
  const node = await webNode();
  const configz = node.json('configz.json', {
    kubeletconfig: { evictionHard: { 'memory.available': '234Mi' } },
  });
  expect(await node.run('check', '--all', configz)).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('234Mi'),
  });
});
