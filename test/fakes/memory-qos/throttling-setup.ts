import { RECOMMENDED } from '#config/nodeqos/recommended.ts';

/** The recommended setup with throttling added, for the tests that need a memory.high. */
export const THROTTLING_SETUP = { ...RECOMMENDED, throttlingFactor: 0.8 } as const;

/** The same as one line of nodeqos.yaml. */
export const THROTTLING_SETTINGS = `memoryQos: ${JSON.stringify(THROTTLING_SETUP)}`;
