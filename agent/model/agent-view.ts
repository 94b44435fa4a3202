import type { AgentMode } from './agent-event.ts';

/** The running agent as `status` shows it. Optional fields are absent if it does not respond. */
export interface AgentView {
  readonly pid: number;
  readonly version?: string;
  readonly mode?: AgentMode;
  /** Whether evictions are enforced, and if not, why. */
  readonly evictions?: 'on' | 'dry' | 'off';
  readonly evictionsBecause?: string;
  /** RFC 3339. */
  readonly startedAt?: string;
  readonly lastTickAt?: string;
  readonly configurationValid?: boolean;
  /** Why the configuration on disk is not the one in force. */
  readonly configurationError?: string;
  readonly psiTrigger?: boolean;
  /** Current errors, one message each; empty if none is known. */
  readonly troubles?: readonly string[];
  /** Why the last tick evicted no pod for a threshold that is met; absent if there was no such threshold. */
  readonly withheld?: readonly { readonly signal: string; readonly why: string }[];
}
