// The commands of the install guide's rollout, for the suites that have a node or a cluster to type them into.
import { readFileSync } from 'node:fs';
import { captures } from './markdown.ts';

const GUIDE = readFileSync('docs/guide/install.md', 'utf8');
const BLOCKS = captures(GUIDE, /```sh\n(.*?)```/gs);

/** The rollout's blocks of commands, in the guide's order. Each way of installing has all of them. */
const STEPS = [
  'check',
  'dry-run',
  'read',
  'enforce on a few',
  'enforce everywhere',
  'trial of evictions',
  'evictions on',
  'evictions off',
  'restore',
  'uninstall',
] as const;

export type Step = (typeof STEPS)[number];

/** The script of each step. A block's first comment names the way that it belongs to. */
export function rolloutScripts(way: 'systemd' | 'Helm'): Readonly<Record<Step, string>> {
  const blocks = BLOCKS.filter((block) => block.startsWith(`# ${way}`));
  if (blocks.length !== STEPS.length || BLOCKS.length !== 2 * STEPS.length)
    throw new Error(
      `docs/guide/install.md does not have one block of ${way} for each of ${STEPS.join(', ')}`,
    );
  return Object.fromEntries(STEPS.map((step, index) => [step, blocks[index]])) as Record<Step, string>;
}

/** The file that a script writes with a here-document. */
export function fileWrittenBy(script: string): string {
  return captures(script, /<<'EOF'\n(.*?)^EOF$/gms).join('');
}

/** The guide's query lists the workloads that enforcing would help. The one that it links to judges the first nodes that enforce. */
export function rolloutQueries(): Readonly<Record<'withinRequests' | 'byMode', string>> {
  const queryIn = (page: string): string => captures(page, /```promql\n(.*?)```/gs).join('');
  return {
    withinRequests: queryIn(GUIDE),
    byMode: queryIn(readFileSync('docs/reference/metrics.md', 'utf8')),
  };
}
