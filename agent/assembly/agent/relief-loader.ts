import { temporaryRecords } from '../../../cgroup/write/temporary.ts';
import { hasLadder } from '../../../config/nodeqos/relief.ts';
import type { Relief } from '../../run/relief/relief.ts';
import type { ReliefParts } from './relief.ts';

/** Loads the ladder and the stuck detector once they are configured, or have left a value in the journal to restore. */
export class ReliefLoader {
  readonly #parts: ReliefParts;
  #seen: { readonly inputs: unknown; readonly limits: unknown } | undefined;
  #loaded: Relief | undefined;

  constructor(parts: ReliefParts) {
    this.#parts = parts;
  }

  get loaded(): Relief | undefined {
    return this.#loaded;
  }

  /** Call before a tick. */
  async update(): Promise<void> {
    const { inputs } = this.#parts.current;
    const { limits } = this.#parts.access;
    if (this.#seen?.inputs === inputs && this.#seen.limits === limits) return;
    this.#seen = { inputs, limits };
    const isNeeded =
      this.#loaded !== undefined ||
      hasLadder(inputs.settings.reclaim) ||
      inputs.settings.stuckContainers.mode !== 'disabled' ||
      (limits !== undefined && temporaryRecords(limits.journal.journal).length > 0);
    if (!isNeeded) return;
    const { configureRelief } = await import('./relief.ts');
    this.#loaded = await configureRelief(this.#loaded, this.#parts);
  }
}
