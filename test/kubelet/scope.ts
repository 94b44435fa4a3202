/** What main.ts was asked for. */
export const IS_FULL = process.env['NODEQOS_KUBELET'] === 'full';
export const IS_LONG = process.env['NODEQOS_KUBELET_LONG'] === 'true';
export const SEED = Number(process.env['NODEQOS_SEED'] ?? 1);

/** Every wait inside a test has a shorter timeout of its own, which says what it was for. */
export const NODE_TIMEOUT_MS = 3_600_000;
