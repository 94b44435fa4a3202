import type { DoctorFacts } from '#agent/tools/doctor/rules/facts.ts';
import { doctorReport } from '#agent/tools/doctor/rules/report.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';

/** What differs from a node where all is well; a field that is undefined is taken away. */
export type FactsChange = {
  readonly [S in keyof DoctorFacts]?: {
    readonly [K in keyof DoctorFacts[S]]?: DoctorFacts[S][K];
  };
};

/** The settings of these lines of nodeqos.yaml. */
export function settings(yaml = ''): DoctorFacts['own']['settings'] {
  const text = `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n${yaml}\n`;
  const read = readNodeQosConfiguration({ file: 'nodeqos.yaml', text }, []);
  if (read.settings === undefined) throw new Error(JSON.stringify(read.errors));
  return read.settings;
}

const MEMORY = ['cpu', 'memory', 'pids'];
const KUBEPODS = 'kubepods.slice';
const MIB = 1024n * 1024n;

/** A node of its own machine on which everything is there and in order, as root sees it. */
function soundFacts(): DoctorFacts {
  return {
    root: { kind: 'host', name: '/' },
    kernel: {
      release: '6.1.0-25-amd64',
      memoryCapacityBytes: 16384n * MIB,
      pageSizeBytes: 4096,
      swapTotalBytes: 0n,
      pidfd: 'works',
    },
    cgroup: {
      mountPoint: '/sys/fs/cgroup',
      hierarchy: 'unified',
      options: ['rw', 'nsdelegate', 'memory_recursiveprot'],
      rootRead: 'read',
      levels: [
        { cgroup: '', role: 'root', isThere: true, controllers: MEMORY, subtreeControl: MEMORY },
        { cgroup: KUBEPODS, role: 'kubepods', isThere: true, controllers: MEMORY, subtreeControl: MEMORY },
        ...['burstable', 'besteffort'].map((tier) => ({
          cgroup: `${KUBEPODS}/kubepods-${tier}.slice`,
          role: 'tier' as const,
          isThere: true,
          controllers: MEMORY,
          subtreeControl: MEMORY,
        })),
      ],
      kubepods: KUBEPODS,
      files: { 'cgroup.kill': true, 'cgroup.freeze': true, 'memory.reclaim': true, 'memory.peak': true },
      limitWrite: 'allowed',
      ancestors: [],
    },
    pressure: { memory: 'read', file: '/proc/pressure/memory', built: 'on', trigger: { windowSeconds: 1 } },
    systemd: {
      driver: { found: 'systemd', configured: 'systemd', isExplicit: true, used: 'systemd' },
      bus: { version: '252.39' },
    },
    kubelet: {
      alive: null,
      configuration: { kind: 'valid', file: '/var/lib/kubelet/config.yaml', warnings: [] },
      version: 'v1.36.1',
      credentials: [],
    },
    runtime: {
      sockets: [
        {
          path: '/run/containerd/containerd.sock',
          runtime: 'containerd',
          from: 'usual-place',
          state: 'open',
        },
        { path: '/run/crio/crio.sock', runtime: 'CRI-O', from: 'usual-place', state: 'missing' },
      ],
    },
    writers: {
      units: [],
      hiddenUnits: [],
      oomd: null,
      agents: [],
      otherNodeqos: [],
      values: { found: [], own: 0 },
    },
    own: {
      configuration: { kind: 'valid', file: '/etc/nodeqos/nodeqos.yaml', warnings: [] },
      settings: settings(),
      podsSource: 'auto',
      podsProbe: { kind: 'there', found: 'auto: static pods of /etc/kubernetes/manifests' },
      statsProbe: { kind: 'there', found: 'the cgroup tree' },
      policy: { throttles: true, protects: true },
      signals: { wanted: ['memory.available'], observed: ['memory.available', 'pid.available'] },
      memoryRoom: { thresholdBytes: 100n << 20n, kernelBytes: 20n << 20n, roomBytes: 80n << 20n },
      stateDirectory: { path: '/var/lib/nodeqos', state: 'writable' },
      lock: { kind: 'free' },
      user: { uid: 0, capabilities: ['CAP_DAC_OVERRIDE', 'CAP_KILL', 'CAP_SYS_RESOURCE'] },
      node: { version: 'v20.19.2', isSupported: true },
      listen: { isTaken: false, isOpen: false },
    },
    plan: { warnings: [], pods: [], histories: [] },
  };
}

/** The facts of a sound node with a change. A running kubelet is also the evidence of one. */
export function doctorFacts(change: FactsChange = {}): DoctorFacts {
  const { alive } = change.kubelet ?? {};
  const changed = { ...change, kubelet: { evidence: alive ?? undefined, ...change.kubelet } };
  const sections = Object.entries(soundFacts()).map(([name, section]) => {
    const all = { ...(section as object), ...changed[name as keyof DoctorFacts] };
    return [name, Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined))];
  });
  return Object.fromEntries(sections) as DoctorFacts;
}

/** All that the report says of one check or one part of what works, in one text. */
export function toldOf(id: string, change: FactsChange = {}): string {
  const { checks, works } = doctorReport(doctorFacts(change));
  const check = checks.find((one) => one.id === id);
  if (check !== undefined) {
    const { state, found, consequence, remedy } = check;
    return consequence === null && remedy === null
      ? `${state}: ${found}`
      : `${state}: ${found} | ${consequence} | ${remedy}`;
  }
  const work = works.find((one) => one.id === id);
  return work === undefined ? `there is no ${id}` : `${work.works}: ${work.because}`;
}
