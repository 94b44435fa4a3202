import { existsSync } from 'node:fs';
import { isManifestName, parseSourceName } from '#agent/observe/pods/source-name.ts';

interface PodArguments {
  /** The command line with one value for each `--pods`. */
  readonly argv: readonly string[];
  /** The other files of the last `--pods`. */
  readonly morePods: readonly string[];
  /** The sources that only an earlier `--pods` names. */
  readonly earlierPods: readonly string[];
}

/**
 * Supports `--pods a.yaml b.yaml`, which is how the shell expands a glob. A yargs array option would also swallow the pod in
 * `explain --pods a.yaml shop/web`, so the list continues only with manifest files that exist.
 */
export function podArguments(words: readonly string[]): PodArguments {
  const argv: string[] = [];
  const lists: string[][] = [];
  let files: string[] | undefined;
  for (const word of words) {
    if (files !== undefined && isManifestName(word) && existsSync(word)) {
      files.push(word);
      continue;
    }
    const source = argv.at(-1) === '--pods' ? word : /^--pods=(.*)/s.exec(word)?.[1];
    if (source !== undefined) lists.push([source]);
    files = isFileSource(source) ? lists.at(-1) : undefined;
    argv.push(word);
  }
  const last = lists.pop() ?? [];
  return { argv, morePods: last.slice(1), earlierPods: lists.flat().filter((one) => !last.includes(one)) };
}

export function isFileSource(source: unknown): boolean {
  return typeof source === 'string' && parseSourceName(source).kind === 'file';
}
