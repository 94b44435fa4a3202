import { groupedBy } from '#agent/text/grouped-by.ts';
import { listed } from '#agent/text/sentences.ts';
import { formatLimit, kernelDefault } from '#cgroup/tree/memory-files.ts';
import type { ExplainedCgroup } from './explain.ts';
import { clockText } from './happened.ts';
import type { RecordedWrite } from './pod-past.ts';

/**
 * Says when the pod's current values took effect, based on the latest write to each kind of file. Empty if no value is set or was
 * written.
 */
export function valuesSinceLines(
  cgroups: readonly ExplainedCgroup[],
  writes: readonly RecordedWrite[],
): readonly string[] {
  const timeOf = ({ cgroup, file, current }: ExplainedCgroup): string | undefined =>
    writes.find((one) => one.cgroup === cgroup && one.file === file && one.to === current)?.time;
  const isSet = ({ file, current }: ExplainedCgroup): boolean =>
    current !== null && current !== formatLimit(kernelDefault(file));
  const relevant = cgroups.filter((one) => isSet(one) || timeOf(one) !== undefined);
  const files = [...groupedBy(relevant, ({ file }) => file)].map(([file, all]) => {
    const time = all
      .flatMap((one) => timeOf(one) ?? [])
      .sort()
      .at(-1);
    return { file, since: time && clockText(time) };
  });
  return [...groupedBy(files, ({ since }) => since ?? '')].map(([since, all]) => {
    const names = listed(all.map(({ file }) => file));
    return since === ''
      ? `The audit log does not show when its current ${names} took effect.`
      : `It has had its current ${names} since ${since}.`;
  });
}
