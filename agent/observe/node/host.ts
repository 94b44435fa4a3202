import { arch, cpus, release } from 'node:os';
import type { HostFacts } from '#agent/model/node.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';

type HostFiles = Pick<FileTree, 'readFile'>;

/** Hypervisors by the vendor and product that their firmware reports. */
const HYPERVISORS: readonly (readonly [RegExp, string])[] = [
  [/\bkvm\b|google compute engine/i, 'KVM'],
  [/qemu/i, 'QEMU'],
  [/vmware/i, 'VMware'],
  [/virtualbox/i, 'VirtualBox'],
  [/\bxen\b/i, 'Xen'],
  [/microsoft.*virtual machine/i, 'Hyper-V'],
  [/parallels/i, 'Parallels'],
  [/bochs/i, 'bochs'],
];

/** The facts of the host or of a capture; other roots have none. Throws nothing. */
export async function hostFactsOf(root: {
  readonly kind: string;
  readonly capture?: { readonly host?: HostFacts };
}): Promise<HostFacts | undefined> {
  return root.kind === 'host' ? await observeHost(diskTree('/')) : root.capture?.host;
}

/**
 * Describes this machine without running a program, and skips facts that cannot be read from `files`. The result may be shared with
 * others, so it has no host name, serial number or UUID. Throws nothing.
 */
export async function observeHost(files: HostFiles): Promise<HostFacts> {
  // In the bundle, a dynamically imported CommonJS library has only a default export.
  const { default: information } = await import('systeminformation/lib/memory.js');
  // mem() only reads /proc. The library's osInfo(), system() and cpu() run programs through a shell.
  const memory = await information.mem().catch(() => undefined);
  return {
    operatingSystem: operatingSystem(files),
    kernel: release(),
    architecture: arch(),
    virtualisation: virtualisation(files),
    cpuCount: cpus().length || undefined,
    memoryTotalBytes: memory && BigInt(memory.total),
  };
}

/** Name and version, from os-release(5). */
function operatingSystem(files: HostFiles): string | undefined {
  const text = textOf(files, 'etc/os-release') ?? textOf(files, 'usr/lib/os-release') ?? '';
  const field = (name: string): string => new RegExp(`^${name}=(["']?)(.*)\\1$`, 'm').exec(text)?.[2] ?? '';
  return `${field('NAME')} ${field('VERSION_ID')}`.trim() || undefined;
}

function virtualisation(files: HostFiles): string | undefined {
  const firmware = ['sys/class/dmi/id/sys_vendor', 'sys/class/dmi/id/product_name', 'sys/hypervisor/type']
    .map((path) => textOf(files, path) ?? '')
    .join(' ');
  const known = HYPERVISORS.find(([pattern]) => pattern.test(firmware));
  if (known !== undefined) return known[1];
  // Only x86 has this line; elsewhere bare metal cannot be distinguished from an unknown hypervisor.
  const flags = /^flags\s*:.*/m.exec(textOf(files, 'proc/cpuinfo') ?? '')?.[0];
  if (flags === undefined) return undefined;
  return flags.includes(' hypervisor') ? 'unknown' : 'none';
}

function textOf(files: HostFiles, path: string): string | undefined {
  const read = files.readFile(path);
  return read.kind === 'read' ? read.text.trim() : undefined;
}
