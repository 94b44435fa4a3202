import type { NodeCondition, Signal } from '../../config/signal.ts';
import type { AgentMode } from './agent-event.ts';
import type { ForecastEntry } from './forecast.ts';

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

/** A threshold's state as the agent reports it; amounts have double precision. */
export interface ReportedThreshold {
  readonly signal: Signal;
  readonly type: 'hard' | 'soft';
  readonly value: { readonly quantity: number } | { readonly percentage: number };
  /** Milliseconds since the epoch; null: not met. */
  readonly metSinceMs: number | null;
  readonly inGrace: boolean;
}

/** The running agent's state, which a single sample cannot show. */
export interface ReportedAgentState {
  readonly view: AgentView;
  /** With their transition period. */
  readonly conditions: readonly NodeCondition[];
  readonly thresholds: readonly ReportedThreshold[];
  readonly forecasts?: readonly ForecastEntry[];
}
