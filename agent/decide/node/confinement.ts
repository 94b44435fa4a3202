/** A security module that confines this process. Its denials are EACCES, even for root. */
export interface Confinement {
  readonly module: 'AppArmor' | 'SELinux';
  /** The AppArmor profile or the SELinux type. */
  readonly name: string;
}

const UNCONFINED_TYPE = /^(?:unconfined_.*|spc_t|kernel_t)$/;

/** Parses the label in /proc/PID/attr/current; undefined if the process is unconfined. */
export function parseConfinement(label: string): Confinement | undefined {
  const [, profile] = /^(.+) \((?:enforce|kill|mixed)\)/.exec(label) ?? [];
  if (profile !== undefined) return { module: 'AppArmor', name: profile };
  const [, type] = /^[\w.]+:[\w.]+:([\w.]+)/.exec(label) ?? [];
  return type === undefined || UNCONFINED_TYPE.test(type) ? undefined : { module: 'SELinux', name: type };
}

/** The likely cause of EACCES on a PSI trigger, with its remedy. The runtimes' default AppArmor profile denies it. */
export function triggerDenial(confinement: Confinement | undefined): string | undefined {
  return confinement?.module === 'AppArmor'
    ? `the AppArmor profile ${confinement.name} confines nodeqos: add components/apparmor (Helm: appArmorProfile.type=Unconfined), or allow the write in that profile`
    : writeDenial(confinement);
}

/**
 * The likely cause of EACCES on the state directory or a cgroup. The default AppArmor profile allows those writes, but SELinux'
 * container_t does not.
 */
export function writeDenial(confinement: Confinement | undefined): string | undefined {
  return confinement?.module === 'SELinux'
    ? `SELinux confines nodeqos as ${confinement.name}: add components/selinux (Helm: seLinuxOptions.type=spc_t)`
    : undefined;
}
