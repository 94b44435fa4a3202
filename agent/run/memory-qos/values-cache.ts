import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { type PipelineInputs, valuesToCompare } from '#cgroup/write/pipeline.ts';

/** Caches the result of `valuesToCompare`, so that an idle tick does not read the files that nodeqos no longer manages. */
export class ValuesCache {
  #last: { readonly inputs: PipelineInputs; readonly values: readonly DesiredValue[] } | undefined;

  valuesFor(inputs: PipelineInputs): readonly DesiredValue[] {
    if (this.#last === undefined || !haveSameValues(this.#last.inputs, inputs)) {
      this.#last = { inputs, values: valuesToCompare(inputs) };
    }
    return this.#last.values;
  }

  /** Call after a write, which may change the values that have to be restored. */
  invalidate(): void {
    this.#last = undefined;
  }
}

function haveSameValues(a: PipelineInputs, b: PipelineInputs): boolean {
  return (
    a.journal === b.journal &&
    a.desired.values === b.desired.values &&
    a.desired.notLowered === b.desired.notLowered
  );
}
