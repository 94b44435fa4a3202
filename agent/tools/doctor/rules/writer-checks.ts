import { CLEAR_SLICES, likelyWriter } from '#agent/decide/memory-qos/likely-writer.ts';
import { type DoctorCheck, notObservable, ok, onlyOnNode, problem, type Subject, skipped } from './check.ts';
import type { DoctorFacts, KubeletFacts, OtherAgent, WriterFacts } from './facts.ts';

const group = 'writers' as const;
const KUBELET: Subject = { id: 'kubelet-memory-qos', group, title: 'Kubelet (MemoryQoS)' };
const UNITS: Subject = { id: 'unit-drop-ins', group, title: "Drop-ins of pods' units" };
const OOMD: Subject = { id: 'systemd-oomd', group, title: 'systemd-oomd' };
const AGENTS: Subject = { id: 'other-agents', group, title: 'Other agents' };
const NODEQOS: Subject = { id: 'other-nodeqos', group, title: 'Another nodeqos' };
const VALUES: Subject = { id: 'values-of-others', group, title: 'Limits set by others' };

/** Longer lists are truncated: a few examples are enough. */
const SHOWN = 3;

/** Checks for other programs that write memory limits or kill processes under memory pressure. */
export function writerChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  const { writers, root } = facts;
  const isHost = root.kind === 'host';
  return [
    kubeletCheck(facts),
    unitsCheck(facts),
    oomdCheck(writers, isHost),
    agentsCheck(writers, isHost),
    otherNodeqosCheck(writers, isHost),
    valuesCheck(facts),
  ];
}

/** Whether a kubelet may write the same files: true unless it is known to be absent or to have its gate off. */
export function kubeletMayWrite({ kubelet }: Pick<DoctorFacts, 'kubelet'>): boolean {
  return kubelet.alive !== null && kubelet.gate !== false && !isOffByVersion(kubelet);
}

/** The minor version from which the gate defaults to on (KEP-2570). */
const ON_FROM_MINOR = 37;

function minorOf(version: string | undefined): number | undefined {
  const [, minor] = /^v?1\.(\d{1,4})(?:\D|$)/.exec(version ?? '') ?? [];
  return minor === undefined ? undefined : Number(minor);
}

function isOffByVersion({ gate, version }: KubeletFacts): boolean {
  return gate === undefined && (minorOf(version) ?? ON_FROM_MINOR) < ON_FROM_MINOR;
}

/**
 * Whether a kubelet with the gate on rewrites the protection of kubepods and its QoS tiers every minute. From 1.37 it does so only
 * under TieredReservation. A kubelet of unknown version is assumed to be older only if the gate is set explicitly.
 */
export function kubeletRewrites({ gate, version, reservesMemory }: KubeletFacts): boolean {
  const mayBeOlder = gate === true && (minorOf(version) ?? 0) < ON_FROM_MINOR;
  return reservesMemory !== false || mayBeOlder;
}

function kubeletCheck({ kubelet, own }: DoctorFacts): DoctorCheck {
  const { alive, gate, version } = kubelet;
  if (gate === false)
    return ok(
      KUBELET,
      'its MemoryQoS feature gate is off, so it does not write memory.min, memory.low or memory.high',
    );
  if (alive === null) return ok(KUBELET, 'no kubelet is running');
  if (isOffByVersion(kubelet))
    return ok(KUBELET, `its MemoryQoS feature gate is off by default in ${version ?? ''}`);
  if (!kubeletRewrites(kubelet)) {
    return ok(
      KUBELET,
      'its memoryReservationPolicy is None: it writes limits only when it starts, and when it creates or resizes a container',
    );
  }
  if (!own.settings.memoryQos.enabled)
    return ok(KUBELET, 'Memory QoS is left to it (memoryQos.enabled is false)');
  if (own.softPairing !== undefined) return ok(KUBELET, own.softPairing);
  if (kubelet.configuration.kind === 'absent') {
    return skipped(
      KUBELET,
      'without its configuration, it is not known whether it writes Memory QoS values',
      {
        consequence:
          'with a memoryReservationPolicy, the kubelet rewrites the protection of kubepods every minute',
        remedy: 'give --kubelet-config FILE, or kubeletConfiguration.file in nodeqos.yaml',
      },
    );
  }
  return problem(KUBELET, alive === undefined ? 'not-known' : 'warning', whyKubeletWrites(kubelet), {
    consequence:
      'the kubelet may rewrite the protection of kubepods every minute, so the agent does not manage those values',
    remedy: `${kubelet.handOver ?? 'turn off Memory QoS in the KubeletConfiguration'}, or leave Memory QoS to the kubelet (memoryQos.enabled: false in nodeqos.yaml)`,
  });
}

function whyKubeletWrites({ gate, reservesMemory }: KubeletFacts): string {
  if (gate === true) return 'its MemoryQoS feature gate is enabled in the KubeletConfiguration';
  return reservesMemory === true
    ? 'its memoryReservationPolicy is set, so it writes Memory QoS values itself'
    : 'its MemoryQoS feature gate is not turned off, and has been on by default since 1.37';
}

/** A unit's runtime properties, which is where systemd keeps what the kubelet and the container runtime set. */
const RUNTIME_PROPERTIES = /^\/run\/systemd\/(?:transient|system\.control)\//;

/** The drop-ins that compete with nodeqos. If the kubelet has Soft too, its MemoryLow does not. */
export function foreignUnits({ writers, own }: DoctorFacts): WriterFacts['units'] {
  if (own.softPairing === undefined) return writers.units;
  return writers.units?.filter(
    ({ file, keys }) => !RUNTIME_PROPERTIES.test(file) || keys.some((key) => key !== 'MemoryLow'),
  );
}

function unitsCheck(facts: DoctorFacts): DoctorCheck {
  const units = foreignUnits(facts);
  const { units: all = [], hiddenUnits } = facts.writers;
  const remedy = 'remove them (systemctl revert UNIT), or leave those limits to systemd';
  const consequence = 'a limit in a drop-in overwrites the value from nodeqos at every daemon-reload';
  if (units === undefined) return onlyOnNode(UNITS, consequence);
  if (units.length > 0) {
    const list = shortList(units.map(({ file, keys }) => `${file} (${keys.join(', ')})`));
    const isKubelets = units.some(({ file }) => RUNTIME_PROPERTIES.test(file) && file.includes('.slice'));
    const clear = `if a kubelet has left them and its Memory QoS is off now, run \`${CLEAR_SLICES}\``;
    return problem(UNITS, 'warning', list, { consequence, remedy: isKubelets ? clear : remedy });
  }
  return hiddenUnits.length === 0
    ? ok(UNITS, all.length === 0 ? 'none sets a memory limit' : "none but the kubelet's MemoryLow")
    : skipped(UNITS, `${hiddenUnits.join(', ')} cannot be read`, {
        consequence,
        remedy:
          "run nodeqos doctor as root on the node, or there: systemctl show -p Id,MemoryMin,MemoryLow '*kubepods*.slice'",
      });
}

function oomdCheck({ oomd }: WriterFacts, isHost: boolean): DoctorCheck {
  const consequence = 'where it runs, it may kill a whole cgroup before nodeqos evicts a pod';
  if (oomd === undefined) return notObservable(OOMD, isHost, consequence);
  return oomd === null
    ? ok(OOMD, 'does not run')
    : problem(OOMD, 'warning', `runs (${oomd})`, {
        consequence,
        remedy:
          'keep ManagedOOMSwap and ManagedOOMMemoryPressure off for kubepods.slice, or stop systemd-oomd',
      });
}

function agentsCheck({ agents }: WriterFacts, isHost: boolean): DoctorCheck {
  if (agents === undefined)
    return notObservable(
      AGENTS,
      isHost,
      'another agent would evict a second pod for one shortage, or overwrite limits',
    );
  if (agents.length === 0) return ok(AGENTS, 'no known agent was found');
  return problem(AGENTS, 'warning', agents.map(({ name, where }) => `${name} (${where})`).join(', '), {
    consequence: whatAgentsDo(agents),
    remedy: 'use only one of them: stop the other agent, or keep nodeqos in dry-run',
  });
}

function whatAgentsDo(agents: readonly OtherAgent[]): string {
  const kills = agents.some(({ does }) => does === 'kills');
  const limits = agents.some(({ does }) => does === 'limits');
  const first = kills ? ['it kills processes under memory pressure, so one shortage can kill two pods'] : [];
  const second = limits
    ? ['it also writes the memory limits of pods, so the two would keep overwriting each other']
    : [];
  return [...first, ...second].join('; ');
}

function otherNodeqosCheck({ otherNodeqos }: WriterFacts, isHost: boolean): DoctorCheck {
  if (otherNodeqos === undefined)
    return notObservable(NODEQOS, isHost, 'a second agent would evict a second pod for one shortage');
  return otherNodeqos.length === 0
    ? ok(NODEQOS, 'none besides the one that holds the lock')
    : problem(
        NODEQOS,
        'warning',
        `runs without the lock of this state directory (PID ${otherNodeqos.join(', ')})`,
        {
          consequence: 'with its own state directory it writes and evicts independently',
          remedy: 'stop it, or give both the same stateDir',
        },
      );
}

function valuesCheck(facts: DoctorFacts): DoctorCheck {
  const { found: all, own, journalError } = facts.writers.values;
  const found =
    facts.own.softPairing === undefined ? all : all?.filter((one) => !one.includes('/memory.low '));
  const consequence =
    'another program set them; nodeqos apply and nodeqos run overwrite them, and nodeqos reset restores them';
  if (found === undefined) {
    return skipped(VALUES, 'the pod cgroups were not read', {
      consequence,
      remedy: 'enable cgroup v2 first',
    });
  }
  if (found.length === 0 && all?.length !== 0) return ok(VALUES, "none but the kubelet's memory.low");
  if (found.length === 0)
    return ok(VALUES, own === 0 ? 'every limit is the default' : `none; ${own} are nodeqos' own`);
  const list = shortList(found);
  if (journalError !== undefined) {
    return skipped(VALUES, `${list}; ${journalError}`, {
      consequence: 'whether nodeqos or another writer set them is not known',
      remedy: 'run nodeqos doctor as root on the node',
    });
  }
  const { driver } = facts.systemd;
  const writer = likelyWriter(facts.cgroup.kubepods, {
    kubeletWrites: kubeletMayWrite(facts),
    driver: driver.used,
  });
  return problem(VALUES, 'warning', list, {
    consequence,
    remedy: `find the writer: most likely ${writer}`,
  });
}

function shortList(all: readonly string[]): string {
  const rest = all.length - SHOWN;
  return `${all.slice(0, SHOWN).join(', ')}${rest > 0 ? `, and ${rest} more` : ''}`;
}
