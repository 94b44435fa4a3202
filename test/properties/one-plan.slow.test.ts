// `apply --dry-run` and the agent's first tick plan the same writes, apart from the differences that ARCHITECTURE.md lists.

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { container, podDocument } from '../fakes/cluster/pods.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { run } from '../fakes/program/run-command.ts';
import { sized } from '../tools/sizes.ts';

const MI = 2 ** 20;
const NODES = Number(process.env['NODEQOS_PLAN_NODES'] ?? sized(60, 400));

const rarely = (usual, ...others) => fc.constantFrom(usual, usual, usual, ...others);

const containers = fc.record({
  requestMi: fc.constantFrom(0, 100, 256, 1024),
  limit: fc.constantFrom('none', 'the request', 'larger'),
  anonMi: fc.constantFrom(10, 90, 700),
  fileMi: fc.constantFrom(0, 100),
});

const settings = fc.record({
  profile: rarely('kubelet', 'protect'),
  memoryQos: fc.record(
    {
      reservationPolicy: fc.constantFrom('Soft', 'Soft', 'TieredReservation', 'None'),
      protection: fc.constantFrom('safe', 'kubelet'),
      throttlingFactor: fc.constantFrom(0.5, 0.9),
      swap: fc.constant('NoSwap'),
    },
    { requiredKeys: ['reservationPolicy', 'protection'] },
  ),
});

const nodes = fc.record({
  driver: fc.constantFrom('systemd', 'cgroupfs'),
  pods: fc.array(fc.array(containers, { minLength: 1, maxLength: 2 }), { minLength: 2, maxLength: 4 }),
  settings,
  /** What has written to the node before, and with which settings if they were others. */
  earlier: fc.option(fc.record({ by: fc.constantFrom('apply', 'run'), settings: fc.option(settings) }), {
    freq: 4,
  }),
  /** What other writers have changed since, as an index into the planned files and a value. */
  changes: fc.array(fc.tuple(fc.nat(), fc.constantFrom(0, 64 * MI, 4096 * MI)), { maxLength: 4 }),
  areSumsReset: rarely(false, true),
  /** In both unusual cases, the pod still has processes. */
  lastPod: fc.constantFrom('running', 'running', 'running', 'unlisted', 'finished'),
  hasFirstContainerExited: rarely(false, true),
});

/** Nodes on which `apply` has disagreed with the agent: the sums of an earlier policy were reset while a pod is unlisted. */
const KNOWN = ['None', 'Soft', 'TieredReservation'].map((reservationPolicy) => {
  const under = (policy) => ({
    profile: 'kubelet',
    memoryQos: { reservationPolicy: policy, protection: 'kubelet' },
  });
  const pod = (limit) => [{ requestMi: 256, limit, anonMi: 90, fileMi: 0 }];
  return {
    driver: 'cgroupfs',
    pods: [pod('the request'), pod('larger')],
    settings: under(reservationPolicy),
    earlier: { by: 'apply', settings: under('TieredReservation') },
    changes: [],
    areSumsReset: true,
    lastPod: 'unlisted',
  };
});

function podOf(ofContainers, index) {
  const name = `p${index}`;
  const specs = ofContainers.map(({ requestMi, limit }, at) => {
    const limitMi = { none: 0, 'the request': requestMi, larger: requestMi + 900 }[limit];
    const resources = (mi) => (mi === 0 ? {} : { memory: `${mi}Mi`, cpu: '1' });
    return container(`c${at}`, resources(requestMi), resources(limitMi));
  });
  const containerStatuses = specs.map((one) => ({
    name: one.name,
    containerID: `containerd://${name}${one.name}`,
  }));
  return podDocument({
    name,
    metadata: { uid: name },
    spec: { nodeName: 'n1', containers: specs },
    status: { phase: 'Running', containerStatuses },
  });
}

function usageOf(pods) {
  const entries = pods.flatMap((ofContainers, index) =>
    ofContainers.map(({ requestMi, limit, anonMi, fileMi }, at) => {
      const share = limit === 'the request' && requestMi > 0 ? Math.min(1, requestMi / 1024) : 1;
      const bytes = (mi) => Math.floor(mi * share) * MI;
      return [`default/p${index}/c${at}`, { anon: bytes(anonMi), file: bytes(fileMi), inactiveFile: 0 }];
    }),
  );
  return Object.fromEntries(entries);
}

async function output(...argv) {
  const { status, stdout, stderr } = await run(...argv);
  expect(status, stderr).toBe(0);
  return stdout;
}

/** Builds the node with its past, and returns its root. */
async function build(node, place) {
  const root = place.path('node');
  const json = (name, document) => place.write(name, JSON.stringify(document));
  const items = node.pods.map(podOf);
  const list = (some) => ({ apiVersion: 'v1', kind: 'List', items: some });
  await output(
    ...['fake-tree', '--dir', root, '--driver', node.driver, '--memory-capacity', '32Gi'],
    ...['--pods', json('pods.json', list(items)), '--usage', json('usage.json', usageOf(node.pods))],
  );
  mkdirSync(`${root}/etc/nodeqos`, { recursive: true });
  const configure = (chosen, listed) => {
    json('node/etc/nodeqos/pods.json', list(listed));
    json('node/etc/nodeqos/nodeqos.yaml', {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      listen: 'none',
      pods: { source: 'file:/etc/nodeqos/pods.json' },
      eviction: { enabled: false },
      ...chosen,
    });
  };
  configure(node.earlier?.settings ?? node.settings, items);
  if (node.earlier?.by === 'apply') await output('apply', '--root', root);
  if (node.earlier?.by === 'run') await output('run', '--once', '--enforce', '--root', root);
  if (node.hasFirstContainerExited)
    items[0].status.containerStatuses[0].state = { terminated: { exitCode: 0 } };
  if (node.lastPod === 'finished') items.at(-1).status.phase = 'Failed';
  configure(node.settings, node.lastPod === 'unlisted' ? items.slice(0, -1) : items);
  return root;
}

function changeFiles({ changes, areSumsReset }, root, entries) {
  const files = entries.filter(({ action, file }) => action !== 'missing' && file !== 'memory.swap.max');
  const write = ({ cgroup, file }, bytes) =>
    writeFileSync(`${root}/sys/fs/cgroup/${cgroup}/${file}`, `${bytes}\n`);
  for (const [index, bytes] of files.length === 0 ? [] : changes) write(files[index % files.length], bytes);
  const sums = files.filter(
    ({ pod, isService, file }) => pod === null && !isService && file !== 'memory.high',
  );
  for (const sum of areSumsReset ? sums : []) write(sum, 0);
}

/** The first write to each file that changes it. Later ones belong to later ticks, and those that lift a throttle to the stop. */
async function agentWrites(root, log) {
  rmSync(log, { force: true });
  await output('run', '--once', '--enforce', '--root', root, '--audit-log', log);
  const lines = existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n') : [];
  const writes = lines
    .map((line) => JSON.parse(line))
    .filter(({ kind, from, to, reason }) => kind === 'write' && from !== to && !reason.startsWith('lifted:'));
  return new Map(writes.toReversed().map(({ cgroup, file, to }) => [`${cgroup}/${file}`, to]));
}

/** The listed difference that applies to a file of the plan, if any does. */
function differenceAt({ file, level, reason, isService, action }, { settings, lastPod }) {
  const { reservationPolicy, protection } = settings.memoryQos;
  if (file === 'memory.min' && reservationPolicy === 'TieredReservation' && protection === 'safe')
    return 'usage-based memory.min';
  const isSum = level !== 'pod' && level !== 'container' && !isService;
  const summed = { Soft: ['memory.low'], TieredReservation: ['memory.min', 'memory.low'], None: [] }[
    reservationPolicy
  ];
  if (lastPod === 'finished' && isSum && summed.includes(file)) return 'a finished pod with processes';
  const isPostponed = action === 'keep' && reason.includes('; not lowered while the pod list is incomplete');
  if (isPostponed && !(isSum && summed.includes(file))) return 'incomplete list';
  return undefined;
}

async function compare(node, place, seen) {
  const root = await build(node, place);
  const dryRun = async () => JSON.parse(await output('apply', '--dry-run', '--root', root, '-o', 'json'));
  changeFiles(node, root, (await dryRun()).entries);
  const { entries, throttling } = await dryRun();
  const ofAgent = await agentWrites(root, place.path('audit.jsonl'));
  const ofApply = new Map();
  for (const entry of entries) {
    const key = `${entry.cgroup}/${entry.file}`;
    const difference = differenceAt(entry, node);
    if (difference !== undefined) ofAgent.delete(key);
    const outlook = throttling.cgroups.find(({ cgroup }) => `${cgroup}/memory.high` === key);
    const value = outlook?.agentHigh ?? entry.desired;
    if (difference === undefined && entry.action === 'write' && value !== entry.current)
      ofApply.set(key, value);
    if (difference !== undefined) continue;
    if (outlook?.agentHigh !== undefined) seen.add('relief');
    for (const words of CORRECTIONS) if (entry.reason.includes(words)) seen.add(words);
  }
  expect(Object.fromEntries(ofAgent)).toEqual(Object.fromEntries(ofApply));
}

/** Words from the reasons that the pipeline's corrections give. */
const CORRECTIONS = ['not lowered while', "another writer's higher value", 'the original value is restored'];

it("apply --dry-run and the agent's first tick plan the same writes", { timeout: 900_000 }, async () => {
  const seen = new Set();
  await fc.assert(
    fc.asyncProperty(nodes, async (node) => {
      const place = new TempFolder();
      try {
        await compare(node, place, seen);
      } finally {
        place.remove();
      }
    }),
    { numRuns: NODES, examples: KNOWN.map((node) => [node]) },
  );
  expect([...seen].sort()).toEqual([...CORRECTIONS, 'relief'].sort());
});
