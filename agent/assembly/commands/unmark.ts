import { loadNodeqosSettings } from '../../inputs/configuration.ts';
import type { ConfigurationFiles } from '../../inputs/question.ts';
import { loadRoot } from '../../inputs/root.ts';
import type { Io } from '../../io.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import { apiClient } from '../../peers/api/api-client.ts';
import { type UnmarkedNode, unmarkNodes } from '../../report/cluster/unmark.ts';

export interface UnmarkReport {
  readonly kind: 'UnmarkResult';
  readonly nodes: readonly UnmarkedNode[];
}

/** `nodeqos unmark`, with the agent's credentials unless a kubeconfig is given. Throws Failure 65, 66, 69 and 77. */
export async function unmark(
  files: ConfigurationFiles,
  kubeconfig: string | undefined,
  io: Io,
): Promise<UnmarkReport> {
  const { api } = loadNodeqosSettings(files, await loadRoot({ root: '/', cgroupRoot: undefined }));
  const access = kubeconfig === undefined ? api : { ...api, kubeconfig };
  const client = await apiClient({ access, env: io.env, clock: systemClock });
  return { kind: 'UnmarkResult', nodes: await unmarkNodes(client, systemClock, io.signal) };
}
