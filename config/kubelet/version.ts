/** The minor releases of Kubernetes 1 whose rules are modelled. */
export const OLDEST_MINOR = 33;
export const NEWEST_MINOR = 38;
/** The release that is assumed if none is known. It does not follow NEWEST_MINOR, so that results do not change with an upgrade. */
export const DEFAULT_MINOR = 37;

/** The release of the kubelet that a configuration is for. */
export interface KubeletVersion {
  /** 34 for v1.34.3. A detected version may lie outside the modelled range. */
  readonly minor: number;
  /** `--kubelet-version`, the Node's status, or the executable of the running kubelet. */
  readonly source: 'option' | 'node' | 'process';
}

/** The minor release of `1.34`, `v1.34.3`, `v1.34.1-eks-113cf36` or `v1.34.2+k3s1`; undefined for any other text. */
export function parseMinor(text: string): number | undefined {
  const minor = /^v?1\.([0-9]{1,3})(?:\.[0-9]+)?(?:[-+][\w.+-]*)?$/.exec(text)?.[1];
  return minor === undefined ? undefined : Number(minor);
}

/** The release whose rules apply: the nearest modelled one, and the default one if the version is unknown. */
export function rulesMinor(version: KubeletVersion | undefined): number {
  return Math.min(NEWEST_MINOR, Math.max(OLDEST_MINOR, version?.minor ?? DEFAULT_MINOR));
}

/** The first kubelet with memoryReservationPolicy. Earlier ones protect every request by memory.min. */
export const FIRST_TIERED_MINOR = 36;
