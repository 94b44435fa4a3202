import type { ContainerHistory } from '#agent/model/sizing.ts';

export const mi = (count: number): bigint => BigInt(count) << 20n;

/** A replica of a Guaranteed Deployment of 2Gi that has held so much since its start, as an agent exports it. */
export function exported(
  workload: string,
  heldMib: number,
  parts: Partial<ContainerHistory> = {},
): ContainerHistory {
  const [heldBytes, limitBytes] = [mi(heldMib), 'limitBytes' in parts ? parts.limitBytes : mi(2048)];
  return {
    ...{ namespace: 'shop', kind: 'Deployment', workload, container: 'app', pod: `${workload}-1` },
    ...{ requestBytes: mi(2048), limitBytes, isGuaranteed: true, podStartMs: 1000 },
    ...{ firstSeenMs: 1000, lastSeenMs: 1000, watchedMs: 600_000, oomKills: 0, hasStart: true },
    ...{ heldBytes, neededBytes: heldBytes, mostBytes: heldBytes, peakBytes: heldBytes },
    listed: { replicas: 1, limitBytes },
    roomBytes: mi(8192),
    ...parts,
  };
}
