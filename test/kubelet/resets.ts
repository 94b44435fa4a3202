// Watches the limits of a node from outside the agent, while the kubelet resets them in its daily work.
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, type Pod } from './objects.ts';
import { IS_LONG } from './scope.ts';

const KUBEPODS = '/sys/fs/cgroup/kubepods.slice';
const TIER_LOW = 'kubepods-burstable.slice/memory.low';
const AUDIT_LOG = '/var/lib/nodeqos/audit.jsonl';
const LONG_MS = 15 * 60_000;
const STAY_MS = 10_000;
/** Another writer's changes are repaired three times. */
const RESETS = 5;

/** A time in which a file had the kernel's default. */
interface Gap {
  readonly file: string;
  readonly fromMs: number;
  /** Undefined while it lasts. */
  toMs: number | undefined;
}

interface Watched {
  readonly gaps: readonly Gap[];
  /** By path below kubepods. */
  readonly values: ReadonlyMap<string, string>;
}

/** What else makes a kubelet or a runtime update a unit. The long form does each once, between two visitors. */
const CHORES: Readonly<Record<string, (node: KubeletNode, pod: string) => Promise<unknown>>> = {
  'a resize': async (node, pod) => {
    const [container] = (await node.api.send<Pod>('GET', `${PODS}/${pod}`)).spec.containers;
    const { limits, requests } = container?.resources ?? {};
    const resources = { limits, requests: { ...requests, cpu: '30m' } };
    await node.api.send('PATCH', `${PODS}/${pod}/resize`, {
      spec: { containers: [{ ...container, resources }] },
    });
  },
  'a restart of the kubelet': (node) => node.machine.succeed('systemctl restart kubelet'),
  'a restart of a container': async (node, pod) => {
    const { status } = await node.api.send<Pod>('GET', `${PODS}/${pod}`);
    const id = status.containerStatuses?.[0]?.containerID?.replace('containerd://', '') ?? '';
    await node.machine.succeed(`ctr -n k8s.io tasks kill --signal KILL ${id}`);
  },
};

/**
 * Has the kubelet reset the Burstable tier more often than another writer would be resisted, and in the long form lets pods come and
 * go for 15 minutes. Every reset has to be repaired, without a record of each. `burstable` names a pod that stays.
 */
export async function expectResetsRepaired(node: KubeletNode, burstable: string): Promise<void> {
  await startWatching(node);
  const recordsBefore = (await auditRecords(node)).length;
  try {
    await provokeResets(node);
    if (IS_LONG) await liveOn(node, burstable);
    await repaired(node);
  } finally {
    const { stdout } = await node.machine.run('systemctl stop watch-limits; cat /run/limits.txt');
    console.log(gapsText(parseChanges(stdout).gaps));
  }
  if (IS_LONG) console.log(await node.machine.succeed("cut -d ' ' -f 4- /var/log/pods/nodeqos_*/*/*.log"));
  const records = (await auditRecords(node)).slice(recordsBefore);
  const ofTier = records.filter(
    ({ kind, cgroup }) => kind === 'drift' && cgroup?.endsWith('burstable.slice'),
  );
  expect(ofTier.length).toBeLessThanOrEqual(1);
  expect(records.filter(({ part }) => part === 'protection')).toEqual([]);
}

/** Watches every limit below kubepods that is not the kernel's default. */
async function startWatching(node: KubeletNode): Promise<void> {
  await node.until('kubepods and the tier are protected', async () => {
    const { status } = await node.machine.run(`
      set -e; cd ${KUBEPODS}; shopt -s globstar
      files=$(grep -Lx -e 0 -e max **/memory.{min,low,high} || true)
      for file in memory.low ${TIER_LOW}; do grep -qx $file <<<"$files"; done
      systemd-run --quiet --unit=watch-limits --same-dir --nice=-10 --property=StandardOutput=file:/run/limits.txt \\
        bash /app/guest/watch-limits.sh $files`);
    return status === 0;
  });
  await repaired(node, ({ values }) => values.has(TIER_LOW));
}

/** A kubelet updates its slices when it admits a pod. These wait for a volume, which spares them the seconds that a sandbox takes. */
async function provokeResets(node: KubeletNode): Promise<void> {
  const names = Array.from({ length: RESETS }, (_, index) => `waiting-${index}`);
  const volumes = [{ name: 'absent', configMap: { name: 'absent' } }];
  const containers = [{ name: 'main', volumeMounts: [{ name: 'absent', mountPath: '/absent' }] }];
  const resetsOf = ({ gaps }: Watched): number => gaps.filter(({ file }) => file === TIER_LOW).length;
  for (const name of names) {
    const before = resetsOf(await repaired(node));
    await node.create({ name, spec: { containers, volumes } });
    await repaired(node, (watched) => resetsOf(watched) > before);
  }
  for (const name of names) await node.api.send('DELETE', `${PODS}/${name}?gracePeriodSeconds=0`);
}

/** Burstable and Guaranteed pods take turns to come and go. Prints the host's load, on which the times depend. */
async function liveOn(node: KubeletNode, burstable: string): Promise<void> {
  const startMs = performance.now();
  const chores = Object.entries(CHORES);
  const amounts = { cpu: '5m', memory: '32Mi' };
  for (let visits = 1; performance.now() - startMs < LONG_MS || chores.length > 0; visits += 1) {
    const resources = visits % 2 === 0 ? { limits: amounts } : { requests: amounts };
    const path = `${PODS}/visitor-${visits}`;
    await node.create({ name: `visitor-${visits}`, spec: { containers: [{ name: 'main', resources }] } });
    await node.until(`${path} is ready`, async () => isReady(await node.api.send<Pod>('GET', path)));
    await sleep(STAY_MS);
    await node.api.send('DELETE', path);
    await node.until(`${path} is gone`, async () => (await node.api.status(path)) === 404);
    await repaired(node);
    const [chore, run] = chores.shift() ?? [];
    const load = `host load ${loadavg()[0]?.toFixed(1) ?? ''}`;
    console.log(`${timeOf(Date.now())}: ${load}${chore === undefined ? '' : `; ${chore}`}`);
    await run?.(node, burstable);
  }
}

/** Waits until no gap is open. Fails at once if the agent has given up. */
async function repaired(
  node: KubeletNode,
  isSettled: (watched: Watched) => boolean = () => true,
): Promise<Watched> {
  const find = async (): Promise<Watched | false> => {
    const watched = parseChanges(await node.machine.succeed('cat /run/limits.txt'));
    if (watched.gaps.every(({ toMs }) => toMs !== undefined)) return isSettled(watched) && watched;
    const paused = (await auditRecords(node)).filter(({ leftAlone }) => leftAlone !== undefined);
    expect(paused).toEqual([]);
    return false;
  };
  return await node.until('every reset is repaired', find, 250);
}

function parseChanges(text: string): Watched {
  const gaps: Gap[] = [];
  const values = new Map<string, string>();
  for (const [, microseconds, file = '', value = ''] of text.matchAll(/^(\d+) (\S+) (\S+)\n/gm)) {
    const atMs = Number(microseconds) / 1000;
    const open = gaps.findLast((gap) => gap.file === file);
    if (open !== undefined) open.toMs ??= atMs;
    if (value === '0' || value === 'max') gaps.push({ file, fromMs: atMs, toMs: undefined });
    values.set(file, value);
  }
  return { gaps, values };
}

function gapsText(gaps: readonly Gap[]): string {
  const lines = gaps.map(
    ({ file, fromMs, toMs }) =>
      `reset at ${timeOf(fromMs)}, ${toMs === undefined ? 'not repaired' : `repaired after ${seconds(toMs - fromMs)}`}: ${file}`,
  );
  const longestMs = Math.max(0, ...gaps.map(({ fromMs, toMs = fromMs }) => toMs - fromMs));
  return [...lines, `${gaps.length} resets; the longest repair took ${seconds(longestMs)}`].join('\n');
}

function timeOf(wallMs: number): string {
  return new Date(wallMs).toISOString().slice(11, 23);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}

interface AuditRecord {
  readonly kind: string;
  readonly cgroup?: string;
  readonly part?: string;
  readonly leftAlone?: object;
}

async function auditRecords({ machine }: KubeletNode): Promise<readonly AuditRecord[]> {
  const lines = (await machine.succeed(`cat ${AUDIT_LOG}; echo end`)).split('\n');
  return lines.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line) as AuditRecord);
}
