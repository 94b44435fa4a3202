// What the checks of a verdict look at.
import type { Signal, Threshold } from '../../../../config/signal.ts';
import type { Hold } from '../../../model/hold.ts';
import type { Observation } from '../../../model/observation.ts';
import type { Candidate } from '../ranking/candidate.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import type { EvictionState } from '../state/state.ts';

/** The node at one moment. Without an agent's history, `state` is INITIAL_EVICTION_STATE. */
export interface Context {
  readonly state: EvictionState;
  readonly observation: Observation;
  readonly policy: EvictionPolicy;
  /** Whether a refused pod that is due may be asked for again during its backoff. */
  readonly isRetry?: boolean;
}

/** A signal that is low, or is taken to be. */
export interface Shortage extends Context {
  readonly signal: Signal;
  readonly threshold: Threshold | undefined;
  readonly ranking: readonly Candidate[];
}

/** A pod in the queue. */
export interface Place {
  readonly candidate: Candidate;
  /** undefined: it goes when its turn comes. */
  readonly hold: Hold | undefined;
}

/** A pod's turn in the queue. */
export interface Turn extends Shortage {
  /** The pods before it that are spared. */
  readonly passedOver: readonly (Place & { readonly hold: Hold })[];
}
