import { type ExitStatus } from '../../exit.ts';
import { type RunQuestion } from '../../inputs/question.ts';
import { loadRoot } from '../../inputs/root.ts';
import { type Io } from '../../io.ts';
import { requireCgroup2 } from '../../observe/node/root.ts';
import { assemble } from './assembly.ts';
import { begin, end, once, resetsOnStop, statusOfRun, untilAborted } from './lifecycle.ts';

/** `nodeqos run`: runs until SIGINT or SIGTERM, or for one tick. Throws Failure: 64, 66, 69, 75, 77, 78. */
export async function runAgent(question: RunQuestion, io: Io): Promise<ExitStatus> {
  io.neverWait?.();
  const root = await loadRoot(question.location);
  requireCgroup2(root);
  const all = await assemble(question, root, io);
  const stop = (): void => {
    all.stopping.abort();
  };
  io.signal.addEventListener('abort', stop, { once: true });
  io.signals?.waiveDeadlineWhile(() => resetsOnStop(all));
  io.signals?.catch();
  try {
    await begin(all);
    await (question.once ? once(all) : untilAborted(all));
  } finally {
    await end(all);
  }
  return statusOfRun(all);
}
