import { mkdirSync, writeFileSync } from 'node:fs';
import { type Case, nodeManifest, podManifest, releaseOf, snapshotText } from './case.ts';
import { type Comparison, compare } from './compare.ts';

const FOLDER = 'reports/peers';

/** Counts verdicts and outcomes by family. */
export class Tally {
  differences = 0;
  readonly #assertionResults: object[] = [];
  readonly #counts = new Map<string, Record<string, number>>();

  add(recorded: Case, verdict: Comparison['verdict'], wasRepeated = false): void {
    const family = recorded.name.replace(/-\d+$/, '');
    const counts = this.#counts.get(family) ?? { cases: 0, same: 0, tie: 0, different: 0 };
    for (const key of ['cases', verdict, outcomeOf(recorded), ...(wasRepeated ? ['asked again'] : [])]) {
      counts[key] = (counts[key] ?? 0) + 1;
    }
    this.#counts.set(family, counts);
    if (verdict === 'different') this.differences += 1;
    const failureMessages = verdict === 'different' ? ['differs from the real peer'] : [];
    const status = failureMessages.length > 0 ? 'failed' : 'passed';
    this.#assertionResults.push({ fullName: recorded.name, status, failureMessages });
  }

  /** Saves the verdicts in the shape of a vitest report, so that they are counted with the other tests. */
  save(): void {
    const testResults = [{ assertionResults: this.#assertionResults }];
    mkdirSync('reports', { recursive: true });
    writeFileSync('reports/peers-tests.json', JSON.stringify({ testResults }));
  }

  print(): void {
    for (const [family, counts] of this.#counts) {
      const parts = Object.entries(counts).map(([key, count]) => `${count} ${key}`);
      console.log(`${family}: ${parts.slice(0, 4).join(', ')} (${parts.slice(4).join(', ')})`);
    }
  }
}

function outcomeOf(recorded: Case): string {
  if ('expected' in recorded) return recorded.expected.outcome;
  if ('reapplied' in recorded) return recorded.startsRollout ? 'rollout' : 'no rollout';
  if (recorded.evictedAfterSeconds === null) return 'stay';
  return recorded.evictedAfterSeconds === 0 ? 'evict-now' : 'evict-after';
}

/** Prints how a case differs, and a command that shows it on a saved input. */
export function printDifference(recorded: Case): void {
  const details = 'pod' in recorded || 'group' in recorded ? (recorded.expected.details ?? []) : [];
  const lines = [
    ...compare(recorded).differences,
    ...details.map((line) => `scheduler: ${line}`),
    commandFor(recorded),
  ];
  console.log(`${recorded.name} differs\n  ${lines.join('\n  ')}`);
}

function commandFor(recorded: Case): string {
  const save = (suffix: string, text: string): string => {
    const path = `${FOLDER}/${recorded.name}${suffix}.json`;
    mkdirSync(FOLDER, { recursive: true });
    writeFileSync(path, text);
    return path;
  };
  if ('evictedAfterSeconds' in recorded) {
    const node = save('-node', JSON.stringify(recorded.nodes.map(nodeManifest)[0]));
    return `nodeqos taints --node ${node} --pods ${save('-pod', JSON.stringify(recorded.pods.map(podManifest)[0]))}`;
  }
  const compat = `--compat ${releaseOf(recorded)}`;
  if ('applied' in recorded || 'reapplied' in recorded) {
    const items = 'applied' in recorded ? recorded.applied : [recorded.reapplied];
    const manifest = save('-manifest', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    return `nodeqos preempt --snapshot ${save('', snapshotText(recorded))} --pod ${manifest} ${compat}`;
  }
  const subject = 'pod' in recorded ? `--pod ${recorded.pod}` : `--group ${recorded.group}`;
  return `nodeqos preempt --snapshot ${save('', snapshotText(recorded))} ${subject} ${compat}`;
}
