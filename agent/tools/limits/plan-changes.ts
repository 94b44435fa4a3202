import { shellWord } from '#agent/text/shell-word.ts';
import { visible } from '#agent/text/visible.ts';
import { compareBytewise } from '#cgroup/byte-order.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import type { Warning } from '#cgroup/warning.ts';

/** Formats the plan as a diff, with one section per cgroup in bytewise order. An unknown current value has no `-` line. */
export function planDiff(entries: readonly PlanEntry[]): string {
  const sections = new Map<string, string[]>();
  for (const entry of entries.filter(({ action }) => action === 'write')) {
    const title = visible(entry.cgroup ?? `(cgroup not known) ${ownerOf(entry)}`);
    const lines = sections.get(title) ?? [`--- ${title}`];
    if (entry.current !== null) {
      lines.push(`-${entry.file} ${entry.current}`);
    }
    lines.push(`+${entry.file} ${entry.desired}`);
    sections.set(title, lines);
  }
  return [...sections]
    .sort(([a], [b]) => compareBytewise(a, b))
    .flatMap(([, lines]) => lines)
    .map((line) => `${line}\n`)
    .join('');
}

/**
 * A shell script that applies the plan in write order, each line with its pod and reason. `mount` is the absolute path of the
 * cgroup2 mount. Entries without a known cgroup become comments. The writes form one compound command, which a shell
 * parses completely before running it: a truncated script is a syntax error and writes nothing. It prints `warnings` before it writes.
 */
export function planScript(
  entries: readonly PlanEntry[],
  mount: string,
  warnings: readonly Warning[] = [],
): string {
  const lines = entries
    .filter(({ action }) => action === 'write')
    .map((entry) => {
      const { cgroup, file, desired, reason } = entry;
      const owner = visible(ownerOf(entry));
      if (cgroup === null) return `# cgroup not known: ${owner} ${file} ${desired}  # ${visible(reason)}`;
      const comment = entry.pod === null ? visible(reason) : `${owner}: ${visible(reason)}`;
      return `printf ${desired} > ${shellWord(`${mount}/${cgroup}/${file}`)}  # ${comment}`;
    });
  const notices = warnings.map(({ message }) => `printf 'warning: %s\\n' ${shellWord(visible(message))} >&2`);
  // Omit the braces if there is nothing to write, since empty braces are a syntax error.
  const body = lines.every((line) => line.startsWith('#'))
    ? lines
    : ['{', ...notices, ...lines, '}  # end of plan'];
  return ['#!/bin/sh', 'set -eu', ...body].map((line) => `${line}\n`).join('');
}

function ownerOf({ namespace, pod, container }: PlanEntry): string {
  const name = `${namespace ?? ''}/${pod ?? ''}`;
  return container === null ? name : `${name}/${container}`;
}
