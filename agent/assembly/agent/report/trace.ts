import { runningPodsOnly } from '#agent/decide/pods/list-coverage.ts';
import type { Observation } from '#agent/model/observation.ts';
import { TraceRing } from '#agent/report/trace/trace-ring.ts';
import type { Daemon } from '../daemon.ts';

/** Appends observations to the trace. The returned function gives an error message when a write fails. */
export function tracer(daemon: Daemon, maxBytes: bigint): Daemon['trace'] {
  const { clock } = daemon.env;
  const ring = new TraceRing({ file: `${daemon.stateDirectory}/trace.jsonl`, maxBytes });
  let traced: Observation | undefined;
  return (observation) => {
    // A pod that is missing from a summary has no statistics yet; one that is missing from the tree is not running.
    traced = daemon.inputs.summary === undefined ? runningPodsOnly(traced, observation) : observation;
    // Record the time of the observation, since the write may have been deferred.
    return ring.write({ ...traced, wallMs: clock.wallMs() - (clock.nowMs() - observation.atMs) });
  };
}
