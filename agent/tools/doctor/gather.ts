import { hostname } from 'node:os';
import { diskTree } from '../../../cgroup/disk/disk-tree.ts';
import { reservedCgroups } from '../../../cgroup/memory-qos/allocatable.ts';
import { currentClaims, type Shortfall, shortfalls } from '../../../cgroup/memory-qos/ancestors.ts';
import { cgroupLayout } from '../../../cgroup/tree/layout.ts';
import { floorToPage } from '../../../cgroup/tree/memory-files.ts';
import { hasOwnReservation } from '../../../config/policy.ts';
import { defined } from '../../../config/text/defined.ts';
import { SystemBus } from '../../act/systemd/system-bus.ts';
import { polkitSupport, serviceUser, systemdVersion } from '../../act/systemd/unit-manager.ts';
import { hasSystemd } from '../../assembly/limits/limit-writer.ts';
import { SYSTEM_BUS } from '../../assembly/limits/systemd-writer.ts';
import { nodeNameOf } from '../../decide/node/node-name.ts';
import { withPodsFromApi } from '../../inputs/configuration.ts';
import { driverOf, machineOf, nodeObjectOf, withKubeletsCapacity } from '../../inputs/machine.ts';
import type { OnNodeParams } from '../../inputs/params.ts';
import { loadRoot } from '../../inputs/root.ts';
import type { Io } from '../../io.ts';
import { loadNative } from '../../native/load-native.ts';
import { liveKubelet } from '../../observe/node/kubelet-process.ts';
import type { NodeRoot } from '../../observe/node/root.ts';
import { type DoctorContext, readConfigurations } from './context.ts';
import { ownFacts } from './own-facts.ts';
import { readOwnUser } from './probes/access.ts';
import { cgroupFacts } from './probes/cgroup-facts.ts';
import { kernelFacts, pressureFacts } from './probes/kernel-facts.ts';
import { listProcesses } from './probes/processes.ts';
import type { DoctorFacts, SystemdFacts } from './rules/facts.ts';
import { credentialsOf, kubeconfigError, socketsOf } from './source-facts.ts';
import { writerFacts } from './writer-facts.ts';

/** systemd answers immediately unless it is busy. */
const BUS_TIMES = { answerMs: 3000, tryAgainMs: 10_000 };

/**
 * Gathers all facts about a node. It uses the loader's parts one by one, since it continues whatever is broken. Writes and
 * spawns nothing; a PSI trigger is briefly set on this machine's /proc/pressure/memory. Throws Failure for an unusable
 * root or Node file.
 */
export async function gatherFacts(params: OnNodeParams, env: Io['env']): Promise<DoctorFacts> {
  const root = await loadRoot(params.location);
  const { captured } = root;
  const node = nodeObjectOf(params.machine, captured);
  const read = readConfigurations(params.files, root, node);
  const configuration = { ...read, nodeqos: withPodsFromApi(read.nodeqos, root, env) };
  const { kubelet } = configuration;
  const { driver, found, misplaced } = driverOf(params.machine, root, kubelet);
  const layout = cgroupLayout(driver, kubelet.cgroupRoot);
  const machine = withKubeletsCapacity(machineOf(params.machine, root, node, captured), {
    root,
    layout,
    kubelet,
  });
  const native = await loadNative();
  const user = readOwnUser(diskTree('/'));
  const context: DoctorContext = {
    root,
    configuration,
    layout,
    processes: root.kind === 'host' ? listProcesses(root.files) : undefined,
    user,
    hasDacOverride: user?.capabilities.includes('CAP_DAC_OVERRIDE') === true,
  };
  const own = ownFacts(context, {
    machine,
    native,
    captured,
    env,
    nodeName: nodeNameOf({ named: params.pods.nodeName ?? node?.name, env, hostname: hostname() }),
    kubeconfigError: kubeconfigError(context),
  });
  return {
    root: { kind: kindOf(root), name: root.name },
    kernel: kernelFacts(root, {
      machine,
      native,
      isPageSizeGiven: params.machine.pageSizeBytes !== undefined,
    }),
    cgroup: {
      ...cgroupFacts(root, layout, context.hasDacOverride),
      shortfalls: shortfallsOf(context, machine.pageSizeBytes),
    },
    pressure: pressureFacts(root, machine.kernelRelease, native),
    systemd: {
      driver: {
        found,
        configured: kubelet.cgroupDriver,
        isStated: kubelet.cgroupDriverStated,
        used: driver,
        misplaced,
      },
      ...(await busOf(root)),
    },
    kubelet: {
      alive: runningKubelet(context),
      configuration: configuration.kubeletFacts,
      ...defined({ version: node?.kubeletVersion ?? (kubelet.version && `v1.${kubelet.version.minor}`) }),
      gate: kubelet.memoryQosGateStatedFalse ? false : kubelet.memoryQosGateStatedTrue,
      reservesMemory: configuration.kubeletFacts.kind === 'valid' ? hasOwnReservation(kubelet) : undefined,
      readOnlyPort: kubelet.readOnlyPort,
      credentials: credentialsOf(context),
    },
    runtime: defined({ sockets: socketsOf(context) }),
    writers: writerFacts(context, own),
    own,
  };
}

function shortfallsOf(
  { root, layout, configuration }: DoctorContext,
  pageSizeBytes: number,
): readonly Shortfall[] {
  const reserved = reservedCgroups(configuration.kubelet, layout).map(
    ({ cgroup, bytes }) =>
      ({ cgroup, file: 'memory.min', bytes: floorToPage(bytes, pageSizeBytes) }) as const,
  );
  return shortfalls([...currentClaims(layout.kubepods, root.cgroups), ...reserved], root.cgroups);
}

function kindOf({ kind, capture }: NodeRoot): DoctorFacts['root']['kind'] {
  if (kind === 'host') return 'host';
  return kind === 'folder' && capture === undefined ? 'folder' : 'capture';
}

/** null: no kubelet is running. undefined: unknown, since not all processes are visible. */
function runningKubelet({ root, processes }: DoctorContext): string | null | undefined {
  return liveKubelet(root) ?? (processes?.isWhole === true ? null : undefined);
}

async function busOf(root: NodeRoot): Promise<Pick<SystemdFacts, 'bus' | 'polkit'>> {
  if (!hasSystemd(root)) return {};
  const bus = new SystemBus(SYSTEM_BUS, BUS_TIMES);
  const answer = await systemdVersion(bus);
  const polkit = (await serviceUser(bus)) === 'nodeqos' ? await polkitSupport(bus) : undefined;
  bus.close();
  return {
    bus: answer.kind === 'version' ? { version: answer.version } : { error: answer.error },
    polkit,
  };
}
