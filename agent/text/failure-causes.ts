// The likely causes of a failure of protection, each with its one remedy. Every view, the Event and the alert take their words
// from here. A remedy says what to change, since its reader may have no shell on the node.

import type { FailureCause, LossSurroundings, ProtectionObstacle, Reader } from '../model/rereads.ts';
import { humanBytes } from './human.ts';
import { listed } from './sentences.ts';

const NOT_IN_FORCE = 'protection was not in force';

export const FAILURE_CAUSES = {
  notInForce: ({ code, message }: ProtectionObstacle): FailureCause => ({
    code: 'not-in-force',
    message: `${NOT_IN_FORCE} (${message})`,
    remedy: obstacleRemedy(code),
  }),
  agentNotRunning: {
    code: 'agent-not-running',
    message: 'the agent was not running',
    remedy: 'keep the agent running, and do not restart it during a backup or other heavy file I/O',
  },
  noUnprotectedCache: {
    code: 'no-unprotected-cache',
    message: 'the node had no unprotected page cache left to reclaim',
    remedy: 'set a memory limit on the pod or service that uses far more than it requests or has reserved',
  },
  waitingForCpu: {
    code: 'waiting-for-cpu',
    message: 'the agent was waiting for CPU, and could not keep memory free',
    remedy:
      "raise the agent's CPU request (resources.requests.cpu in the chart, or CPUWeight of nodeqos.slice)",
  },
  fastReader: (reader: Reader): FailureCause => ({
    code: 'fast-reader',
    message: `${reader.name} filled the page cache at ${rateText(reader)}, faster than the agent could reclaim it`,
    remedy: 'set a memory limit on that workload, so that it replaces its own page cache',
    workload: reader.name,
  }),
  unknown: ({ freeBytes, readers }: LossSurroundings): FailureCause => ({
    code: 'unknown',
    message: `the agent does not know (${freeText(freeBytes)}${readersText(readers)})`,
    remedy:
      'if the node was full even briefly, set memory limits on the workloads that read or allocate the most; otherwise, look for a full NUMA node or a program that writes to memory.reclaim',
    freeBytes,
    readers,
  }),
} as const satisfies Record<string, FailureCause | ((details: never) => FailureCause)>;

/** The cause as the owner of a pod may see it, without the names of pods in other namespaces. */
export function causeForOwner(cause: FailureCause, namespace: string): FailureCause {
  // An obstacle can name any pod.
  if (cause.code === 'not-in-force') return { ...cause, message: NOT_IN_FORCE };
  const { workload, readers = [] } = cause;
  const message = [workload ?? [], readers.map(({ name }) => name)]
    .flat()
    // Only the name of a container ends in a parenthesis.
    .filter((name) => name.endsWith(')') && !name.startsWith(`${namespace}/`))
    .reduce((text, name) => text.replace(name, 'a pod of another namespace'), cause.message);
  return { code: cause.code, message, remedy: cause.remedy };
}

function obstacleRemedy(code: ProtectionObstacle['code']): string {
  if (code === 'unwritten')
    return "let the agent write the pods' memory.min and memory.low, and stop any program that overwrites them";
  if (code === 'ancestor') return 'give every cgroup above the pods at least as much protection as they have';
  return 'let the agent keep memory free, or boot the node with the classic LRU (see "The classic LRU" in the Memory QoS reference)';
}

function freeText(freeBytes: number | undefined): string {
  return freeBytes === undefined ? '' : `${humanBytes(BigInt(freeBytes))} of memory was free, and `;
}

function readersText(readers: readonly Reader[]): string {
  if (readers.length === 0) return 'it saw no workload reading much';
  const names = listed(readers.map((reader) => `${reader.name} at ${rateText(reader)}`));
  return `the fastest ${readers.length === 1 ? 'reader was' : 'readers were'} ${names}`;
}

function rateText({ bytesPerSecond }: Reader): string {
  return `${humanBytes(BigInt(Math.round(bytesPerSecond)))}/s`;
}
