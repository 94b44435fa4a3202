import { triggerDenial } from '#agent/decide/node/confinement.ts';
import {
  hardThresholdSetting,
  headroomRemedy,
  headroomText,
  type MemoryHeadroom,
} from '#agent/decide/node/memory-headroom.ts';
import { type DoctorCheck, ok, problem, type Subject, skipped } from './check.ts';
import type { DoctorFacts, NodeqosFacts, PressureFacts } from './facts.ts';

const group = 'pressure' as const;
const PSI: Subject = { id: 'psi', group, title: 'Pressure (PSI)' };
const HEADROOM: Subject = { id: 'memory-room', group, title: 'Eviction headroom' };
const TRIGGER: Subject = { id: 'psi-trigger', group, title: 'Pressure triggers' };

const NO_WAKEUP =
  'without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart';

const HIDDEN_THRESHOLD = problem(
  HEADROOM,
  'not-known',
  'the files set no hard threshold for memory.available, but kubelet-arg may, and only the Node shows that',
  {
    consequence: "without such a threshold, the kernel's OOM killer acts before any pod is evicted",
    remedy: 'set api.kubeconfig in nodeqos.yaml, or give --node FILE (kubectl get node NAME -o yaml)',
  },
);

/** Checks PSI, PSI triggers, and the headroom between the hard threshold and the OOM killer. */
export function pressureChecks({ kubelet, pressure, own, root }: DoctorFacts): readonly DoctorCheck[] {
  return [
    psiCheck(pressure),
    triggerCheck(pressure, own, root.kind === 'host'),
    kubelet.hasHiddenFlags === true && own.memoryRoom === null
      ? HIDDEN_THRESHOLD
      : headroomCheck(own.memoryRoom, kubelet.hasEvictionHardFlag),
  ];
}

function psiCheck({ memory, file, bootOption, built }: PressureFacts): DoctorCheck {
  const consequence = 'without PSI, pressure is not shown beside decisions, and does not wake the agent';
  if (memory === 'read') return ok(PSI, `${file} is read`);
  if (typeof memory !== 'string' && memory.code !== 'EOPNOTSUPP') {
    return skipped(PSI, `${file} cannot be read (${memory.code})`, {
      consequence,
      remedy: 'run nodeqos doctor as a user who can read it',
    });
  }
  return problem(PSI, 'missing', whyOff(memory, bootOption, built), {
    consequence,
    remedy: psiRemedy(built),
  });
}

function psiRemedy(built: PressureFacts['built']): string {
  return built === 'no' ? 'use a kernel that is built with CONFIG_PSI' : 'boot with psi=1';
}

/** With PSI disabled, the file is either missing or fails on read. */
function whyOff(
  memory: Exclude<PressureFacts['memory'], 'read'>,
  bootOption: string | undefined,
  built: PressureFacts['built'],
): string {
  if (built === 'no') return 'this kernel is built without CONFIG_PSI';
  if (bootOption !== undefined && /^(?:0|n|f|of)/i.test(bootOption)) {
    return `switched off at boot (psi=${bootOption})`;
  }
  if (built === 'off-by-default') return 'off, due to CONFIG_PSI_DEFAULT_DISABLED';
  return memory === 'missing' ? 'there is no proc/pressure/memory' : 'off';
}

function triggerCheck(
  { trigger, memory, built }: PressureFacts,
  { nativeError, confinement }: NodeqosFacts,
  isHost: boolean,
): DoctorCheck {
  if (trigger !== undefined && 'windowSeconds' in trigger) {
    const { windowSeconds } = trigger;
    return windowSeconds === 1
      ? ok(TRIGGER, '150 ms of stall within 1 s wake the agent')
      : ok(TRIGGER, `150 ms of stall within ${windowSeconds} s wake the agent (1 s with CAP_SYS_RESOURCE)`);
  }
  if (memory === 'missing' || (typeof memory !== 'string' && memory.code === 'EOPNOTSUPP')) {
    return problem(TRIGGER, 'missing', 'triggers need PSI, which is unavailable', {
      consequence: NO_WAKEUP,
      remedy: psiRemedy(built),
    });
  }
  if (trigger !== undefined) {
    return problem(TRIGGER, 'missing', `the kernel refused one on /proc/pressure/memory (${trigger.code})`, {
      consequence: NO_WAKEUP,
      remedy: remedyFor(trigger.code, triggerDenial(confinement)),
    });
  }
  return isHost && nativeError !== undefined
    ? problem(TRIGGER, 'missing', 'unavailable without the native module', {
        consequence: NO_WAKEUP,
        remedy: 'install the nodeqos package, or install the koffi library next to nodeqos',
      })
    : skipped(TRIGGER, 'can only be checked on the node', {
        consequence: NO_WAKEUP,
        remedy: 'run nodeqos doctor on the node',
      });
}

function remedyFor(code: string, denial: string | undefined): string {
  if (code === 'EACCES' && denial !== undefined) return denial;
  switch (code) {
    case 'EINVAL':
      return 'run nodeqos with CAP_SYS_RESOURCE, or use kernel 6.5 or newer';
    case 'EROFS':
    case 'EACCES':
    case 'EPERM':
      return 'run nodeqos with CAP_SYS_RESOURCE; in a container, mount /proc of the host writable';
    default:
      return 'check the kernel log; nodeqos works without it';
  }
}

/** Whether the hard memory threshold is met early enough to evict before the kernel kills. */
export function headroomCheck(
  headroom: MemoryHeadroom | null | undefined,
  hasEvictionHardFlag = false,
): DoctorCheck {
  const consequence = "the kernel's OOM killer may act before any pod is evicted";
  if (headroom === undefined) {
    return skipped(HEADROOM, 'proc/meminfo has no MemTotal', {
      consequence,
      remedy: 'run nodeqos doctor on the node',
    });
  }
  if (headroom === null) {
    return problem(HEADROOM, 'warning', 'memory.available has no hard threshold', {
      consequence,
      remedy: `set one in ${hardThresholdSetting(hasEvictionHardFlag)} (and raise any reservedMemory by as much), or in eviction.thresholds.hard of nodeqos.yaml`,
    });
  }
  const remedy = headroomRemedy(headroom, hasEvictionHardFlag);
  return remedy === undefined
    ? ok(HEADROOM, headroomText(headroom))
    : problem(HEADROOM, 'warning', headroomText(headroom), { consequence, remedy });
}
