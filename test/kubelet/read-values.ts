import { basename, dirname } from 'node:path';
import type { KubeletNode } from './kubelet-node.ts';
import { type Pod, trimmed } from './objects.ts';
import type { Cgroup, RecordedPod, RecordedValues } from './recording.ts';

/** Reads the node's cgroups. They are matched to pods by the IDs in their names, without the layout under test. */
export async function readValues(node: KubeletNode): Promise<RecordedValues> {
  const byPath = new Map<string, Cgroup>();
  for (const line of (await node.machine.succeed('bash /app/guest/read-cgroups.sh')).trimEnd().split('\n')) {
    const [file = '', value = ''] = line.split(':');
    const path = dirname(file);
    byPath.set(path, { path, files: { ...byPath.get(path)?.files, [basename(file)]: value } });
  }
  const cgroups = [...byPath.values()];
  return {
    ...(await node.facts()),
    tiers: cgroups.filter(({ path }) => /(kubepods|burstable|besteffort)(\.slice)?$/.test(path)),
    pods: (await node.pods()).map((pod) => recordedPod(pod, cgroups)),
  };
}

function recordedPod(pod: Pod, cgroups: readonly Cgroup[]): RecordedPod {
  const { metadata, status } = pod;
  const withId = (id: string): Cgroup => {
    const found = cgroups.find(({ path }) => basename(path).replaceAll('_', '-').includes(id));
    if (found === undefined) throw new Error(`${metadata.name}: no cgroup has ${id} in its name`);
    return found;
  };
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])]
    .filter(({ state }) => state.running !== undefined)
    .map(({ name, containerID = 'no ID' }) => {
      const { path, files } = withId(basename(containerID));
      return [name, { path: basename(path), files }] as const;
    });
  return {
    pod: trimmed(pod),
    cgroup: withId(metadata.annotations?.['kubernetes.io/config.mirror'] ?? metadata.uid),
    containers: Object.fromEntries(containers),
  };
}
