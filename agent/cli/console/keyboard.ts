import { readFileSync } from 'node:fs';
import { emitKeypressEvents, type Key } from 'node:readline';
import type { Keyboard, TerminalListener } from '#agent/io.ts';

/** Reports the keys and resizes of the process's terminal. */
export function openKeyboard(owner: NodeJS.Process, listener: TerminalListener): Keyboard {
  const { stdout } = owner;
  let stdin: NodeJS.ReadStream | undefined;
  const onKey = (_text: unknown, key: Key): void => {
    for (const name of keyNames(key)) listener.key(name);
  };
  const release = (): void => {
    stdin?.off('keypress', onKey).setRawMode(false).pause().off('error', listener.hangUp);
    stdin = undefined;
  };
  stdout.on('resize', listener.resize);
  return {
    capture: () => {
      if (stdin !== undefined || !owner.stdin.isTTY || isInBackground()) return;
      stdin = owner.stdin;
      emitKeypressEvents(stdin);
      stdin.on('error', listener.hangUp).setRawMode(true).on('keypress', onKey).resume();
    },
    release,
    suspend: () => {
      release();
      // Stop the whole process group, as the terminal would, because a shell waits for all processes of a job.
      owner.kill(0, 'SIGTSTP');
      // After resuming, trigger a resize, since a stopped job is not told of one.
      owner.kill(owner.pid, 'SIGWINCH');
    },
    close: () => {
      release();
      stdout.off('resize', listener.resize);
    },
  };
}

/** The names of the keys in one keypress event. A key that quickly follows Esc arrives together with it, as if Alt had been held. */
function keyNames({ sequence = '', name = '', ctrl }: Key): readonly string[] {
  const isAfterEscape = sequence.startsWith('\u001b') && (sequence.length === 2 || sequence[1] === '\u001b');
  const own = isAfterEscape ? sequence.slice(1) : sequence;
  const before = isAfterEscape ? ['escape'] : [];
  if (/^[ -~]$/.test(own)) return [...before, own];
  if (ctrl === true) return [...before, `ctrl-${name}`];
  return [...before, name === 'return' ? 'enter' : name];
}

/**
 * Whether this process is a background job, as it is under `timeout`. The kernel stops such a job if it changes the terminal's
 * mode.
 */
function isInBackground(): boolean {
  try {
    const stat = readFileSync('/proc/self/stat', 'latin1');
    const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return foregroundGroup !== '-1' && foregroundGroup !== group;
  } catch {
    return false;
  }
}
