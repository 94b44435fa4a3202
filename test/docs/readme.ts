// What the README tells a user to type, for the suites that have a node or a cluster to type it into.
import { readFileSync } from 'node:fs';
import { captures, codeSnippets } from './markdown.ts';

/** A page's one command that contains `part`. */
export function commandIn(page: string, part: string): string {
  const [command, ...others] = codeSnippets(readFileSync(page, 'utf8')).filter((line) => line.includes(part));
  if (command === undefined || others.length > 0)
    throw new Error(`${page} does not have exactly one command with "${part}"`);
  return command;
}

export function readmeCommand(part: string): string {
  return commandIn('README.md', part);
}

/** The README's nodeqos.yaml. */
export function readmeSettings(): string {
  return captures(readFileSync('README.md', 'utf8'), /```yaml\n(.*?)```/gs).join('');
}
