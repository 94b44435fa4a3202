import { type Confinement, triggerDenial } from '#agent/decide/node/confinement.ts';
import { isNative, type Native, type NativeUnavailable } from '#agent/native/native.ts';
import type { WakeSource } from '#agent/ports.ts';

/**
 * A stall of 150 ms within a second, as in the example in the kernel's documentation. That fires sooner than any average would show
 * it. Without CAP_SYS_RESOURCE the window has to be a multiple of 2 s (kernel: psi_trigger_create, since 6.5).
 */
export const PRESSURE_TRIGGERS = [
  { trigger: 'some 150000 1000000', windowSeconds: 1 },
  { trigger: 'some 150000 2000000', windowSeconds: 2 },
] as const;

/** Wakes when tasks stall on memory, by a PSI trigger on `path`, /proc/pressure/memory of the machine that nodeqos runs on. */
export function pressureWake(
  native: Native | NativeUnavailable,
  path: string,
  confinement?: Confinement,
): WakeSource {
  return {
    name: 'psi',
    start: (wake, signal) => {
      if (!isNative(native)) return native.whyUnavailable;
      const code = arm(native, path, wake, signal);
      if (code === undefined) return undefined;
      const denial = code === 'EACCES' ? triggerDenial(confinement) : undefined;
      return `memory pressure is not noticed between ticks: ${whyNot(path, code)}${denial === undefined ? '' : `; ${denial}`}`;
    },
  };
}

/** Returns the errno name on failure. */
function arm(native: Native, path: string, wake: () => void, signal: AbortSignal): string | undefined {
  let code = '';
  for (const { trigger } of PRESSURE_TRIGGERS) {
    const armed = native.armPressureTrigger(path, trigger, wake);
    if (armed.ok) {
      signal.addEventListener(
        'abort',
        () => {
          armed.value.disarm();
        },
        { once: true },
      );
      return undefined;
    }
    ({ code } = armed);
    if (code !== 'EINVAL') {
      break;
    }
  }
  return code;
}

function whyNot(path: string, code: string): string {
  switch (code) {
    case 'ENOENT':
    case 'EOPNOTSUPP':
      return `${path} is not there or off, so this kernel has no PSI (boot with psi=1)`;
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return `${path} may not be written to (${code})`;
    default:
      return `the kernel refused a trigger on ${path} (${code})`;
  }
}
