import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LimitWrites } from '#agent/act/memory-qos/limit-writes.ts';
import { desiredValues } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import type { Pod } from '#agent/model/pod.ts';
import { compareWithFiles, differencesOf } from '#cgroup/plan/diff.ts';
import type { LimitFiles } from '#cgroup/tree/limit-port.ts';
import { emptyJournal } from '#cgroup/write/journal.ts';
import { writesOfTick } from '#cgroup/write/reconcile.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { FakeTree } from '../fakes/files/tree.ts';
import { FakeJournal } from '../fakes/memory-qos/limit-files.ts';
import { podList, policies, treeOf, uncovered } from '../fakes/memory-qos/planned-nodes.ts';
import { planInputs, planOn } from '../fakes/memory-qos/planning.ts';

/** The limit files of a tree in memory; `afterWrite` is called after each write. */
function filesOf(tree: FakeTree, afterWrite: () => void): LimitFiles {
  return {
    read: ({ cgroup, file }) => {
      const read = tree.readFile(`${cgroup}/${file}`);
      const inode = tree.inodeOf(cgroup);
      return Promise.resolve(
        read.kind === 'read' && inode !== undefined
          ? { kind: 'read', text: read.text, inode }
          : { kind: 'vanished', error: 'gone' },
      );
    },
    write: ({ cgroup, file }, text) => {
      tree.write(`${cgroup}/${file}`, text);
      afterWrite();
      return Promise.resolve({ kind: 'written' });
    },
  };
}

const NONE: ReadonlySet<string> = new Set();

/** Looks and writes until nothing differs, `budget` writes a tick; now and then a tick comes before the last has ended. */
async function reconcile(
  tree: FakeTree,
  pods: readonly Pod[],
  policy: MemoryQosPolicy,
  pace: { readonly budget: number; readonly waits: readonly boolean[] },
): Promise<void> {
  const before = uncovered(tree);
  const files = filesOf(tree, () => {
    for (const parent of uncovered(tree)) {
      expect(before).toContain(parent);
    }
  });
  const writes = new LimitWrites({ files, journal: new FakeJournal(emptyJournal(null), []) });
  const { desired } = desiredValues(planInputs(pods, { policy }));
  for (let tick = 0; ; tick += 1) {
    writes.take();
    const inFlight = writes.inFlight();
    const { differing } = differencesOf(compareWithFiles(desired, tree));
    if (differing.length === 0 && inFlight.size === 0) {
      return;
    }
    const chosen = writesOfTick(differing, {
      paused: NONE,
      inBackoff: NONE,
      inFlight,
      budget: pace.budget,
    });
    expect(chosen.length <= pace.budget).toBe(true);
    writes.start(chosen.map((entry) => ({ ...entry, from: entry.current })));
    if (pace.waits[tick % pace.waits.length] === true) {
      await writes.idle();
    } else {
      await Promise.resolve();
    }
  }
}

function contents(tree: FakeTree, pods: readonly Pod[], policy: MemoryQosPolicy): readonly string[] {
  return planOn(tree, pods, { policy }).entries.map(({ cgroup, file }) => {
    const read = tree.readFile(`${cgroup}/${file}`);
    return `${cgroup}/${file} ${read.kind === 'read' ? read.text : read.kind}`;
  });
}

describe('reconciling a few writes at a time', () => {
  it("ends with the same values as one plan, with each parent's protection covering its children's after every write", async () => {
    const pace = fc.record({
      budget: fc.integer({ min: 1, max: 9 }),
      waits: fc.array(fc.boolean(), { minLength: 1, maxLength: 4 }),
    });
    await fc.assert(
      fc.asyncProperty(podList, policies, policies, pace, async (pods, first, second, paced) => {
        const tree = treeOf(pods);
        await reconcile(tree, pods, first, paced);
        await reconcile(tree, pods, second, paced);
        const planned = treeOf(pods);
        for (const policy of [first, second]) {
          for (const { cgroup, file, desired, action } of planOn(planned, pods, { policy }).entries) {
            if (action === 'write') planned.write(`${cgroup}/${file}`, `${desired}\n`);
          }
        }
        expect(contents(tree, pods, second)).toEqual(contents(planned, pods, second));
      }),
    );
  });
});
