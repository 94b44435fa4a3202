import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { desiredLookup } from '#cgroup/plan/diff.ts';
import { type PipelineInputs, valuesToCompare } from '#cgroup/write/pipeline.ts';
import type { AgentPlan, MemoryQosRules } from './rules.ts';

/** A plan is made again after this time even if nothing changed: a runtime may have created cgroups meanwhile. */
const PLAN_TTL_MS = 30_000;

/** What a plan was made from, and when. */
interface PlanSource {
  readonly pods: readonly Pod[];
  readonly isListIncomplete: boolean;
  readonly rules: MemoryQosRules;
  readonly atMs: number;
}

export interface CachedPlan extends AgentPlan, PlanSource {
  /** The desired value by `targetKey`. */
  valueAt(key: string): string | undefined;
}

/** Keeps the plan and the values to compare from one reconciliation to the next, so that an idle tick computes and reads nothing. */
export class PlanCache {
  #plan: CachedPlan | undefined;
  #compared: { readonly inputs: PipelineInputs; readonly values: readonly DesiredValue[] } | undefined;

  /** The plan of the last reconciliation. */
  get last(): CachedPlan | undefined {
    return this.#plan;
  }

  planFor(source: PlanSource, left: MemoryLeft | undefined): CachedPlan {
    const { pods, isListIncomplete, rules, atMs } = source;
    const known = this.#plan;
    if (known === undefined || !isValidFor(known, source)) {
      const plan = rules.desired(pods, atMs, left, isListIncomplete);
      this.#plan = { ...plan, ...source, valueAt: desiredLookup(plan.values) };
      return this.#plan;
    }
    const values = known.updateForUsage?.(atMs, left);
    this.#plan = values === undefined ? known : { ...known, values, valueAt: desiredLookup(values) };
    return this.#plan;
  }

  /** The result of `valuesToCompare`, which reads the files that nodeqos no longer manages. */
  valuesFor(inputs: PipelineInputs): readonly DesiredValue[] {
    if (this.#compared === undefined || !haveSameValues(this.#compared.inputs, inputs)) {
      this.#compared = { inputs, values: valuesToCompare(inputs) };
    }
    return this.#compared.values;
  }

  /** Call after a write, which may change the values that have to be restored. */
  noteWrite(): void {
    this.#compared = undefined;
  }
}

function isValidFor(known: PlanSource, now: PlanSource): boolean {
  return (
    known.pods === now.pods &&
    known.isListIncomplete === now.isListIncomplete &&
    known.rules === now.rules &&
    now.atMs - known.atMs < PLAN_TTL_MS
  );
}

function haveSameValues(a: PipelineInputs, b: PipelineInputs): boolean {
  return (
    a.journal === b.journal &&
    a.desired.values === b.desired.values &&
    a.desired.notLowered === b.desired.notLowered
  );
}
