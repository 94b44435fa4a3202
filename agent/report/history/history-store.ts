import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { KEPT_DAYS } from '#agent/decide/sizing/history.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import {
  HISTORY_DIRECTORY,
  HISTORY_FILE,
  historyFileOf,
  readHistoryFile,
} from '#agent/observe/sizing/history-files.ts';
import type { HistoryStore } from '#agent/ports.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { failureOf } from '#cgroup/disk/state-files.ts';

/**
 * Stores one file per day. A file is replaced by a rename, without fsync, so that an eviction's records never wait behind it. A
 * power cut therefore loses at most one day.
 */
export function historyStore(stateDirectory: string): HistoryStore {
  const directory = `${stateDirectory}/${HISTORY_DIRECTORY}`;
  const fresh = `${directory}/new`;
  const write = async (day: string, histories: readonly ContainerHistory[]): Promise<void> => {
    const name = historyFileOf(day);
    // Ignore a failure to create the directory, since the write below then reports the error.
    await mkdir(directory, { mode: 0o700 }).catch(() => undefined);
    await rm(fresh, { force: true });
    await writeFile(fresh, histories.map((one) => `${jsonText(one, 0)}\n`).join(''), {
      flag: 'wx',
      mode: 0o600,
    });
    await rename(fresh, `${directory}/${name}`);
    // Prune by count and not by date, so that a wrong clock deletes one file at most.
    const others = (await readdir(directory)).filter((one) => HISTORY_FILE.test(one) && one !== name);
    for (const old of others.sort().slice(0, 1 - KEPT_DAYS)) await rm(`${directory}/${old}`, { force: true });
  };
  return {
    read: (day) => readHistoryFile(diskTree(directory), historyFileOf(day)).histories,
    write: async (day, histories) => (await failureOf(directory, () => write(day, histories)))?.message,
  };
}
