// Under the update strategy OnDelete, the agents' pods outlive an upgrade of the chart.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from './control-plane.ts';
import { CHART, helm, lacksHelm } from './helm.ts';

it.skipIf(lacksHelm())('the chart keeps a ConfigMap for as long as a pod mounts it', async () => {
  const plane = await ControlPlane.startBare();
  onTestFinished(() => plane.stop());
  const kubectl = async (...args: readonly string[]): Promise<string> =>
    (await plane.kubectl('-n', 'agents', ...args)).stdout;
  const run = (...args: readonly string[]) => helm(plane.folder, ...args, '-n', 'agents', '--no-hooks');
  const configMaps = async (): Promise<Readonly<Record<string, unknown>>> => {
    const { items } = JSON.parse(await kubectl('get', 'configmaps', '-o', 'json')) as {
      items: { metadata: { name: string }; data: unknown }[];
    };
    return Object.fromEntries(items.map(({ metadata, data }) => [metadata.name, data]));
  };
  const upgrade = async (keepFree: string): Promise<readonly string[]> => {
    const values = `updateStrategy.type=OnDelete,config.memoryQos.keepFree=${keepFree}`;
    await run('upgrade', 'nodeqos', CHART, '--set', values);
    return Object.keys(await configMaps());
  };

  await run('install', 'nodeqos', CHART, '--create-namespace');
  const mounted = await configMaps();
  const template = JSON.parse(
    await kubectl('get', 'daemonset/nodeqos', '-o', 'jsonpath={.spec.template}'),
  ) as object;
  const pod = join(plane.folder, 'pod.json');
  writeFileSync(
    pod,
    JSON.stringify({ ...template, apiVersion: 'v1', kind: 'Pod', metadata: { name: 'agent' } }),
  );
  await kubectl('create', '-f', pod);

  // No pod mounts the ConfigMap of the first upgrade, so the second removes it.
  for (const keepFree of ['100Mi', '200Mi']) {
    expect(await upgrade(keepFree)).toHaveLength(2);
    expect(await configMaps()).toMatchObject(mounted);
  }
  await run('rollback', 'nodeqos', '1');
  expect(await configMaps()).toEqual(mounted);

  await upgrade('200Mi');
  await kubectl('delete', 'pod/agent', '--force');
  expect(await upgrade('200Mi')).toHaveLength(1);
});
