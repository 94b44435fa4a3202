export const OWN_RUNS: readonly string[];
export const OWN_RUN: string | undefined;
export const PART: string | undefined;
export const REPORT: string;
export function tallyOf(
  suite: string,
): { readonly passed: number; readonly failures: readonly string[]; readonly skipped: number } | undefined;
