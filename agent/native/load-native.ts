import { codeOf } from '../../cgroup/disk/system-error.ts';
import type { Native, NativeUnavailable } from './native.ts';
import { nativeOver } from './native-calls.ts';
import { bindSystem } from './system.ts';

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
