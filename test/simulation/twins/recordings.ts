// Memory curves that were recorded in production. They are not in the repository.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { findDataSet } from '#test/fakes/files/real-data.ts';

/** A story lasts this many steps of its curves, and looks two steps ahead. */
export const STORY_STEPS = 200;
export const STORY_POINTS = STORY_STEPS + 2;

const RECORDING = z.object({
  stepSeconds: z.number().positive(),
  curves: z.array(z.array(z.number().nonnegative()).min(STORY_POINTS)).min(1),
});

/** The curves of one operator, in any unit. */
export type Recording = z.infer<typeof RECORDING>;

const { folder, isMissing } = findDataSet('memory-curves');

export const NO_RECORDINGS = 'NODEQOS_FIXTURES does not name a folder with memory-curves/*.json';

export function readRecordings(): readonly Recording[] {
  if (isMissing) return [];
  return readdirSync(folder)
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => {
      const file = join(folder, name);
      const result = RECORDING.safeParse(JSON.parse(readFileSync(file, 'utf8')));
      if (!result.success) throw new Error(`${file}: ${z.prettifyError(result.error)}`);
      return result.data;
    });
}
