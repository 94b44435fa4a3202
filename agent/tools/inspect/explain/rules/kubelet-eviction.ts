import type { EvictionAdvice } from '#agent/decide/explain/eviction-advice.ts';
import { type EvictionReport, RESOURCE_NAMES } from '#agent/decide/explain/eviction-report.ts';
import { type KubeletEviction, kubeletEviction } from '#agent/decide/pods/kubelet-eviction.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { podMemoryLimitBytes, podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import type { StarvedResource } from '#agent/decide/signals/usage.ts';
import type { Pod } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import { listed } from '#agent/text/sentences.ts';

/** The report for the owner of a pod that the kubelet evicted, made from the pod's status alone; undefined for any other pod. */
export function kubeletEvictionReport(pod: Pod, happened: readonly string[]): EvictionReport | undefined {
  const eviction = kubeletEviction(pod);
  if (eviction === undefined) return undefined;
  const { verdict, advice, rankingRule } = explanationOf(eviction);
  const mayBeMemory =
    eviction.kind === 'shortage' ? eviction.resource === 'memory' : eviction.kind === 'unknown';
  const [requestBytes, limitBytes] = [podMemoryRequestBytes(pod), podMemoryLimitBytes(pod)];
  const numbers = {
    Time: pod.disruption?.time,
    Node: pod.nodeName,
    'Pod UID': pod.uid,
    ...(mayBeMemory && {
      'Memory request': requestBytes === 0n ? 'none' : humanBytes(requestBytes),
      'Memory limit': limitBytes === null ? 'none' : humanBytes(limitBytes),
    }),
    Priority: String(pod.priority ?? 0),
  };
  return {
    title: `${podName(pod)} ${verdict}`,
    happened,
    advice: [advice],
    numbers: Object.entries(numbers).flatMap(([label, value]) =>
      value === undefined ? [] : { label, value },
    ),
    rankingRule,
    considered: [],
  };
}

interface Explanation extends Pick<EvictionReport, 'rankingRule'> {
  /** The rest of a sentence that starts with the pod's name. */
  readonly verdict: string;
  readonly advice: EvictionAdvice;
}

function explanationOf(eviction: KubeletEviction): Explanation {
  switch (eviction.kind) {
    case 'rejected':
      return {
        verdict: `never ran: its node refused it for ${listed(eviction.conditions)}`,
        advice: AFTER_REJECTION,
        rankingRule: '',
      };
    case 'shortage':
      return {
        verdict: `was evicted by the kubelet: its node ran low on ${RESOURCE_NAMES[eviction.resource]}`,
        advice: AFTER_SHORTAGE[eviction.resource],
        rankingRule: `The kubelet does not record its ranking. ${RANKINGS[eviction.resource]}`,
      };
    case 'storage-limit':
      return {
        verdict: 'was evicted by the kubelet: it exceeded its own limit on disk space',
        advice: AFTER_STORAGE_LIMIT,
        rankingRule: '',
      };
    case 'volume-limit':
      return {
        verdict: 'was evicted by the kubelet: it exceeded the sizeLimit of an emptyDir volume',
        advice: AFTER_VOLUME_LIMIT,
        rankingRule: '',
      };
    case 'unknown':
      return { verdict: 'was evicted by the kubelet', advice: AFTER_UNKNOWN, rankingRule: '' };
  }
}

const BY_EXCESS =
  'It evicts pods over their requests first, ordered by lowest priority and then by largest excess.';

const RANKINGS: Readonly<Record<StarvedResource, string>> = {
  memory: BY_EXCESS,
  disk: BY_EXCESS,
  inodes: 'Inodes cannot be requested, so it evicts by lowest priority, and then by most inodes.',
  pids: 'Process IDs cannot be requested, so it evicts by lowest priority, and then by most processes.',
};

const AFTER_SHORTAGE: Readonly<Record<StarvedResource, EvictionAdvice>> = {
  memory: {
    change: 'usage',
    title: 'Compare what the message says it used with what it should need',
    detail:
      "If that much is normal, request it. If not, find out why it grew: a leak will eventually exceed any request. If the message names no container, the pod may have been within its request, so tell the node's operator.",
  },
  disk: {
    change: 'usage',
    title: 'Check what it writes to logs, emptyDir volumes and its own filesystem',
    detail:
      "If that much is normal, request it as ephemeral-storage, or write it to a persistent volume. If it wrote little, something else has filled the disk, so tell the node's operator.",
  },
  inodes: {
    change: 'usage',
    title: 'Check whether it creates many small files',
    detail:
      "If it does, delete them sooner, or keep them on a persistent volume. If not, it went for its low priority, so tell the node's operator.",
  },
  pids: {
    change: 'usage',
    title: 'Check whether it starts many processes or threads, or leaves zombies',
    detail:
      "If not, it went for its low priority. The node's operator can bound every pod with podPidsLimit in the KubeletConfiguration.",
  },
};

const AFTER_REJECTION: EvictionAdvice = {
  change: 'node',
  title: "Tell the node's operator",
  detail:
    'The node was already short when the pod arrived, so its own usage played no part. If this repeats, check whether a nodeName or a toleration takes the pod past the taint of such a node.',
};

const AFTER_STORAGE_LIMIT: EvictionAdvice = {
  change: 'limit',
  title: 'Raise the limit that the message names, or write less',
  detail: 'The node was not short. Logs and emptyDir volumes count towards a limit on ephemeral-storage.',
};

const AFTER_VOLUME_LIMIT: EvictionAdvice = {
  change: 'limit',
  title: 'Raise emptyDir.sizeLimit of the volume that the message names, or write less to it',
  detail:
    "The node was not short. With medium: Memory, the volume also counts towards the pod's memory limit.",
};

const AFTER_UNKNOWN: EvictionAdvice = {
  change: 'node',
  title: "Ask the node's operator what ran out",
  detail: "nodeqos cannot tell that from the pod's status. The node's Events and the kubelet's log say it.",
};
