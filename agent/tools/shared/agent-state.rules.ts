import type { NodeCondition, Signal } from '../../../config/signal.ts';
import type { AgentView } from '../../model/agent-view.ts';
import type { ForecastEntry } from '../../model/forecast.ts';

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
