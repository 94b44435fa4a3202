import type { KernelName } from './kernels.ts';

/** What the machine tells of one case, a line of JSON each. */
export interface CaseResult {
  readonly ms: number;
  /** What a person who reads the log may want to know: numbers that were measured, none of which is asserted. */
  readonly notes: readonly string[];
  /** Why it failed. */
  readonly error?: string;
}

/** One thing that holds on a real kernel, as a sentence, and how it is tried. */
export interface KernelCase {
  readonly name: string;
  /** The kernels that it runs on; `FASTEST` by default. Unless NODEQOS_FULL=1 or its name asks for all, only the last. */
  readonly kernels?: readonly KernelName[];
  /** It takes minutes, or its machine does. So it runs only with NODEQOS_FULL=1, or when its name is asked for. */
  readonly isFullOnly?: true;
  /** More than the usual machine, which only qemu can give. */
  readonly machine?: { readonly cpus: number; readonly memoryMib?: number };
  run(notes: Notes): Promise<void> | void;
}

/** Takes down what was measured. */
export type Notes = (note: string) => void;
