import { isClusterSource } from '#agent/model/pod.ts';
import { counted } from '#agent/text/human.ts';
import { SOCKET_OWNERS } from '#cgroup/tree/runtimes.ts';
import { type DoctorCheck, notNeeded, ok, onlyOnNode, problem, type Subject } from './check.ts';
import type { DoctorFacts, NodeqosFacts, SocketFacts } from './facts.ts';

const group = 'runtime' as const;
const SOCKET: Subject = { id: 'runtime-socket', group, title: 'Container runtime' };
const ACCESS: Subject = { id: 'runtime-access', group, title: 'Runtime socket access' };
const CGROUPS: Subject = { id: 'container-cgroups', group, title: 'Container cgroups' };

const NO_RUNTIME =
  'without its socket, pods cannot come from the runtime (pods.source: cri:SOCKET), nor be evicted through it (eviction.evictor: cri)';

/** Checks where the container runtime listens and whether this user may connect. No request is made. */
export function runtimeChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  return [...socketChecks(facts), ...placementChecks(facts)];
}

/** Reports pods whose processes run outside their container's cgroup (crun's sub-cgroups, sandboxes). Neither needs action. */
function placementChecks({ cgroup: { placements } }: DoctorFacts): readonly DoctorCheck[] {
  const { podsWithSubgroups = 0, sandboxedPods = 0 } = placements ?? {};
  const podsRun = (count: number): string => counted(BigInt(count), 'pod runs', 'pods run');
  const found = [
    podsWithSubgroups > 0 && `${podsRun(podsWithSubgroups)} in crun's sub-cgroups, which get the values`,
    sandboxedPods > 0 &&
      `${podsRun(sandboxedPods)} in a sandbox (gVisor, Kata Containers), which is protected as a whole; containers in it get no memory.high, memory.swap.max or memory.oom.group`,
  ].filter((text) => text !== false);
  return found.length === 0 ? [] : [ok(CGROUPS, found.join('; '))];
}

function socketChecks({ runtime, own }: DoctorFacts): readonly DoctorCheck[] {
  const { sockets } = runtime;
  if (sockets === undefined) return [SOCKET, ACCESS].map((subject) => onlyOnNode(subject, NO_RUNTIME));
  const chosen = chosenSocket(sockets);
  if (chosen?.state !== 'open' && chosen?.from !== 'nodeqos.yaml' && !needsRuntime(own))
    return [SOCKET, ACCESS].map((subject) => notNeeded(subject, `pods come from ${own.podsSource}`));
  return [socketCheck(chosen, sockets), accessCheck(chosen)];
}

/** In a cluster, pods are listed and evicted through the kubelet or the API server, so the runtime is not needed. */
function needsRuntime({ podsSource, settings }: NodeqosFacts): boolean {
  return settings.eviction.evictor === 'cri' || !isClusterSource(podsSource);
}

/** The configured socket, whatever its state, else the first one that exists. */
export function chosenSocket(sockets: readonly SocketFacts[]): SocketFacts | undefined {
  return (
    sockets.find(({ from }) => from === 'nodeqos.yaml') ??
    sockets.find(({ from }) => from === 'KubeletConfiguration') ??
    sockets.find(({ state }) => state === 'open' || state === 'denied')
  );
}

function socketCheck(chosen: SocketFacts | undefined, sockets: readonly SocketFacts[]): DoctorCheck {
  if (chosen === undefined) {
    return problem(SOCKET, 'missing', `no socket at the default paths of ${SOCKET_OWNERS.join(', ')}`, {
      consequence: NO_RUNTIME,
      remedy:
        'start the runtime, or set runtime.endpoint in nodeqos.yaml; ignore this if the node has no runtime',
    });
  }
  const { path, state, from } = chosen;
  if (state === 'missing' || state === 'no-socket') {
    const named = from === 'usual-place' ? '' : `, which ${from} names,`;
    return problem(
      SOCKET,
      'missing',
      `${path}${named} is ${state === 'missing' ? 'not there' : 'no socket'}`,
      {
        consequence: NO_RUNTIME,
        remedy: 'start the runtime, or set runtime.endpoint in nodeqos.yaml to where it listens',
      },
    );
  }
  const others = sockets.filter((one) => one !== chosen && (one.state === 'open' || one.state === 'denied'));
  const beside = others.length === 0 ? '' : `; also ${others.map((one) => one.path).join(', ')}`;
  return ok(SOCKET, `${chosen.runtime} at ${path}${beside}`);
}

function accessCheck(chosen: SocketFacts | undefined): DoctorCheck {
  switch (chosen?.state) {
    case 'open':
      return ok(ACCESS, 'yes; no request was made');
    case 'denied':
      return problem(ACCESS, 'warning', `this user may not open ${chosen.path}`, {
        consequence: NO_RUNTIME,
        remedy: 'run as root, or as a user of the group that owns the socket, or with CAP_DAC_OVERRIDE',
      });
    case 'missing':
    case 'no-socket':
    case undefined:
      return problem(ACCESS, 'missing', 'there is none', {
        consequence: NO_RUNTIME,
        remedy: 'start the runtime, or set runtime.endpoint in nodeqos.yaml',
      });
  }
}
