// The stories of freezing.test.ts. Where one needs a frozen pod, the agent's way to the API server hangs until the pod is frozen.
import { strict as assert } from 'node:assert';
import { basename } from 'node:path';
import { helm } from '../cluster/helm.ts';
import { SimRandom } from '../fakes/simulation/sim-random.ts';
import { PODS } from './kubelet-node.ts';
import { type EvictionRecord, FALL, type LeakingNode, SQUEEZE, THRESHOLD_MIB } from './leaking-node.ts';

const BUDGETS = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
const FAST = 'leak 64 0 9999';
const SLOW = 'leak 2 0.2 9999';
const KEPT = { finalizers: ['nodeqos.dev/test'] };
const ATTEMPTS = 5;
/** On a starved host the kubelet can take longer than the evictor waits. */
const ENDED = ['gone', 'still-there'];

function tell(story: string, { frozenMs, killedBecause, graceGrantedMs }: EvictionRecord): void {
  console.log(`${story}: ${JSON.stringify({ frozenMs, killedBecause, graceGrantedMs })}`);
}

async function withBudget(node: LeakingNode, act: () => Promise<void>): Promise<void> {
  await node.plane.api.send('DELETE', BUDGETS);
  await node.plane.api.send('POST', BUDGETS, {
    metadata: { name: 'all' },
    spec: { selector: {}, minAvailable: 9 },
  });
  await act();
  await node.plane.api.send('DELETE', BUDGETS);
}

/** Of a pod that a finalizer has kept. Lets it go. */
async function expectDisrupted(node: LeakingNode, name: string): Promise<void> {
  const conditions = (await node.pod(name))?.status.conditions ?? [];
  assert.equal(conditions.find(({ type }) => type === 'DisruptionTarget')?.status, 'True');
  await node.plane.api.send('PATCH', `${PODS}/${name}`, { metadata: { finalizers: null } });
}

/** A budget refuses: the pod runs on. Then the budget goes, and the pod is evicted without a second freeze. */
export async function refusedThenEvicted(node: LeakingNode): Promise<void> {
  await node.stageHog('guarded', {}, KEPT);
  await withBudget(node, async () => {
    await node.steps('hang_api', FALL, 'until_frozen', 'free_api');
    tell('a budget refuses', await node.outcome('guarded', 'refused'));
    assert.equal(await node.steps('frozen'), '');
    assert.equal((await node.pod('guarded'))?.metadata.deletionTimestamp, undefined);
    assert.deepEqual(await node.notes('guarded'), []);
  });
  await node.until('the pod is evicted', async () => {
    await node.steps(SQUEEZE);
    return (await node.pod('guarded'))?.metadata.deletionTimestamp;
  });
  await node.outcome('guarded', ...ENDED);
  const records = (await node.records('eviction')).filter(({ name }) => name === 'guarded');
  assert.equal(records.filter(({ frozenMs }) => frozenMs !== undefined).length, 1);
  await expectDisrupted(node, 'guarded');
}

/** On a starved host the answer can come after the pod was released, so another pod gets a try. */
export async function suddenFall(node: LeakingNode, prefix = 'sudden'): Promise<void> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const name = `${prefix}-${attempt}`;
    await node.stageHog(name);
    await node.steps('hang_api', FALL, 'until_frozen', 'free_api');
    const record = await node.outcome(name, ...ENDED, 'unreachable');
    tell('a sudden fall', record);
    await node.remove(name);
    if (record.killedBecause === 'running-out' && record.graceGrantedMs === 0) return;
  }
  assert.fail(`none of ${ATTEMPTS} pods was killed while it was frozen`);
}

/** The API server is still out of reach when the agent is back. */
export async function killedWhileFrozen(node: LeakingNode): Promise<void> {
  await node.stageHog('orphan');
  const runs = (await node.records('start')).length;
  await node.steps('find_agent', 'hang_api', FALL, 'until_frozen', 'signal_agent KILL');
  await node.untilThawed();
  await node.steps('unsqueeze', 'free_api');
  await node.untilAgentTicks(runs);
  await node.remove('orphan');
}

export async function slowLeak(node: LeakingNode): Promise<void> {
  const preStop = { exec: { command: ['/bin/busybox', 'sh', '-c', 'echo preStop >>/run/leaks/slow'] } };
  await node.stage(['slow'], { lifecycle: { preStop } });
  await node.fill(60);
  await node.steps(`${SLOW} slow`);
  const record = await node.outcome('slow', ...ENDED);
  tell('a slow leak', record);
  // The kubelet waits 1 s for the hook, so on a slow host the signal comes first.
  assert.deepEqual(new Set(await node.notes('slow')), new Set(['preStop', 'SIGTERM']));
  assert.equal(record.frozenMs, undefined);
}

/** An exec probe runs each second, and would restart the container if it failed once. */
export async function probedWhileFrozen(node: LeakingNode): Promise<void> {
  const exec = { command: ['/bin/busybox', 'true'] };
  await node.stageHog('probed', {
    livenessProbe: { exec, periodSeconds: 1, timeoutSeconds: 30, failureThreshold: 1 },
  });
  const containerId = async () => (await node.pod('probed'))?.status.containerStatuses?.[0]?.containerID;
  const before = await containerId();
  await withBudget(node, async () => {
    await node.steps('hang_api', FALL, 'until_frozen');
    await node.untilThawed();
    await node.steps('free_api', 'nap 5');
    assert.equal(await containerId(), before);
    assert.deepEqual(await node.notes('probed'), []);
    await node.remove('probed');
  });
}

export async function threeLeaks(node: LeakingNode): Promise<void> {
  const names = ['first', 'second', 'third'];
  await node.stage(names);
  await node.fill(600);
  await node.steps(`${FAST} ${names.join(' ')}`);
  for (const name of names) tell(`three leaks, ${name}`, await node.outcome(name, ...ENDED));
  await node.untilThawed();
}

export async function longGrace(node: LeakingNode): Promise<void> {
  await node.stage(['lingering']);
  await node.fill(60);
  await node.plane.api.send('DELETE', `${PODS}/lingering?gracePeriodSeconds=3000`);
  await node.steps(`${SLOW} lingering`);
  const record = await node.outcome('lingering', ...ENDED);
  tell('a terminating pod', record);
  assert.notEqual(record.killedBecause, undefined);
}

export async function kubeletAway(node: LeakingNode): Promise<void> {
  await node.stage(['abandoned']);
  await node.fill(60);
  await node.node.machine.succeed('systemctl freeze kubelet');
  await node.steps(`${SLOW} abandoned`);
  const record = await node.outcome('abandoned', 'still-there');
  await node.node.machine.succeed('systemctl thaw kubelet');
  tell('the kubelet is away', record);
  assert.equal(record.killedBecause, 'overdue');
  await node.remove('abandoned');
}

/** Every fifth eviction is accepted. A budget refuses the others, so that their pod serves again: a new one takes long here. */
export async function killedAtRandom(node: LeakingNode, seed: number, pods: number): Promise<void> {
  const random = new SimRandom(seed);
  const kill = async (...afterwards: readonly string[]): Promise<void> => {
    const runs = (await node.records('start')).length;
    const seconds = (2 * random.share() ** 2).toFixed(3);
    const answer = random.chance(0.4) ? ['free_api'] : [];
    const begin = random.chance(0.25) ? [FALL] : ['hang_api', FALL, 'until_frozen', ...answer];
    const end = [`nap ${seconds}`, 'signal_agent KILL', 'frozen', ...afterwards, 'unsqueeze', 'free_api'];
    const frozen = await node.steps('find_agent', ...begin, ...end);
    await node.untilAgentTicks(runs);
    assert.equal(await node.steps('frozen'), '');
    console.log(
      `killed ${seconds} s after ${begin.length > 1 ? 'the freeze' : 'the fall'}, ${frozen === '' ? 'no' : 'a'} pod frozen`,
    );
  };
  for (let index = 0; index < pods; index += 1) {
    await node.stageHog(`hog-${index}`);
    await withBudget(node, async () => {
      for (let refused = 0; refused < 4; refused += 1) await kill('forget');
    });
    await kill();
    await node.remove(`hog-${index}`);
  }
}

export async function overriddenBudget(node: LeakingNode): Promise<void> {
  const runs = (await node.records('start')).length;
  await node.installChart('evict.overrideBudgets=true');
  await node.untilAgentTicks(runs);
  await node.stageHog('overridden', {}, KEPT);
  await withBudget(node, async () => {
    await node.steps('hang_api', FALL, 'until_frozen', 'free_api');
    tell('a budget is overridden', await node.outcome('overridden', ...ENDED));
  });
  await expectDisrupted(node, 'overridden');
}

/** The agent is paused with the pod frozen, so that it is the removal that it wakes up to. */
export async function uninstalledWhileFrozen(node: LeakingNode): Promise<void> {
  await node.stageHog('survivor');
  const pid = (await node.node.machine.succeed('pgrep -of "nodeqos(.mjs)? run"')).trim();
  await node.steps('find_agent', 'hang_api', FALL, 'until_frozen', 'signal_agent STOP');
  await node.removeAgent();
  // This control plane has no scheduler or Job controller for the hook; chart.ts runs it.
  await helm(node.plane.folder, 'uninstall', 'nodeqos', '-n', 'nodeqos', '--no-hooks');
  const hasSigterm = `grep -E '^ShdPnd:.*[4-7c-f]...$' /proc/${pid}/status`;
  await node.until('SIGTERM is pending', async () => (await node.node.machine.run(hasSigterm)).status === 0);
  assert.notEqual(await node.steps('frozen'), '');
  await node.node.machine.succeed(`kill -CONT ${pid}`);
  await node.until('the agent is gone', async () => (await node.agent()) === undefined);
  assert.equal(await node.steps('frozen', 'free_api'), '');
  await node.remove('survivor');
}

/** The package's unit, which is not restarted here, so that only its ExecStopPost can thaw. */
export async function serviceKilledWhileFrozen(node: LeakingNode, deb: string): Promise<void> {
  const settings = {
    ...{ apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' },
    ...{
      profile: 'protect',
      mode: 'enforce',
      pods: { source: 'api' },
      api: { kubeconfig: '/etc/nodeqos/kubeconfig' },
    },
    eviction: { thresholds: { hard: { 'memory.available': `${THRESHOLD_MIB}Mi` } } },
  };
  const runs = (await node.records('start')).length;
  await node.node.machine.succeed(`
    dpkg -i /app/${basename(deb)}
    sed -E 's,https://10.0.2.2:[0-9]+,https://10.96.0.1:443,' /host/kubeconfig >/etc/nodeqos/kubeconfig
    echo '${JSON.stringify(settings)}' >/etc/nodeqos/nodeqos.yaml
    mkdir -p /etc/systemd/system/nodeqos.service.d
    printf '[Service]\\nRestart=no\\nIPAddressAllow=10.96.0.1\\n' >/etc/systemd/system/nodeqos.service.d/test.conf
    systemctl daemon-reload
    systemctl restart nodeqos`);
  await node.untilAgentTicks(runs);
  await suddenFall(node, 'served');
  await node.stageHog('unserved');
  await node.steps('find_agent', 'hang_api', FALL, 'until_frozen', 'signal_agent KILL');
  await node.untilThawed();
  await node.steps('free_api');
  await node.remove('unserved');
}
