// The commands of the install guide's rollout, for the suites that have a node or a cluster to type them into.
import { readFileSync } from 'node:fs';
import { captures } from './markdown.ts';

const GUIDE = readFileSync('docs/guide/install.md', 'utf8');
const BLOCKS = captures(GUIDE, /```((?:sh|diff)\n.*?)```/gs);
const VALUES_FILE = 'nodeqos-values.yaml';

/** The rollout's blocks of commands, in the guide's order. With systemd, each node is restored by itself. */
const STEPS = [
  'check',
  'dry-run',
  'read',
  'enforce on a few',
  'enforce everywhere',
  'trial of evictions',
  'evictions on',
  'evictions off',
  'restore a pool',
  'restore',
  'uninstall',
] as const;

export type Step = (typeof STEPS)[number];

/** A block of commands begins with a comment that says what it is for. */
function commandsOf(block: string, purpose: string): string | undefined {
  return block.startsWith(`sh\n# ${purpose}`) ? block.slice('sh\n'.length) : undefined;
}

function patched(file: string, diff: string): string {
  const without = (sign: string): string =>
    diff
      .split(/(?<=\n)/)
      .slice(1)
      .flatMap((line) => (line.startsWith(sign) ? [] : line.slice(1)))
      .join('');
  if (!file.includes(without('+'))) throw new Error(`this change does not fit the values file:\n${diff}`);
  return file.replace(without('+'), without('-'));
}

/** A step that changes the values file writes all of it to the home directory, and deploys it. So each step stands alone. */
function helmScripts(moreValues: string): readonly string[] {
  const deploy = BLOCKS.map((block) => commandsOf(block, 'Deploy') ?? '').join('');
  const scripts: string[] = [];
  let values = '';
  BLOCKS.forEach((block, index) => {
    const [commands, isDiff] = [commandsOf(block, 'Helm'), block.startsWith('diff')];
    if (isDiff) values = patched(values, block);
    const created = fileWrittenBy(commands ?? '');
    if (created !== '') values = created;
    const write = `cat >${VALUES_FILE} <<'EOF'\n${values}${moreValues}EOF\n`;
    // Commands that come just before a change belong to its step.
    const earlier = isDiff && commandsOf(BLOCKS[index - 1] ?? '', 'Helm') ? scripts.pop() : '';
    if (isDiff) scripts.push(`${earlier}${write}${deploy}`);
    else if (commands !== undefined) scripts.push(created === '' ? commands : `${commands}${deploy}`);
  });
  return scripts.map((script) => script.replaceAll(VALUES_FILE, `"$HOME"/${VALUES_FILE}`));
}

/** The script of each step. `moreValues` is YAML that a cluster needs in its values file besides the guide's. */
export function rolloutScripts(way: 'systemd' | 'Helm', moreValues = ''): Readonly<Record<Step, string>> {
  const scripts =
    way === 'Helm' ? helmScripts(moreValues) : BLOCKS.flatMap((block) => commandsOf(block, way) ?? []);
  const steps = STEPS.filter((step) => way === 'Helm' || step !== 'restore a pool');
  if (scripts.length !== steps.length)
    throw new Error(
      `docs/guide/install.md does not have each of these steps for ${way}: ${steps.join(', ')}`,
    );
  const byStep = Object.fromEntries(steps.map((step, index) => [step, scripts[index]]));
  return { 'restore a pool': byStep['restore'], ...byStep } as Record<Step, string>;
}

/** The file that a script writes with a here-document. */
export function fileWrittenBy(script: string): string {
  return captures(script, /<<'EOF'\n(.*?)^EOF$/gms).join('');
}

/** The values file with three pools in the reference. */
export function poolsExample(): string {
  const examples = captures(readFileSync('docs/reference/deployment.md', 'utf8'), /```yaml\n(.*?)```/gs);
  return examples.filter((example) => example.includes('poolLabel')).join('');
}

/** The guide's query lists the workloads that enforcing would help. The one that it links to judges the first nodes that enforce. */
export function rolloutQueries(): Readonly<Record<'withinRequests' | 'byMode', string>> {
  const queryIn = (page: string): string => captures(page, /```promql\n(.*?)```/gs).join('');
  return {
    withinRequests: queryIn(GUIDE),
    byMode: queryIn(readFileSync('docs/reference/metrics.md', 'utf8')),
  };
}
