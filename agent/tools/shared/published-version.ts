import { Failure } from '#agent/exit.ts';
import { loadConfiguration } from '#agent/inputs/configuration.ts';
import { loadSetup } from '#agent/inputs/node-setup.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { askPublishedKubelet, hasPublishedKubelet } from '#agent/inputs/published-kubelet.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import { withClients } from './list-pods.ts';

/**
 * For `check` and `doctor` in the agent's pod, where only the Node tells the kubelet's release. Without an answer the params stay as
 * they are: those commands report a broken configuration themselves.
 */
export async function withPublishedVersion<Params extends NodeParams>(
  params: Params,
  context: LoadContext,
): Promise<Params> {
  const { files, location, cluster } = params;
  if (files.areMounted !== true || location === undefined || cluster !== undefined) return params;
  try {
    const root = await loadRoot(location);
    const quiet = { env: context.env, signal: context.signal, warn: () => undefined };
    const setup = loadSetup(params, root, (node) => loadConfiguration(files, root, quiet, node));
    if (setup.kubelet.version !== undefined || !hasPublishedKubelet(setup)) return params;
    const answer = await withClients(setup, context, (clients) =>
      askPublishedKubelet(clients, context.signal),
    );
    return answer instanceof Failure
      ? params
      : { ...params, files: { ...files, publishedMinor: answer.minor } };
  } catch (error) {
    if (error instanceof Failure) return params;
    throw error;
  }
}
