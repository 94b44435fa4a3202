// The Helm commands of the README and of the rollout, against an API server without nodes.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { readmeCommand } from '../docs/readme.ts';
import { rolloutScripts } from '../docs/rollout.ts';
import { ControlPlane } from './control-plane.ts';
import { lacksHelm, runScript } from './helm.ts';

const MAIN = { file: 'nodeqos.yaml', text: readFileSync('config/nodeqos/nodeqos.yaml', 'utf8') };

describe.skipIf(lacksHelm())('the documented Helm commands', () => {
  let plane: ControlPlane;
  beforeAll(async () => {
    plane = await ControlPlane.start();
  });
  afterAll(() => plane.stop());

  const get = async (...args: readonly string[]) =>
    JSON.parse((await plane.kubectl('get', '-n', 'nodeqos', '-o', 'json', ...args)).stdout);

  /** Runs a script without its hooks, its image and its calls of kubectl, which need a node. */
  async function runHelmOf(script: string): Promise<void> {
    const withoutNode = script
      .replaceAll(/^(?:kubectl|npm) .*/gm, '')
      .replaceAll(/^helm (?!template).*/gm, '$& --no-hooks');
    await runScript(plane.folder, withoutNode);
  }

  /** What the agents of a DaemonSet do after a script. They always have the image and the recommended values. */
  async function agentsAfter(script: string, name = 'nodeqos'): Promise<string> {
    await runHelmOf(script);
    const { containers, volumes } = (await get('daemonset', name)).spec.template.spec;
    const { data } = await get('configmap', volumes.find(({ configMap }) => configMap).configMap.name);
    const dropIns = Object.entries<string>(data).map(([file, text]) => ({ file, text }));
    const { settings, errors } = readNodeQosConfiguration(MAIN, dropIns);
    expect(errors).toEqual([]);
    const { mode, memoryQos, eviction } = settings;
    expect(containers[0].image).toMatch(/^registry\.example\/nodeqos:/);
    expect(memoryQos).toMatchObject(RECOMMENDED);
    return `${mode}, ${eviction.alongsideKubelet} with evictor ${eviction.evictor}`;
  }

  it('in the README start a dry run, and then enforce', async () => {
    expect(await agentsAfter(readmeCommand('helm install'))).toBe('dry-run, observe with evictor auto');
    expect(await agentsAfter(readmeCommand('helm upgrade'))).toBe('enforce, observe with evictor dry');
    await runHelmOf(rolloutScripts('Helm').uninstall);
  });

  it('in the rollout guide enforce step by step, evict only at the end, and roll back', async () => {
    const scripts = rolloutScripts('Helm');
    expect(await agentsAfter(scripts['dry-run'])).toBe('dry-run, observe with evictor auto');
    expect(await agentsAfter(scripts['enforce on a few'], 'nodeqos-first')).toBe(
      'enforce, observe with evictor dry',
    );
    const { spec } = await get('daemonset', 'nodeqos-first');
    expect(await agentsAfter(scripts['enforce everywhere'])).toBe('enforce, observe with evictor dry');
    // The pool's agents keep running.
    expect((await get('daemonset', 'nodeqos-first')).spec).toEqual(spec);
    expect(await agentsAfter(scripts['trial of evictions'])).toBe('enforce, act with evictor dry');
    const inPoolOnly = scripts['trial of evictions'].replace('first: {}', 'first: {evict: {trial: false}}');
    expect(await agentsAfter(inPoolOnly, 'nodeqos-first')).toBe('enforce, act with evictor auto');
    expect(await agentsAfter('')).toBe('enforce, act with evictor dry');
    expect(await agentsAfter(scripts['evictions on'])).toBe('enforce, act with evictor auto');
    expect(await agentsAfter(scripts['evictions off'])).toBe('enforce, observe with evictor dry');
    expect(await agentsAfter(scripts['restore a pool'], 'nodeqos-first')).toBe(
      'dry-run, observe with evictor auto',
    );
    expect(await agentsAfter('')).toBe('enforce, observe with evictor dry');
    expect(await agentsAfter(scripts.restore)).toBe('dry-run, observe with evictor auto');
    await runHelmOf(scripts.uninstall);
    expect((await get('daemonsets')).items).toEqual([]);
  });
});
