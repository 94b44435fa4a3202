// How `preempt`, `admit` and `taints` word the placement problems in the first lines of their answers.

import { truncatedList } from '#agent/text/sentences.ts';
import type { PlacementProblem } from './rules/notice.ts';

/** Worst first. */
const CONSEQUENCES: readonly (readonly [PlacementProblem['code'], string])[] = [
  ['kubelet-rejects', 'will not run'],
  ['taint-evicts', 'will not stay'],
  ['node-not-ready', 'may not start'],
];

/** The end of an answer's first sentence, such as `, but it will not run on n1`. Empty without a problem. */
export function problemClause(subject: string, problems: readonly PlacementProblem[]): string {
  for (const [code, consequence] of CONSEQUENCES) {
    const nodes = new Set(problems.filter((one) => one.code === code).map(({ node }) => node));
    if (nodes.size > 0) return `, but ${subject} ${consequence} on ${truncatedList([...nodes].sort())}`;
  }
  return '';
}

const MAX_SENTENCES = 5;

/** One sentence for each of the first few problems. */
export function problemSentences(problems: readonly PlacementProblem[]): readonly string[] {
  const sentences = problems
    .slice(0, MAX_SENTENCES)
    .map(({ message }) => `${message.charAt(0).toUpperCase()}${message.slice(1)}.`);
  return problems.length > MAX_SENTENCES
    ? [...sentences, `-o json lists all ${problems.length} such problems.`]
    : sentences;
}
