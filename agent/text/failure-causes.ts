// The likely causes of a failure of protection, each with its one remedy.

import type { FailureCause, ProtectionObstacle } from '../model/rereads.ts';
import { humanBytes } from './human.ts';

export const FAILURE_CAUSES = {
  notInForce: ({ message }: ProtectionObstacle): FailureCause => ({
    code: 'not-in-force',
    message: `protection was not in force (${message})`,
    remedy: 'if that obstacle is still there, remove it as nodeqos doctor describes',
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
  fastReader: ({ name, bytesPerSecond }: { name: string; bytesPerSecond: number }): FailureCause => ({
    code: 'fast-reader',
    message: `${name} filled the page cache at ${humanBytes(BigInt(Math.round(bytesPerSecond)))}/s, faster than the agent could reclaim it`,
    remedy: 'set a memory limit on that workload, so that it replaces its own page cache',
    workload: name,
  }),
  unknown: {
    code: 'unknown',
    message: 'the agent does not know',
    remedy: 'resolve the warnings of nodeqos doctor',
  },
} as const satisfies Record<string, FailureCause | ((details: never) => FailureCause)>;
