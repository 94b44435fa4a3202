export const OWN_RUNS: readonly string[];
export const OWN_RUN: string | undefined;
export const PART: string | undefined;
export const REPORT: string;
