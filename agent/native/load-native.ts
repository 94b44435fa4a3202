import { Buffer } from 'node:buffer';
import { closeSync } from 'node:fs';
import { endianness } from 'node:os';
import { codeOf } from '#cgroup/disk/system-error.ts';
import { openInotify } from './inotify.ts';
import type { Native, NativeResult, NativeUnavailable } from './native.ts';
import { armPressureTrigger } from './pressure-trigger.ts';
import { bindSystem, type System } from './system.ts';

/** linux/un.h: sun_path of struct sockaddr_un. */
const MAX_PATH_BYTES = 108;
const AF_UNIX = 1;
const FAMILY_BYTES = 2;

/** The same numbers on every architecture since Linux 5.1 (asm-generic/unistd.h). */
const SYS_PIDFD_SEND_SIGNAL = 424;
const SYS_PIDFD_OPEN = 434;

const MLOCK_ONFAULT = 1;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const MSG_NOSIGNAL = 0x4000;

/** Loads the optional native library `koffi`, or returns why it is unavailable. */
export async function loadNative(): Promise<Native | NativeUnavailable> {
  try {
    const koffi = await import('koffi');
    return nativeOver(bindSystem(koffi));
  } catch (error) {
    return { whyUnavailable: unavailableMessage(error) };
  }
}

function unavailableMessage(error: unknown): string {
  const code = codeOf(error);
  const why =
    code === 'MODULE_NOT_FOUND'
      ? 'the library koffi is not installed beside nodeqos'
      : `the library koffi does not load here (${firstLine(error)})`;
  return (
    `${why}: the service manager is not notified, memory pressure is not noticed between ticks, and processes are ` +
    'signalled by PID'
  );
}

function firstLine(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).split('\n', 1)[0] ?? '';
}

/** Implements Native with the C functions of this process. */
function nativeOver(system: System): Native {
  const { mallocTrim } = system;
  return {
    pidfdOpen: (pid) => system.resultOf(system.syscall(SYS_PIDFD_OPEN, pid, 0, 0, 0)),
    pidfdSendSignal: (pidfd, signal) =>
      done(system.resultOf(system.syscall(SYS_PIDFD_SEND_SIGNAL, pidfd, signal, 0, 0))),
    lockPages: (address, lengthBytes) =>
      done(system.resultOf(system.mlock2(address, lengthBytes, MLOCK_ONFAULT))),
    trimHeap: mallocTrim && (() => void mallocTrim(0)),
    openInotify: (onOverflow) => openInotify(system, onOverflow),
    sendDatagram: (address, text) => sendDatagram(system, address, text),
    armPressureTrigger: (path, trigger, fired) => armPressureTrigger(system, path, trigger, fired),
  };
}

function sendDatagram(system: System, address: string, text: string): NativeResult<void> {
  const to = unixSocketAddress(address);
  if (to === undefined) {
    return { ok: false, code: 'EAFNOSUPPORT' };
  }
  const socket = system.resultOf(system.socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.ok) {
    return socket;
  }
  try {
    const bytes = Buffer.from(text, 'utf8');
    return done(
      system.resultOf(system.sendto(socket.value, bytes, bytes.length, MSG_NOSIGNAL, to, to.length)),
    );
  } finally {
    closeSync(socket.value);
  }
}

function done(result: NativeResult<number>): NativeResult<void> {
  return result.ok ? { ok: true, value: undefined } : result;
}

/**
 * The struct sockaddr_un of a Unix socket: a path, or `@name` for a name in the abstract namespace, which begins with a NUL and
 * ends without one (unix(7)). Returns undefined for an invalid address.
 */
export function unixSocketAddress(address: string): Uint8Array | undefined {
  const isAbstract = address.startsWith('@');
  const path = Buffer.from(isAbstract ? `\0${address.slice(1)}` : `${address}\0`, 'utf8');
  if (!(isAbstract || address.startsWith('/')) || address.includes('\0') || address.length < 2) {
    return undefined;
  }
  if (path.length > MAX_PATH_BYTES) {
    return undefined;
  }
  const family = Buffer.alloc(FAMILY_BYTES);
  if (endianness() === 'LE') {
    family.writeUInt16LE(AF_UNIX);
  } else {
    family.writeUInt16BE(AF_UNIX);
  }
  return Buffer.concat([family, path]);
}
