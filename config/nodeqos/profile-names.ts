/** The sets of defaults: the kubelet's own values and rules, or those of config/nodeqos/profile.ts. */
export const PROFILES = ['kubelet', 'protect'] as const;
export type Profile = (typeof PROFILES)[number];
