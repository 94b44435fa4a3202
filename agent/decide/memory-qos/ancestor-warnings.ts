import { humanLimit } from '#agent/text/human.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import type { AncestorShortfall } from '#cgroup/memory-qos/ancestors.ts';
import type { Warning } from '#cgroup/warning.ts';
import { unitNameOf } from '#cgroup/write/systemd-unit.ts';

const PROPERTIES = { 'memory.min': 'MemoryMin', 'memory.low': 'MemoryLow' } as const;

/** The problem with one ancestor of kubepods, split into the fields of a `doctor` check. */
export interface AncestorAdvice {
  readonly cgroup: string;
  readonly found: string;
  readonly consequence: string;
  readonly remedy: string;
}

/** One piece of advice for each ancestor, covering both its memory.min and its memory.low. */
export function ancestorAdvice(shortfalls: readonly AncestorShortfall[]): readonly AncestorAdvice[] {
  return [...new Set(shortfalls.map(({ cgroup }) => cgroup))].map((cgroup) => {
    const own = shortfalls.filter((one) => one.cgroup === cgroup);
    const files = own.map(
      ({ file, bytes, neededBytes }) => `${file} ${humanLimit(bytes)} and needs ${humanLimit(neededBytes)}`,
    );
    const claimants = [...new Set(own.flatMap((one) => one.claimants))].join(' and ');
    const extent = own.every(({ bytes }) => bytes === 0n) ? 'does not hold' : 'holds only in part';
    return {
      cgroup,
      found: `${cgroup} has ${files.join(', and ')}`,
      consequence: `that protection of ${claimants} ${extent} against node-wide reclaim`,
      remedy: remedyFor(cgroup, own),
    };
  });
}

export function ancestorWarnings(shortfalls: readonly AncestorShortfall[]): readonly Warning[] {
  return ancestorAdvice(shortfalls).map(({ cgroup, found, consequence, remedy }) => ({
    code: 'ancestor-unprotected',
    message: `${found}, so ${consequence}; ${remedy}`,
    cgroup,
    pod: null,
  }));
}

function remedyFor(cgroup: string, own: readonly AncestorShortfall[]): string {
  const foreign = own.filter(({ isReserved }) => !isReserved);
  const unit = unitNameOf(cgroup);
  const properties = foreign.map(({ file, neededBytes }) => `${PROPERTIES[file]}=${neededBytes}`).join(' ');
  const how =
    unit === undefined
      ? 'set it in the program that creates the cgroup'
      : `run systemctl set-property ${shellWord(unit)} ${properties}`;
  return [
    ...(foreign.length < own.length ? ['raise its reservation in the KubeletConfiguration'] : []),
    ...(foreign.length > 0 ? [`nodeqos does not write there: ${how}`] : []),
  ].join('; ');
}
