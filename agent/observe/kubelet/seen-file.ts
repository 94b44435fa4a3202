// kubelet-seen.json, which records that an agent has seen a kubelet in this boot. While that kubelet is stopped, the file may be the only
// thing that tells a restarted agent, or a command, that the pods belong to a kubelet.

import * as z from 'zod';
import { readTextFile } from '#cgroup/disk/bounded-read.ts';
import { overwriteFile, type StateFailure, stateFailure } from '#cgroup/disk/state-files.ts';
import { parseAs } from '#config/text/json-schemas.ts';

const SCHEMA_VERSION = 1;
const CONTENT = z.object({ bootId: z.string().nullable() });

function pathIn(stateDirectory: string): string {
  return `${stateDirectory}/kubelet-seen.json`;
}

/** The file is of no use after a reboot, so the write does not wait for the disk. */
export function recordSeenKubelet(stateDirectory: string, bootId: string | null): StateFailure | undefined {
  const text = `${JSON.stringify({ schemaVersion: SCHEMA_VERSION, bootId })}\n`;
  return overwriteFile(pathIn(stateDirectory), text);
}

/** Whether the file is there, and not from another boot. One that a full disk has left empty counts, since a kubelet was seen. */
export function hasSeenKubelet(stateDirectory: string, bootId: string | null): boolean {
  const path = pathIn(stateDirectory);
  let stored: z.output<typeof CONTENT> | undefined;
  const failure = stateFailure(path, () => {
    stored = parseAs(CONTENT, readTextFile(path));
  });
  return failure === undefined && (stored === undefined || stored.bootId === bootId);
}
