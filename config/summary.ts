// The summary of what a configuration does. It is part of `check -o json`, of `status -o json` and of /state.

import * as z from 'zod';

const classes = z.enum(['none', 'Guaranteed', 'Burstable', 'both']);

/** In dry-run, the other fields describe what the same settings would do in enforce mode. */
export const CONFIGURATION_SUMMARY = z.object({
  mode: z.enum(['dry-run', 'enforce']),
  /** The QoS classes whose requests go into memory.min and memory.low, and whether system services get a memory.low. */
  protection: z.object({ min: classes, low: classes, services: z.boolean() }),
  /** `default`, or an amount such as `200Mi` or `5%`; null if no memory is kept free on any kernel. */
  keepFree: z.string().nullable(),
  /** null if no memory.high is written. */
  throttlingFactor: z.number().nullable(),
  /** Whether rules or annotations can change the protection or the throttling of single pods. */
  overrides: z.object({ protection: z.boolean(), throttling: z.boolean() }),
  /** Set if the pods come from the container runtime. Burstable pods then get no value that depends on their requests. */
  lacksRequests: z.literal(true).optional(),
  evictions: z.object({
    action: z.enum(['evict', 'log', 'leave-to-kubelet', 'none']),
    /** Why evictions are only logged; absent for the other actions. */
    because: z.string().optional(),
    hasKubelet: z.boolean(),
  }),
});

export type ConfigurationSummary = z.output<typeof CONFIGURATION_SUMMARY>;
