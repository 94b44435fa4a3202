import { compareBytewise } from '../byte-order.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { PROTECTION_FILES, parseLimit } from '../tree/memory-files.ts';
import type { DesiredValue } from './model.ts';

/** A memory.min or memory.low of kubepods or a reserved cgroup, which the cgroup's ancestors have to cover. */
export interface RequiredProtection {
  readonly cgroup: string;
  readonly file: (typeof PROTECTION_FILES)[number];
  readonly bytes: bigint;
}

/** An ancestor with less protection than its descendants need. The kernel caps their protection at the ancestor's. */
export interface AncestorShortfall extends RequiredProtection {
  readonly neededBytes: bigint;
  readonly claimants: readonly string[];
  /** Whether the ancestor is itself a reserved cgroup, whose value nodeqos writes. */
  readonly isReserved: boolean;
}

/** The memory.min and memory.low that kubepods and the reserved cgroups need their ancestors to cover. */
export function requiredProtections(
  values: readonly DesiredValue[],
  kubepods: string,
): readonly RequiredProtection[] {
  const ofPods = (name: RequiredProtection['file']): bigint =>
    sum(
      values.flatMap(({ level, file, desired }) =>
        level === 'pod' && file === name && desired !== 'max' ? desired : [],
      ),
    );
  return values
    .filter(({ level, isService }) => level === 'node' && isService !== true)
    .flatMap(({ cgroup, file, desired }) => {
      if (cgroup === null || desired === 'max' || (file !== 'memory.min' && file !== 'memory.low')) return [];
      // As usage grows, the agent may raise the value of kubepods up to the sum of its pods' values, so require that much. A
      // memory.low of 0 is assumed to stay 0.
      const canGrow = cgroup === kubepods && cgroup.includes('/') && (file === 'memory.min' || desired > 0n);
      const mostBytes = canGrow ? ofPods(file) : 0n;
      return [{ cgroup, file, bytes: mostBytes > desired ? mostBytes : desired }];
    });
}

/** The ancestors with too little protection, outermost first. Unreadable files are ignored. */
export function ancestorShortfalls(
  claims: readonly RequiredProtection[],
  tree: Pick<FileTree, 'readFile'>,
): readonly AncestorShortfall[] {
  const ancestors = new Set(claims.flatMap(({ cgroup }) => ancestorsOf(cgroup)));
  return [...ancestors].sort(compareBytewise).flatMap((cgroup) =>
    PROTECTION_FILES.flatMap((file) => {
      const ofFile = claims.filter((claim) => claim.file === file);
      const below = ofFile.filter((claim) => claim.bytes > 0n && isBelow(claim.cgroup, cgroup));
      const outermost = below.filter((claim) => !below.some((other) => isBelow(claim.cgroup, other.cgroup)));
      const neededBytes = sum(outermost.map((claim) => claim.bytes));
      const planned = ofFile.find((claim) => claim.cgroup === cgroup)?.bytes;
      const bytes = neededBytes === 0n ? undefined : (planned ?? finiteLimit(tree, `${cgroup}/${file}`));
      if (bytes === undefined || bytes >= neededBytes) return [];
      const claimants = outermost.map((claim) => claim.cgroup);
      return [{ cgroup, file, bytes, neededBytes, claimants, isReserved: planned !== undefined }];
    }),
  );
}

/** A cgroup's current memory.min and memory.low. An unreadable value or `max` counts as 0. */
export function currentProtections(
  cgroup: string,
  tree: Pick<FileTree, 'readFile'>,
): readonly RequiredProtection[] {
  return PROTECTION_FILES.map((file) => ({
    cgroup,
    file,
    bytes: finiteLimit(tree, `${cgroup}/${file}`) ?? 0n,
  }));
}

function finiteLimit(tree: Pick<FileTree, 'readFile'>, path: string): bigint | undefined {
  const limit = parseLimit(textOf(tree, path));
  return limit === 'max' ? undefined : limit;
}

/** A cgroup's ancestors except the root, which has no protection files. */
function ancestorsOf(cgroup: string): readonly string[] {
  const parts = cgroup.split('/');
  return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('/'));
}

function isBelow(cgroup: string, ancestor: string): boolean {
  return cgroup.startsWith(`${ancestor}/`);
}

function sum(amounts: readonly bigint[]): bigint {
  return amounts.reduce((total, bytes) => total + bytes, 0n);
}
