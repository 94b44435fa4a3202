import type { Case } from '../case.ts';
import type { Params } from '../generate/families.ts';

/** A real Kubernetes component. */
export interface Peer {
  /**
   * Sets the cluster up and records what the component does. `settleMs` is time for the objects whose arrival it does not
   * log: budgets, volumes, devices and services.
   */
  readonly ask: (params: Params, settleMs: number) => Promise<Case>;
}
