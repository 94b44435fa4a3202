import { SystemBus } from '#agent/act/systemd/system-bus.ts';
import { polkitSupport, serviceUser, systemdVersion } from '#agent/act/systemd/unit-manager.ts';
import { hasSystemd } from '#agent/assembly/limits/limit-writer.ts';
import { SYSTEM_BUS } from '#agent/assembly/limits/systemd-writer.ts';
import { handOverRemedy } from '#agent/decide/memory-qos/likely-writer.ts';
import { unenforcedReservation } from '#agent/decide/memory-qos/parent-limits.ts';
import { Failure } from '#agent/exit.ts';
import { kubeletEvidenceOf } from '#agent/inputs/kubelet-evidence.ts';
import type { LoadContext, OnNodeParams } from '#agent/inputs/params.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { reservedCgroups } from '#cgroup/memory-qos/allocatable.ts';
import {
  type AncestorShortfall,
  ancestorShortfalls,
  currentProtections,
} from '#cgroup/memory-qos/ancestors.ts';
import { floorToPage } from '#cgroup/tree/memory-files.ts';
import { hasOwnReservation, writesMemoryQos } from '#config/kubelet/memory-qos.ts';
import { type DoctorContext, loadContext } from './context.ts';
import { ownFacts } from './own-facts.ts';
import { planFacts } from './plan-facts.ts';
import { cgroupFacts } from './probes/cgroup-facts.ts';
import { kernelFacts, pressureFacts } from './probes/kernel-facts.ts';
import type { DoctorFacts, SystemdFacts } from './rules/facts.ts';
import { credentialsOf, socketsOf } from './source-facts.ts';
import { writerFacts } from './writer-facts.ts';

/** systemd answers immediately unless it is busy. */
const BUS_TIMEOUTS = { answerMs: 3000, tryAgainMs: 10_000 };

/**
 * Gathers all facts about a node. Writes and spawns nothing; a PSI trigger is briefly set on this machine's
 * /proc/pressure/memory. Throws Failure for an unusable root or Node file.
 */
export async function gatherFacts(params: OnNodeParams, io: LoadContext): Promise<DoctorFacts> {
  const context = await loadContext(params, io);
  const { root, layout, machine, native, kubelet, kubeletFacts, nodeObject } = context;
  const { plan, settingWarnings } = await planFacts(context, io);
  const own = await ownFacts(context, plan && 'podSource' in plan ? plan.podSource : undefined);
  const isPageSizeGiven = params.machine.pageSizeBytes !== undefined;
  return {
    root: { kind: kindOf(root), name: root.name },
    kernel: kernelFacts(root, { machine, native, isPageSizeGiven }),
    cgroup: { ...cgroupFacts(root, layout, context.hasDacOverride), shortfalls: shortfallsOf(context) },
    pressure: pressureFacts(root, machine.kernelRelease, native),
    systemd: { driver: context.driver, ...(await busOf(root)) },
    kubelet: {
      evidence: kubeletEvidenceOf({ ...context, namedSource: params.pods.source }),
      alive: runningKubelet(context),
      kubeconfig: root.kubelet.process?.kubeconfig,
      configuration: kubeletFacts,
      node: nodeFacts(context),
      hasEvictionHardFlag: context.hasEvictionHardFlag,
      hasHiddenFlags: root.kubelet.distribution !== undefined && lacksNode(context),
      version: nodeObject?.kubeletVersion ?? (kubelet.version && `v1.${kubelet.version.minor}`),
      gate: kubelet.isMemoryQosExplicitlyOff ? false : kubelet.isMemoryQosExplicitlyOn,
      reservesMemory: kubeletFacts.kind === 'valid' ? hasOwnReservation(kubelet) : undefined,
      handOver: writesMemoryQos(kubelet)
        ? handOverRemedy(kubelet, layout.driver, context.nodeqos.profile)
        : undefined,
      readOnlyPort: kubelet.readOnlyPort,
      credentials: credentialsOf(context),
    },
    unenforcedReservation: unenforcedReservation(context, root.cgroups),
    runtime: { sockets: socketsOf(context) },
    writers: await writerFacts(context, own),
    own,
    plan,
    settingWarnings,
  };
}

function nodeFacts({ params, nodeCheck }: DoctorContext): DoctorFacts['kubelet']['node'] {
  const { published } = params.files;
  if (published instanceof Failure) return { whyUnavailable: published.message };
  return (nodeCheck.memory ?? nodeCheck.warning) === undefined ? undefined : { warning: nodeCheck.warning };
}

function lacksNode({ params, nodeObject }: DoctorContext): boolean {
  const { published } = params.files;
  return nodeObject === undefined && (published === undefined || published instanceof Failure);
}

function shortfallsOf({ root, layout, kubelet, machine }: DoctorContext): readonly AncestorShortfall[] {
  const reserved = reservedCgroups(kubelet, layout).map(
    ({ cgroup, bytes }) =>
      ({ cgroup, file: 'memory.min', bytes: floorToPage(bytes, machine.pageSizeBytes) }) as const,
  );
  return ancestorShortfalls(
    [...currentProtections(layout.kubepods, root.cgroups), ...reserved],
    root.cgroups,
  );
}

function kindOf({ kind, capture }: NodeRoot): DoctorFacts['root']['kind'] {
  if (kind === 'host') return 'host';
  return kind === 'folder' && capture === undefined ? 'folder' : 'capture';
}

/** null: no kubelet is running. undefined: unknown, since not all processes are visible. */
function runningKubelet({ root, processes }: DoctorContext): string | null | undefined {
  return root.kubelet.running ?? (processes?.isWhole === true ? null : undefined);
}

async function busOf(root: NodeRoot): Promise<Pick<SystemdFacts, 'bus' | 'polkit'>> {
  if (!hasSystemd(root)) return {};
  const bus = new SystemBus(SYSTEM_BUS, BUS_TIMEOUTS);
  const answer = await systemdVersion(bus);
  const polkit = (await serviceUser(bus)) === 'nodeqos' ? await polkitSupport(bus) : undefined;
  bus.close();
  return {
    bus: answer.kind === 'version' ? { version: answer.version } : { error: answer.error },
    polkit,
  };
}
