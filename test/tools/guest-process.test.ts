import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { GuestProcess, KernelFailure, retryingKernelFailures } from '../kernel/machine/guest-process.ts';

const HOUR_MS = 3_600_000;
const HANGS = 'read -r _ <&3; sleep 1000';
const PANICS = 'read -r _ <&3; echo "Kernel panic - not syncing"';
const ANSWERS = 'while read -r _ id <&3; do echo "$id done" >&3; done';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-guest-'));
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

/** A shell script stands in for the machine. */
async function boot(script: string): Promise<GuestProcess> {
  const consoleFile = join(mkdtempSync(join(folder, 'boot-')), 'console');
  return await GuestProcess.boot({ argv: ['sh', '-c', `echo ready >&3; ${script}`] }, consoleFile);
}

/** Asks one machine after the other, as long as their kernels fail. */
async function askInTurn(scripts: string[]): Promise<string> {
  return await retryingKernelFailures(async () => {
    const script = scripts.shift() ?? '';
    const guest = await boot(script);
    const answer = guest.ask('run', '1', HOUR_MS);
    if (script === HANGS) vi.advanceTimersByTime(100_000);
    return await answer.finally(() => guest.stop());
  });
}

describe('a test machine', () => {
  it('is replaced, with a warning, when its kernel hangs or panics', async () => {
    const warn = vi.spyOn(console, 'warn').mockReturnValue();
    expect(await askInTurn([HANGS, PANICS, ANSWERS])).toBe('done');
    expect(warn.mock.calls).toEqual([
      [expect.stringContaining('hung')],
      [expect.stringContaining('panicked')],
    ]);
  });

  it('is replaced at most twice', async () => {
    vi.spyOn(console, 'warn').mockReturnValue();
    await expect(askInTurn([PANICS, PANICS, PANICS, ANSWERS])).rejects.toThrow(KernelFailure);
  });

  it('is not replaced when it exits for another reason', async () => {
    await expect(askInTurn(['read -r _ <&3; echo crashed; exit 3', ANSWERS])).rejects.toThrow(
      /exited \(3\).*crashed/s,
    );
  });

  it('does not count as hung as long as it responds', async () => {
    const guest = await boot(ANSWERS);
    for (const id of ['1', '2', '3']) {
      vi.advanceTimersByTime(60_000);
      expect(await guest.ask('run', id, HOUR_MS)).toBe('done');
    }
    await guest.stop();
  });

  it('ends all its processes when it is stopped', async () => {
    vi.useRealTimers();
    const guest = await boot('sleep 1000 3>&- & read -r _ <&3; echo "1 $!" >&3; wait');
    const pid = await guest.ask('run', '1', HOUR_MS);
    const commandLine = (): string => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      } catch {
        return '';
      }
    };
    await expect.poll(commandLine).toContain('sleep');
    await guest.stop();
    await expect.poll(commandLine).toBe('');
  });
});
