// Completes and corrects what was read of the kubelet by what it publishes on its Node.
import { parseCounter } from '#cgroup/tree/parse.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { k3sKubeletFlags, platformOf } from '#config/kubelet/platforms.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { memoryQosPolicy } from '#config/policy.ts';
import {
  type Disagreement,
  disagreement,
  type Withheld,
  withHigherThreshold,
  withImpliedAmounts,
} from '../decide/node/implied-kubelet.ts';
import { EXIT, Failure } from '../exit.ts';
import type { PublishedKubelet } from '../model/node.ts';
import { humanBytes } from '../text/human.ts';
import { NO_KUBELET_CONFIGURATION } from './configuration.ts';
import { type KubeletInputs, readKubeletInputs, unreadFiles } from './kubelet-configuration.ts';
import type { NodeSetup } from './node-setup.ts';
import type { NodeParams } from './params.ts';
import type { RemoteClients } from './remote-clients.ts';

/** The code of the warning that the kubelet is not what was read of it. The agent reports it as a failure. */
export const KUBELET_DIFFERS = 'kubelet-differs';

/** Whether the node's pods come from the API server, which then has its Node too. */
export function hasPublishedKubelet({ root, namedSource, nodeqos }: NodeSetup): boolean {
  return root !== undefined && root.capture === undefined && (namedSource ?? nodeqos.pods.source) === 'api';
}

/** Gives the Failure instead of throwing it: nodeqos works without the Node. */
export async function askPublishedKubelet(
  clients: RemoteClients,
  signal: AbortSignal,
): Promise<PublishedKubelet | Failure> {
  try {
    const { getPublishedKubelet } = await import('../peers/api/own-node.ts');
    return await getPublishedKubelet(await clients.api(), clients.nodeName, signal);
  } catch (error) {
    if (error instanceof Failure) return error;
    if (signal.aborted) return new Failure(EXIT.unavailable, 'the request for the Node was cancelled');
    throw error;
  }
}

/** The setup with the release, the flags of k3s and the amounts that the Node shows. Without a Node it only adds the warnings. */
export function withPublishedKubelet<Setup extends NodeSetup>(
  setup: Setup,
  published: PublishedKubelet | undefined,
  params: NodeParams,
): Setup {
  const { inputs, settings } = reread(setup, published);
  const podsLimitBytes = readPodsLimit(setup);
  const differs = published?.memory && disagreement(settings, published.memory, podsLimitBytes);
  const hasFiles = inputs.main !== undefined || inputs.dropIns.length > 0;
  const corrected = hasFiles || unreadFiles(inputs) === undefined ? withHigherThreshold : withImpliedAmounts;
  const kubelet = differs === undefined ? settings : corrected(settings, differs);
  return {
    ...setup,
    kubelet,
    policy: memoryQosPolicy(kubelet, setup.nodeqos, params.policy),
    texts: { ...setup.texts, kubelet: inputs },
    inferredFrom: differs && { podsLimitBytes },
    kubeletWarning: warningOf(inputs, differs, {
      areMounted: params.files.areMounted === true,
      hasNode: published?.memory !== undefined,
      isFromApi: setup.nodeqos.pods.source === 'api',
    }),
  };
}

/** Until the kubelet has limited kubepods, a reservation that only the Node shows is mistaken for a threshold. */
export function isInferenceOutdated(setup: NodeSetup): boolean {
  return setup.inferredFrom !== undefined && setup.inferredFrom.podsLimitBytes !== readPodsLimit(setup);
}

function readPodsLimit({ root, layout }: NodeSetup): bigint | undefined {
  const limit = root?.cgroups.readFile(`${layout.kubepods}/memory.max`);
  return limit?.kind === 'read' ? parseCounter(limit.text) : undefined;
}

function reread(
  { texts, kubelet }: NodeSetup,
  published: PublishedKubelet | undefined,
): { readonly inputs: KubeletInputs; readonly settings: KubeletSettings } {
  const asRead = { inputs: texts.kubelet, settings: kubelet };
  if (published === undefined) return asRead;
  const { minor, k3sArguments } = published;
  const inputs: KubeletInputs = {
    ...texts.kubelet,
    version: texts.kubelet.version ?? (minor === undefined ? undefined : { minor, source: 'node' }),
    flags: texts.kubelet.flags ?? (k3sArguments && k3sKubeletFlags(k3sArguments)),
  };
  const { settings } = readKubeletInputs(inputs, 'lenient');
  return settings === undefined ? asRead : { inputs, settings };
}

function warningOf(
  inputs: KubeletInputs,
  differs: Disagreement | undefined,
  { areMounted, hasNode, isFromApi }: Readonly<Record<'areMounted' | 'hasNode' | 'isFromApi', boolean>>,
): Warning | undefined {
  const unread = unreadFiles(inputs);
  if (unread !== undefined && areMounted) {
    const instead = hasNode ? 'its memory threshold is taken from the Node' : 'its defaults are assumed';
    const message = `the kubelet's ${unread.path ?? 'configuration'} is not mounted in this pod, so ${instead}; set the chart's value ${valueFor(unread)}`;
    return warning(KUBELET_DIFFERS, message);
  }
  if (unread !== undefined && inputs.main === undefined && inputs.dropIns.length === 0) {
    const message = `no KubeletConfiguration is read, so the settings are inferred from the Node${differs === undefined ? ", which agrees with the kubelet's defaults and flags" : `: ${amounts(differs.implied)}`}`;
    if (hasNode) return warning('kubelet-from-node', message);
    return isFromApi ? warning('kubelet-defaults', NO_KUBELET_CONFIGURATION) : undefined;
  }
  if (differs === undefined) return undefined;
  const remedy = areMounted ? "check the chart's value platform" : 'check that these are its files';
  return warning(
    KUBELET_DIFFERS,
    `the kubelet's configuration has ${amounts(differs.configured)}, but its Node implies ${amounts(differs.implied)}, so the higher threshold counts; restart the kubelet if its files have changed, or ${remedy}`,
  );
}

function valueFor({ path, isDirectory }: NonNullable<ReturnType<typeof unreadFiles>>): string {
  if (path === undefined) return 'platform, to other if none fits';
  const platform = platformOf(path);
  if (platform !== undefined) return `platform=${platform}`;
  return `${isDirectory ? 'kubeletConfigDir' : 'kubeletConfig'}=${path}, or platform=other`;
}

function amounts({ reservedBytes, thresholdBytes }: Withheld): string {
  const reserved = reservedBytes === 0n ? 'no memory' : humanBytes(reservedBytes);
  const threshold =
    thresholdBytes === 0n ? 'no hard threshold' : `a hard threshold of ${humanBytes(thresholdBytes)}`;
  return `${reserved} reserved and ${threshold}`;
}
