// The Memory QoS setup that the README recommends, for the messages that advise it. It is no default, so that `plan` and `apply`
// give the kubelet's exact values.

export const RECOMMENDED = {
  reservationPolicy: 'Soft',
  throttlingFactor: 0.8,
  protection: 'safe',
} as const;

export type RecommendedKey = keyof typeof RECOMMENDED;

const OPTIONS: Readonly<Record<RecommendedKey, string>> = {
  reservationPolicy: '--reservation-policy',
  throttlingFactor: '--throttling-factor',
  protection: '--protection',
};
const ALL_KEYS = Object.keys(RECOMMENDED) as readonly RecommendedKey[];

function inOrder(keys: readonly RecommendedKey[]): readonly RecommendedKey[] {
  return ALL_KEYS.filter((key) => keys.includes(key));
}

/** These settings as one line of nodeqos.yaml. */
export function recommendedSettings(keys: readonly RecommendedKey[] = ALL_KEYS): string {
  return `memoryQos: {${inOrder(keys)
    .map((key) => `${key}: ${RECOMMENDED[key]}`)
    .join(', ')}}`;
}

/** These settings as options of a command. */
export function recommendedOptions(keys: readonly RecommendedKey[] = ALL_KEYS): string {
  return inOrder(keys)
    .map((key) => `${OPTIONS[key]} ${RECOMMENDED[key]}`)
    .join(' ');
}
