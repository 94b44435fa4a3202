// The Memory QoS setup that the README recommends, for the messages that advise it. It is no default, so that `plan` and `apply`
// give the kubelet's exact values. It has no throttling factor, because programs such as Node.js size their heap from memory.high.

export const RECOMMENDED = { reservationPolicy: 'Soft', protection: 'safe' } as const;

/** These settings as one line of nodeqos.yaml. */
export function recommendedSettings(): string {
  return `memoryQos: {reservationPolicy: ${RECOMMENDED.reservationPolicy}, protection: ${RECOMMENDED.protection}}`;
}

/** These settings as options of a command. */
export function recommendedOptions(): string {
  return `--reservation-policy ${RECOMMENDED.reservationPolicy} --protection ${RECOMMENDED.protection}`;
}
