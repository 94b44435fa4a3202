import { isNative, type Native, type NativeUnavailable } from '../native/native.ts';
import type { ServiceManager } from '../ports.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const US_PER_MS = 1000;
/** The most messages that are queued. A manager that rejects this many is down, and only the latest ones matter if it returns. */
const MAX_UNSENT = 8;

/**
 * The service manager that the environment names (sd_notify(3)): NOTIFY_SOCKET is its address, WATCHDOG_USEC the watchdog
 * timeout for the process WATCHDOG_PID. Messages are sent through the native module, since Node.js has no Unix datagram
 * sockets. Without NOTIFY_SOCKET nothing is sent.
 */
export function serviceManager(
  env: Environment,
  native: Native | NativeUnavailable,
  ownPid: number = process.pid,
): ServiceManager {
  const address = env['NOTIFY_SOCKET'];
  if (address === undefined || address === '') {
    return new Notifier(undefined, undefined, () => true);
  }
  const watchdogMs = watchdogOf(env, ownPid);
  const whyUnavailable = unavailableReason(address, native);
  return new Notifier(
    whyUnavailable,
    watchdogMs,
    (text) => !isNative(native) || whyUnavailable !== undefined || native.sendDatagram(address, text).ok,
  );
}

function unavailableReason(address: string, native: Native | NativeUnavailable): string | undefined {
  if (!isNative(native)) {
    return `the service manager expects notifications, which cannot be sent: ${native.whyUnavailable}`;
  }
  return address.startsWith('/') || address.startsWith('@')
    ? undefined
    : `NOTIFY_SOCKET is ${JSON.stringify(address)}, which is not a Unix socket: the service manager is not notified`;
}

/** sd_watchdog_enabled(3): a watchdog that is meant for another process is ignored. */
function watchdogOf(env: Environment, ownPid: number): number | undefined {
  const pid = env['WATCHDOG_PID'];
  const microseconds = /^[0-9]{1,15}$/.test(env['WATCHDOG_USEC'] ?? '') ? Number(env['WATCHDOG_USEC']) : 0;
  const isMeant = pid === undefined || pid === '' || pid === String(ownPid);
  return isMeant && microseconds > 0 ? microseconds / US_PER_MS : undefined;
}

/** Sends notifications in order. One that a full socket did not accept is retried before the next. */
class Notifier implements ServiceManager {
  readonly whyUnavailable: string | undefined;
  readonly watchdogMs: number | undefined;
  readonly #send: (text: string) => boolean;
  #unsent: readonly string[] = [];

  constructor(
    whyUnavailable: string | undefined,
    watchdogMs: number | undefined,
    send: (text: string) => boolean,
  ) {
    this.whyUnavailable = whyUnavailable;
    this.watchdogMs = watchdogMs;
    this.#send = send;
  }

  ready(status: string): void {
    this.#notify(`READY=1\nSTATUS=${oneLine(status)}`);
  }

  /** The time goes into the same datagram: systemd orders reloads by it (Type=notify-reload). */
  reloading(monotonicUs: bigint): void {
    this.#notify(`RELOADING=1\nMONOTONIC_USEC=${monotonicUs}`);
  }

  status(text: string): void {
    this.#notify(`STATUS=${oneLine(text)}`);
  }

  stopping(): void {
    this.#notify('STOPPING=1');
  }

  /** A keep-alive is valid only at this moment, so it is never retried. */
  watchdog(): void {
    this.#flush();
    this.#send('WATCHDOG=1');
  }

  #notify(text: string): void {
    const unsent = this.#unsent.filter((waiting) => !replaces(text, waiting));
    this.#unsent = [...unsent, text].slice(-MAX_UNSENT);
    this.#flush();
  }

  #flush(): void {
    const [first, ...rest] = this.#unsent;
    if (first !== undefined && this.#send(first)) {
      this.#unsent = rest;
      this.#flush();
    }
  }
}

/** A new status supersedes an unsent one, which keeps the queue short. */
function replaces(text: string, unsent: string): boolean {
  return unsent === text || (unsent.startsWith('STATUS=') && text.includes('STATUS='));
}

/** Replaces line breaks, which in a status would begin another sd_notify assignment. */
function oneLine(text: string): string {
  return text.replace(/[\n\r\0]+/g, ' ');
}
