import { closeSync } from 'node:fs';
import { isNative, type Native, type NativeUnavailable } from '#agent/native/native.ts';
import { LRU_MIN_TTL_FILE } from '#agent/observe/node/lru.ts';
import type { MachineObservation } from '#agent/observe/node/machine.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { PRESSURE_TRIGGERS } from '#agent/observe/wake/psi.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter, parsePressure } from '#cgroup/tree/parse.ts';
import type { KernelFacts, PressureFacts } from '../rules/facts.ts';

export interface KernelFactsInputs {
  readonly machine: MachineObservation;
  /** `--page-size` was given. */
  readonly isPageSizeGiven: boolean;
  readonly native: Native | NativeUnavailable;
}

/** The kernel facts of a root. pidfds are probed only on the host, against this process. Throws nothing. */
export function kernelFacts(
  root: NodeRoot,
  { machine, isPageSizeGiven, native }: KernelFactsInputs,
): KernelFacts {
  const isSeen = root.kind === 'host' || root.capture !== undefined;
  const isKnown =
    isPageSizeGiven || (isSeen && machine.warnings.every(({ code }) => code !== 'page-size-unknown'));
  return {
    release: machine.kernelRelease,
    memoryCapacityBytes: machine.memoryCapacityBytes,
    nesting: machine.nesting,
    pageSizeBytes: isKnown ? machine.pageSizeBytes : undefined,
    lru: machine.lru,
    lruMinTtlMs: parseCounter(textOf(root.files, LRU_MIN_TTL_FILE)),
    swapTotalBytes: readSwapTotal(root.files),
    pidfd: root.kind === 'host' && isNative(native) ? tryPidfd(native) : undefined,
  };
}

function readSwapTotal(files: FileTree): bigint | undefined {
  const [, kibibytes] = /^SwapTotal:\s+(\d+) kB\s*$/m.exec(textOf(files, 'proc/meminfo')) ?? [];
  return kibibytes === undefined ? undefined : BigInt(kibibytes) * 1024n;
}

function tryPidfd(native: Native): Exclude<KernelFacts['pidfd'], undefined> {
  const opened = native.pidfdOpen(process.pid);
  if (!opened.ok) return { code: opened.code };
  closeSync(opened.value);
  return 'works';
}

const FILE = 'proc/pressure/memory';

/**
 * The PSI facts of a root. On the host a harmless trigger is armed on /proc/pressure/memory and disarmed at once; nothing
 * is written to a cgroup. Throws nothing.
 */
export function pressureFacts(
  { kind, files }: NodeRoot,
  release: string | undefined,
  native: Native | NativeUnavailable,
): PressureFacts {
  const memory = memoryPressure(files);
  const canTry = kind === 'host' && memory === 'read' && isNative(native);
  return {
    memory,
    file: files.nameOf(FILE),
    bootOption: bootOption(files),
    built: release === undefined ? undefined : builtWith(files, release),
    trigger: canTry ? tryTriggers(native, files.nameOf(FILE)) : undefined,
  };
}

/** An unparsable file counts as unreadable. */
function memoryPressure(files: NodeRoot['files']): PressureFacts['memory'] {
  const read = files.readFile(FILE);
  if (read.kind === 'missing') return 'missing';
  if (read.kind === 'failed') return { code: read.code };
  return parsePressure(read.text) === undefined ? { code: 'EINVAL' } : 'read';
}

function bootOption(files: NodeRoot['files']): string | undefined {
  return /(?:^|\s)psi=(\S+)/.exec(textOf(files, 'proc/cmdline'))?.[1];
}

/** Reads the kernel's build configuration, which distributions install in /boot. */
function builtWith(files: NodeRoot['files'], release: string): PressureFacts['built'] {
  const read = files.readFile(`boot/config-${release}`);
  if (read.kind !== 'read') return undefined;
  if (!/^CONFIG_PSI=y$/m.test(read.text)) return 'no';
  return /^CONFIG_PSI_DEFAULT_DISABLED=y$/m.test(read.text) ? 'off-by-default' : 'on';
}

function tryTriggers(native: Native, path: string): Exclude<PressureFacts['trigger'], undefined> {
  let code = '';
  for (const { trigger, windowSeconds } of PRESSURE_TRIGGERS) {
    const armed = native.armPressureTrigger(path, trigger, () => undefined);
    if (armed.ok) {
      armed.value.disarm();
      return { windowSeconds };
    }
    ({ code } = armed);
    if (code !== 'EINVAL') break;
  }
  return { code };
}
