import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { AUDIT_LOG, POD_LIST } from '#test/bench/support/guest.ts';
import { counter, MIB, MOUNT, numberIn, readCgroup, sleep, until } from '#test/kernel/guest/machine.ts';
import { succeed, systemctl } from '#test/kernel/systemd/commands.ts';
import type { ContestantName } from '../entries.ts';
import { THRESHOLD_MIB, THROTTLING_FACTOR } from '../stories.ts';

const RACE_SETTINGS = readFileSync('/app/race.yaml', 'utf8');
const OOMD = 'systemd-oomd.service';

interface Service {
  readonly slice: string;
  readonly unit: string;
  readonly files: Readonly<Record<string, string>>;
  readonly restMs?: number;
}

function nodeqos(settings: string, overrides: object = {}): Service {
  const files = {
    '/var/lib/kubelet/config.yaml': JSON.stringify({
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      cgroupDriver: 'systemd',
      memoryThrottlingFactor: THROTTLING_FACTOR,
      evictionHard: { 'memory.available': `${THRESHOLD_MIB}Mi` },
    }),
    '/etc/nodeqos/nodeqos.yaml.d/10-race.yaml': settings,
    // The pods' cgroups are not units of systemd.
    '/etc/nodeqos/nodeqos.yaml.d/20-node.yaml': JSON.stringify({
      mode: 'enforce',
      pods: { source: `file:${POD_LIST}` },
      memoryQos: { writer: 'cgroupfs' },
      ...overrides,
    }),
  };
  return { slice: 'nodeqos.slice', unit: 'nodeqos.service', files };
}

function oomd(settings: string): Service {
  return { slice: 'system.slice', unit: OOMD, files: { '/etc/systemd/oomd.conf': `[OOM]\n${settings}\n` } };
}

const SERVICES: Partial<Record<ContestantName, Service>> = {
  // To its lookahead, the filling of the node is a leak for five seconds, and would give it a head start.
  nodeqos: { ...nodeqos(RACE_SETTINGS), restMs: 5000 },
  'nodeqos-no-lookahead': nodeqos(RACE_SETTINGS, { eviction: { lookahead: '0s' } }),
  'nodeqos-default': nodeqos('{}'),
  earlyoom: {
    slice: 'system.slice',
    unit: 'earlyoom.service',
    // Like the others, it is not to wait until swap is full.
    files: { '/etc/default/earlyoom': `EARLYOOM_ARGS="-r 0 -M ${THRESHOLD_MIB * 1024} -s 100,100"\n` },
  },
  oomd: oomd(''),
  'oomd-quick': oomd('DefaultMemoryPressureLimit=10%\nDefaultMemoryPressureDurationSec=1s'),
};

/** Every kill that is not the kernel's is credited to the contestant, so no other one may run. */
export function assertAlone(name: ContestantName): void {
  for (const { slice, unit } of Object.values(SERVICES)) {
    const cgroup = `${slice}/${unit}`;
    const isRunning = existsSync(`${MOUNT}/${cgroup}`) && readCgroup(cgroup, 'cgroup.procs') !== '';
    if (isRunning && unit !== SERVICES[name]?.unit) throw new Error(`${unit} runs beside ${name}`);
  }
}

/** A contestant that runs as the service that its package ships. */
export class Contestant {
  /** How much longer it is left alone before a story. */
  readonly restMs: number;
  readonly #unit: string;
  readonly #cgroup: string;

  /** Undefined for the kernel, which is no service. */
  static async start(name: ContestantName): Promise<Contestant | undefined> {
    const service = SERVICES[name];
    // Page cache is charged to its first reader, and protected only there.
    writeFileSync('/proc/sys/vm/drop_caches', '1');
    if (service === undefined) return undefined;
    for (const [path, text] of Object.entries(service.files)) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
    await systemctl('start', service.unit);
    return new Contestant(service);
  }

  private constructor({ slice, unit, restMs = 0 }: Service) {
    this.restMs = restMs;
    this.#unit = unit;
    this.#cgroup = `${slice}/${unit}`;
  }

  async stop(): Promise<void> {
    await systemctl('stop', this.#unit);
    rmSync(dirname(AUDIT_LOG), { recursive: true, force: true });
  }

  /** systemd-oomd goes by the pressure of the last ten seconds and rests after a kill, so one story would decide the next. */
  async prepare(): Promise<void> {
    if (this.#unit !== OOMD) return;
    await systemctl('stop', OOMD);
    await until(
      () => /full avg10=[0-4]\./.test(readCgroup('kubepods.slice', 'memory.pressure')),
      'low pressure',
    );
    await systemctl('start', OOMD);
    while (!(await succeed('oomctl')).includes('/kubepods.slice')) await sleep(200);
  }

  get cpuMs(): number {
    return counter(this.#cgroup, 'cpu.stat', 'usage_usec') / 1000;
  }

  /** Throws if it no longer runs. */
  get residentMib(): number {
    const status = readFileSync(`/proc/${numberIn(this.#cgroup, 'cgroup.procs')}/status`, 'utf8');
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
  }

  /** Its page cache under memory.min, which MemAvailable counts although no pod can have it. */
  get protectedCacheMib(): number {
    const stat = (key: string): number => counter(this.#cgroup, 'memory.stat', key);
    const minBytes = Math.min(
      ...[this.#cgroup, dirname(this.#cgroup)].map((one) => numberIn(one, 'memory.min')),
    );
    const excessBytes = Math.max(0, numberIn(this.#cgroup, 'memory.current') - minBytes);
    return Math.max(0, stat('active_file') + stat('inactive_file') - excessBytes) / MIB;
  }
}
