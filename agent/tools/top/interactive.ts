import { childController } from '#agent/deadline.ts';
import type { Io } from '#agent/io.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import type { StatusParams } from '../inspect/status/status.ts';
import { Canvas } from './canvas.ts';
import { type Display, keepRefreshing, type Schedule } from './refresh.ts';
import { type Content, type Frame, frameOf } from './screen.ts';
import { afterKey, INITIAL_VIEW } from './view.ts';
import { OverviewWatch } from './watch.ts';

/** Runs `top` interactively, and restores the terminal afterwards. Throws Failure if the first refresh fails. */
export async function showOverviews(params: StatusParams, schedule: Schedule, io: Io): Promise<void> {
  const watch = new OverviewWatch(params);
  const canvas = new Canvas(io);
  const stop = childController(io.signal);
  let view = INITIAL_VIEW;
  let content: Content | undefined;
  let frame: Frame | undefined;

  const draw = (): void => {
    if (content === undefined || stop.signal.aborted) return;
    frame = frameOf(content, view, canvas.size);
    keyboard?.capture();
    canvas.draw(frame.lines);
  };
  const resize = (): void => {
    canvas.invalidate();
    draw();
  };
  const quit = (): void => {
    stop.abort();
  };
  const key = (name: string): void => {
    if (name === 'ctrl-l') canvas.invalidate();
    if (name === 'ctrl-z') {
      canvas.close();
      keyboard?.suspend();
    }
    const next = name === 'ctrl-c' ? 'quit' : frame && afterKey(view, name, frame);
    if (next === 'quit') quit();
    else view = next ?? view;
    draw();
  };
  const keyboard = await io.openKeyboard?.({ key, resize, hangUp: quit });
  // Restore the terminal immediately, since the process may be killed while a refresh still hangs.
  stop.signal.addEventListener('abort', () => {
    keyboard?.close();
    canvas.close();
  });

  const display: Display<NodeOverview> = {
    read: (signal) => watch.next({ env: io.env, signal }),
    show: (overview) => {
      content = { overview };
      draw();
    },
    showError: (error) => {
      content &&= { ...content, error };
      draw();
    },
    beforeSlowRead: () => {
      keyboard?.release();
      canvas.leaveAlternateScreen();
    },
  };
  try {
    await keepRefreshing(display, schedule, io, stop);
  } finally {
    quit();
  }
}
