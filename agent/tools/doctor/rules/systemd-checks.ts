import { misplacedText } from '#agent/decide/node/misplaced-pods.ts';
import { strayText } from '#agent/decide/pods/stray-processes.ts';
import { unitNameOf } from '#cgroup/write/systemd-unit.ts';
import { type DoctorCheck, notNeeded, ok, onlyOnNode, problem, type Subject, skipped } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const group = 'systemd' as const;
const DRIVER: Subject = { id: 'cgroup-driver', group, title: 'Cgroup driver' };
const BUS: Subject = { id: 'systemd-bus', group, title: 'systemd D-Bus' };
const POLKIT: Subject = { id: 'polkit', group, title: 'polkit' };

/** Checks the cgroup driver, and whether systemd is reachable for setting limits on its units. */
export function systemdChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  return [driverCheck(facts), busCheck(facts), ...polkitChecks(facts)];
}

/** Checked only if the service runs as its own user and has to set unit properties. */
function polkitChecks({ systemd: { polkit }, own, cgroup }: DoctorFacts): readonly DoctorCheck[] {
  const { writer } = own.settings.memoryQos;
  if (polkit === undefined || writer === 'cgroupfs' || unitNameOf(cgroup.kubepods) === undefined) return [];
  if (polkit === 'rules') return [ok(POLKIT, 'runs JavaScript rules, such as that of nodeqos')];
  const asRoot = 'run the service as root with the drop-in root.conf';
  const [found, remedy] =
    polkit === 'pkla-only'
      ? ['0.105 or older, which ignores the JavaScript rule of nodeqos', asRoot]
      : ['does not answer', `install polkitd, or ${asRoot}`];
  return [problem(POLKIT, 'warning', found, { consequence: withoutSystemd(writer), remedy })];
}

function withoutSystemd(writer: string): string {
  return writer === 'systemd'
    ? 'memoryQos.writer is systemd, so no limit of a unit can be written'
    : 'limits are written to files, and systemd resets them at each daemon-reload';
}

function driverCheck({ systemd, cgroup }: DoctorFacts): DoctorCheck {
  if (cgroup.stray !== undefined) {
    const { found: where, ...advice } = strayText(cgroup.stray);
    return problem(DRIVER, 'warning', where, advice);
  }
  const { found, configured, isExplicit, used, misplaced } = systemd.driver;
  if (misplaced !== undefined) {
    const text = misplacedText(misplaced);
    return problem(DRIVER, 'warning', text.found, text);
  }
  if (found !== undefined && isExplicit && found !== configured) {
    return problem(
      DRIVER,
      'warning',
      `the tree is laid out by ${found}, KubeletConfiguration says ${configured}`,
      {
        consequence: `nodeqos uses ${used}; pods of the other one are not seen`,
        remedy:
          'choose the driver in the container runtime, and remove cgroupDriver; only a runtime that does not report its driver, such as containerd 1.7, needs the same value there',
      },
    );
  }
  if (found === undefined) {
    return skipped(
      DRIVER,
      `${used} by ${isExplicit ? 'KubeletConfiguration' : 'default'}; the tree has no pods to confirm it`,
      {
        consequence: 'under another driver the pod cgroups have other names, and none would be found',
        remedy: 'start the kubelet, and run nodeqos doctor again',
      },
    );
  }
  return ok(
    DRIVER,
    isExplicit
      ? `${found}, according to the cgroup tree and KubeletConfiguration`
      : `${found}, according to the cgroup tree`,
  );
}

function busCheck({ systemd, own, cgroup, root }: DoctorFacts): DoctorCheck {
  const { bus } = systemd;
  const { writer } = own.settings.memoryQos;
  if (bus !== undefined && 'version' in bus) return ok(BUS, `systemd ${bus.version} answers`);
  if (bus === undefined && root.kind !== 'host') {
    return onlyOnNode(BUS, 'whether limits can be set through systemd is not known');
  }
  if (unitNameOf(cgroup.kubepods) === undefined) {
    return notNeeded(BUS, `${cgroup.kubepods} is not a systemd unit`);
  }
  if (writer === 'cgroupfs') return notNeeded(BUS, 'memoryQos.writer is cgroupfs');
  // systemd is used only for the host's own cgroup mount; in a pod, the node's cgroups are mounted elsewhere.
  if (bus === undefined && writer === 'auto')
    return notNeeded(BUS, `limits are written to the files in ${cgroup.mountPoint}`);
  return problem(BUS, writer === 'systemd' ? 'missing' : 'warning', bus?.error ?? 'it was not asked', {
    consequence: withoutSystemd(writer),
    remedy:
      bus === undefined
        ? 'set memoryQos.writer: auto'
        : 'let nodeqos reach /run/dbus/system_bus_socket, or set memoryQos.writer: cgroupfs',
  });
}
